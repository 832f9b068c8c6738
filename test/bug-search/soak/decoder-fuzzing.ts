/** `npm run soak -- decoder-fuzzing` feeds mutated input to the decoders, and saves what it finds. */
import { hash, randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { decoders } from '../decoder-fuzzing/decoders.ts';
import { findingsFolder, search } from '../decoder-fuzzing/search.ts';
import { withOptions } from './options.ts';

/** Returns the exit code: 0 for success, 1 for a finding, 2 for invalid options. */
export function soakDecoderFuzzing(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), fuzz);
}

function readOptions(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      minutes: { type: 'string', default: '1' },
      decoder: { type: 'string', multiple: true, default: Object.keys(decoders) },
      seed: { type: 'string', default: `${randomInt(2 ** 31)}` },
    },
  });
  const { minutes, decoder: names, seed } = values;
  if (!(Number(minutes) > 0)) throw new Error('--minutes takes a positive number');
  if (!/^\d{1,10}$/.test(seed)) throw new Error('--seed takes a whole number');
  if (!names.every((name) => Object.hasOwn(decoders, name)))
    throw new Error(`--decoder takes one of ${Object.keys(decoders).join(', ')}`);
  return { seconds: Number(minutes) * 60, names, seed: Number(seed) };
}

async function fuzz({ seconds, names, seed }: ReturnType<typeof readOptions>): Promise<number> {
  const table = new URL('../decoder-fuzzing/decoders.ts', import.meta.url).href;
  let findings = 0;
  for (const name of names) {
    const { runs, kept = 0, finding } = await search({ table, name, seed, seconds, maxRuns: Infinity });
    console.log(`${name.padEnd(24)} ${`${runs}`.padStart(9)} runs, ${kept} inputs kept`);
    if (finding === undefined) continue;
    findings++;
    const file = join(findingsFolder, `${name}.${hash('sha1', finding.input).slice(0, 8)}.bin`);
    writeFileSync(file, finding.input, 'latin1');
    console.log(`  Saved ${relative('.', file)}\n  ${finding.problem.slice(0, 2_000)}`);
  }
  console.log(`${names.length} decoders, ${findings} findings, seed ${seed}`);
  return findings === 0 ? 0 : 1;
}
