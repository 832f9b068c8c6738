/** `npm run soak -- simulated-faults` runs the safety search over many seeds, or replays one seed. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { allPlanted, type Planted } from '../simulated-faults/planted.ts';
import { withOptions } from './options.ts';
import { runInWorkers, WorkerExited } from './pool.ts';
import { outcomeOf, type SeedOutcome, type SeedRequest } from './simulated-faults-worker.ts';

const workerPath = join(import.meta.dirname, 'simulated-faults-worker.ts');
const foundPath = join(import.meta.dirname, '../simulated-faults/found-seeds.json');
/** Default first seed. It is above the range that safety.test.ts covers. */
const FIRST_UNTESTED = 51;
const PROGRESS_MS = 60_000;

/** Returns the exit code: 0 for success, 1 for violations, 2 for invalid options. */
export async function soakSimulatedFaults(args: readonly string[]): Promise<number> {
  return withOptions(
    () => readOptions(args),
    (options) => (options.seed === undefined ? search(options) : replay(options.seed, options.planted)),
  );
}

interface Options {
  readonly minutes: number;
  /** Max number of seeds. */
  readonly count: number;
  readonly from: number;
  /** Number of worker processes. */
  readonly jobs: number;
  readonly seed: number | undefined;
  readonly planted: Planted | undefined;
}

function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      minutes: { type: 'string' },
      count: { type: 'string' },
      from: { type: 'string', default: String(FIRST_UNTESTED) },
      jobs: { type: 'string', default: '1' },
      seed: { type: 'string' },
      planted: { type: 'string' },
    },
  });
  const planted = allPlanted.find((name) => name === values.planted);
  if (planted === undefined && values.planted !== undefined) {
    throw new Error(`--planted takes one of ${allPlanted.join(', ')}, not ${values.planted}`);
  }
  const { minutes, count, jobs } = values;
  const defaultMinutes = count === undefined ? 10 : Number.POSITIVE_INFINITY;
  return {
    minutes: minutes === undefined ? defaultMinutes : numberOf('minutes', minutes),
    count: count === undefined ? Number.POSITIVE_INFINITY : numberOf('count', count),
    from: numberOf('from', values.from),
    jobs: Math.max(1, Math.floor(numberOf('jobs', jobs))),
    seed: values.seed === undefined ? undefined : numberOf('seed', values.seed),
    planted,
  };
}

function numberOf(name: string, text: string): number {
  const number = Number(text);
  if (text.trim() === '' || !(number >= 0)) throw new Error(`--${name} takes a number, not "${text}"`);
  return number;
}

type Violations = SeedOutcome['violations'];

/** Runs seeds and saves the failing ones. With a planted fault, failures are expected and are not saved. */
async function search(options: Options): Promise<number> {
  const { minutes, count, from, jobs, planted } = options;
  const endMs = performance.now() + minutes * 60_000;
  let lastProgressMs = performance.now();
  const failed: number[] = [];
  let seed = from;
  let done = 0;
  const next = (): SeedRequest | undefined =>
    seed - from < count && performance.now() < endMs ? { seed: seed++, planted } : undefined;
  const onResponse = ({ seed: finishedSeed }: SeedRequest, result: Violations | WorkerExited) => {
    done += 1;
    // A crashed worker counts as a violation.
    const violations =
      result instanceof WorkerExited
        ? [{ invariant: 'nothing is thrown', atMs: 0, detail: result.message }]
        : result;
    if (violations.length > 0) {
      failed.push(finishedSeed);
      for (const { invariant, atMs, detail } of violations) {
        console.log(`seed ${finishedSeed}: ${invariant}, at ${Math.round(atMs)} ms: ${detail}`);
      }
      const off = planted === undefined ? '' : ` --planted ${planted}`;
      console.log(`  replay: npm run soak -- simulated-faults --seed ${finishedSeed}${off}`);
    }
    if (performance.now() - lastProgressMs < PROGRESS_MS) return;
    lastProgressMs = performance.now();
    console.log(`${done} seeds so far, ${failed.length} with violations`);
  };
  await runInWorkers(workerPath, jobs, next, onResponse);
  console.log(`${done} seeds from ${from}, ${failed.length} with violations`);
  if (failed.length > 0 && planted === undefined) saveSeeds(failed);
  return failed.length > 0 ? 1 : 0;
}

async function replay(seed: number, planted: Planted | undefined): Promise<number> {
  const { story, violations, hash, virtualMs } = await outcomeOf({ seed, planted });
  for (const line of story) console.log(line);
  for (const { detail } of story.length === 0 ? violations : []) console.log(detail);
  console.log(`seed ${seed}: ${violations.length} violations in ${Math.round(virtualMs)} ms, trace ${hash}`);
  return violations.length > 0 ? 1 : 0;
}

/** Adds the seeds to the list that `npm test` runs. */
function saveSeeds(failed: readonly number[]): void {
  const known = JSON.parse(readFileSync(foundPath, 'utf8')) as number[];
  const all = [...new Set([...known, ...failed])].sort((one, other) => one - other);
  writeFileSync(foundPath, `[${all.join(', ')}]\n`);
  console.log(`Saved the failing seeds in ${foundPath}. Commit it with the fix.`);
}
