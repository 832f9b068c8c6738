/** `npm run soak -- properties` runs the tests that have a large size at that size, and the property tests with random seeds. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { withOptions } from './options.ts';

const root = join(import.meta.dirname, '../../..');

/** Returns the exit code: 0 for success, 1 for a failed test, 2 for invalid options. */
export function soakProperties(args: readonly string[]): Promise<number> {
  return withOptions(() => readSeeds(args), runProperties);
}

function testFilesWith(pattern: RegExp): string[] {
  const all = globSync('**/*.test.ts', { cwd: root, exclude: ['**/node_modules'] });
  return all.filter((path) => pattern.test(readFileSync(join(root, path), 'utf8')));
}

function readSeeds(args: readonly string[]): number[] {
  const options = { rounds: { type: 'string' }, seed: { type: 'string' } } as const;
  const { rounds, seed } = parseArgs({ args: [...args], options }).values;
  if (seed !== undefined && rounds !== undefined) throw new Error('Use either --seed or --rounds');
  if (!/^\d{1,10}$/.test(seed ?? '0')) throw new Error('--seed takes a whole number');
  if (!/^[1-9]\d{0,5}$/.test(rounds ?? '1')) throw new Error('--rounds takes a positive whole number');
  if (seed !== undefined) return [Number(seed)];
  return Array.from({ length: Number(rounds ?? 5) }, () => randomInt(2 ** 31));
}

async function runProperties(seeds: readonly number[]): Promise<number> {
  const files = testFilesWith(/from '(fast-check|.*\/setup\/seed\.ts)'/);
  // These files choose their own seeds, so one round is enough.
  const fixed = testFilesWith(/SKEP_SOAK|\/soak\/size\.ts'/).filter((file) => !files.includes(file));
  console.log(`Running ${fixed.length} files at their large size.`);
  if (!vitest(fixed, {})) {
    console.log('To repeat this failure: SKEP_SOAK=1 npx vitest run FILE');
    return 1;
  }
  for (const seed of seeds) {
    console.log(`Running ${files.length} files with seed ${seed}.`);
    if (vitest(files, { SKEP_TEST_SEED: String(seed), SKEP_CHAOS_ROUNDS: '10' })) continue;
    console.log(`To repeat this failure: SKEP_SOAK=1 SKEP_TEST_SEED=${seed} npx vitest run FILE`);
    return 1;
  }
  return 0;
}

/** Returns whether all tests passed. */
function vitest(args: readonly string[], env: Record<string, string>): boolean {
  const { status } = spawnSync('npx', ['vitest', 'run', ...args], {
    cwd: root,
    env: { ...process.env, SKEP_SOAK: '1', ...env },
    stdio: 'inherit',
  });
  return status === 0;
}
