/** `npm run soak -- api` fuzzes the control API for longer than `npm test` does. */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { endpoints } from '@skep/contract';
import { fuzz, hasSchemathesis } from '../../api/fuzz.ts';
import { withOptions } from './options.ts';

/** Returns the exit code: 0 for success, 1 for a finding, 2 for invalid options. */
export async function soakApi(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), search);
}

interface Options {
  readonly minutes: number;
  readonly seed: string;
}

function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      minutes: { type: 'string', default: '10' },
      seed: { type: 'string', default: String(randomInt(2 ** 31)) },
    },
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) throw new Error(`--minutes takes a positive number, not "${values.minutes}"`);
  if (!/^\d+$/.test(values.seed)) throw new Error(`--seed takes a whole number, not "${values.seed}"`);
  if (!hasSchemathesis()) throw new Error('Schemathesis is missing. Run test/api/install-schemathesis');
  return { minutes, seed: values.seed };
}

async function search({ minutes, seed }: Options): Promise<number> {
  console.log(`Fuzzing for ${minutes} minutes with seed ${seed}.`);
  const args = (phases: string, share: number) => {
    const seconds = Math.ceil(minutes * 60 * share);
    return ['--phases', phases, '--seed', seed, '--max-time', String(seconds)];
  };
  const { requests, unreached, findings } = await fuzz([
    { args: args('examples,coverage', 0.35), pinsPaths: true },
    { args: args('fuzzing', 0.35), pinsPaths: true },
    { args: args('fuzzing,stateful', 0.3), sharesState: true },
  ]);
  for (const finding of findings) console.log(finding);
  const total = Object.keys(endpoints).length;
  console.log(`${requests} requests; ${total - unreached.length} of ${total} operations responded with 2xx.`);
  if (unreached.length > 0) console.log(`No 2xx from: ${unreached.join(', ')}`);
  console.log(`${findings.length} findings.`);
  return findings.length === 0 ? 0 : 1;
}
