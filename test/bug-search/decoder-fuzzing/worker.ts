/** Fuzzes one decoder until its time is up or it has a finding. `search.ts` starts this thread. */
import { parentPort, workerData } from 'node:worker_threads';
import { Coverage } from './coverage.ts';
import { type Decoder, findingOf } from './judge.ts';
import { mutate } from './mutate.ts';
import type { Outcome, WorkerData } from './search.ts';

/** Reading the coverage costs far more than a run, so it is read once for this many. */
const BATCH = 256;
/** Longer inputs are tried but not kept, because they slow down all later runs. */
const MAX_KEPT_LENGTH = 4_096;

const { table, name, seed, seconds, maxRuns, progress, current } = workerData as WorkerData;
const coverage = new Coverage();
await coverage.start();
const decoder: Decoder = (await import(table)).decoders[name];
// Discard the code that ran while the modules loaded.
await coverage.hasGrown({ remember: false });

let state = seed;
function below(limit: number): number {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * limit);
}

/** Publishes the input first, so that `search.ts` has it if this thread hangs or runs out of memory. */
function run(input: string): Promise<string | undefined> {
  progress[1] = Buffer.from(current).write(input, 'latin1');
  progress[0]!++;
  return findingOf(decoder, input);
}

async function fuzz(corpus: string[]): Promise<Outcome['finding']> {
  const source = { below, corpus, words: coverage.words };
  // Processor time, so that a busy machine does not shorten the search.
  const hasTime = () => process.threadCpuUsage().user < seconds * 1e6;
  let batch = [...decoder.samples];
  while (hasTime() && progress[0]! < maxRuns) {
    for (const input of batch) {
      const problem = await run(input);
      if (problem !== undefined) return { input, problem };
    }
    if (await coverage.hasGrown({ remember: false })) await keepNew(batch, corpus);
    // Prefer recent inputs, which reach the least explored code.
    const parent = () => corpus[Math.max(below(corpus.length), below(corpus.length))]!;
    batch = Array.from({ length: BATCH }, () => mutate(parent(), source));
  }
  return undefined;
}

/** Finds the inputs that reach new code, by halving. */
async function keepNew(inputs: readonly string[], corpus: string[]): Promise<void> {
  for (const input of inputs) await run(input);
  const [first] = inputs;
  if (!(await coverage.hasGrown({ remember: inputs.length === 1 }))) return;
  if (inputs.length > 1) {
    await keepNew(inputs.slice(0, inputs.length >> 1), corpus);
    await keepNew(inputs.slice(inputs.length >> 1), corpus);
  } else if (first!.length <= MAX_KEPT_LENGTH && !corpus.includes(first!)) corpus.push(first!);
}

const corpus = [...decoder.samples];
const finding = await fuzz(corpus);
parentPort!.postMessage({ runs: progress[0]!, kept: corpus.length, finding } satisfies Outcome);
