/**
 * A coverage-guided fuzzer. It runs in a thread, so that it survives an endless loop or a full heap. Jazzer.js
 * would do this job, but version 4 does not load on Debian 12.
 */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';

export interface Search {
  /** The URL of a module that exports `decoders`. */
  readonly table: string;
  readonly name: string;
  readonly seed: number;
  readonly seconds: number;
  readonly maxRuns: number;
}

export interface WorkerData extends Search {
  /** The number of runs, and the length of `current`. */
  readonly progress: Uint32Array;
  readonly current: SharedArrayBuffer;
}

export interface Outcome {
  readonly runs: number;
  /** The size of the corpus: the samples, and the inputs that reached new code. */
  readonly kept?: number;
  readonly finding: { readonly input: string; readonly problem: string } | undefined;
}

/** Holds one file per finding, named `DECODER.DESCRIPTION.bin`. */
export const findingsFolder = join(import.meta.dirname, 'findings');
const HANG_MS = 20_000;

export async function search(options: Search): Promise<Outcome> {
  const [progress, current] = [new Uint32Array(new SharedArrayBuffer(8)), new SharedArrayBuffer(1 << 17)];
  const worker = new Worker(join(import.meta.dirname, 'worker.ts'), {
    workerData: { ...options, progress, current } satisfies WorkerData,
    resourceLimits: { maxOldGenerationSizeMb: 256 },
  });
  const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
  const fail = (problem: string) => {
    const input = Buffer.from(current).toString('latin1', 0, progress[1]);
    resolve({ runs: progress[0]!, finding: { input, problem } });
  };
  let runs = 0;
  const watchdog = setInterval(() => {
    if (runs > 0 && runs === progress[0]) fail(`The input ran for more than ${HANG_MS} ms.`);
    runs = progress[0]!;
  }, HANG_MS);
  worker
    .on('message', resolve)
    .on('error', (error: Error) => (progress[0] ? fail(`${error.stack}`) : reject(error)));
  try {
    return await promise;
  } finally {
    clearInterval(watchdog);
    await worker.terminate();
  }
}
