/** Runs cases side by side, each in its own process. */

import type { Host } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { Semaphore } from '@skep/host/timing';
import { nodePrograms } from '@skep/linux/programs';
import type { Case, Job, Outcome } from './case.ts';
import { cases } from './cases/index.ts';
import type { Settings } from './session.ts';

export interface Suite extends Settings {
  /** The command line of `worker.ts`. It may start by entering a network namespace. */
  readonly worker: readonly string[];
  /** An empty temporary folder. Each case gets a subfolder, whose path is its ID. */
  readonly folder: string;
  /** The number of cases that run at the same time. */
  readonly jobs: number;
  readonly onResult: (result: Result) => void;
}

export interface Result extends Outcome, Pick<Case, 'id' | 'level' | 'source' | 'expected'> {
  readonly hint: string;
  readonly durationMs: number;
}

/** Systems give ports below this range to no outgoing connection, so none can take a client's port. */
const [FIRST_PORT, LAST_PORT] = [10_000, 32_000];
const STOP_GRACE_MS = 5_000;
const NEWLINE = 10;

const prerequisitesOf = (each: Case) => (each === cases[0] ? [] : (each.after ?? cases.slice(0, 1)));

/** Returns the chosen cases and those that must pass before them, in the order of `cases`. */
export function withPrerequisites(chosen: readonly Case[]): Case[] {
  const needed = new Set(chosen);
  for (const each of needed) for (const before of prerequisitesOf(each)) needed.add(before);
  return cases.filter((each) => needed.has(each));
}

/** Runs a list from `withPrerequisites`. Rejects if `signal` aborts or a worker fails, after all clients have ended. */
export async function runSuite(
  host: Host,
  chosen: readonly Case[],
  suite: Suite,
  signal: AbortSignal,
): Promise<Result[]> {
  const { worker, folder, jobs, onResult, ...settings } = suite;
  const slots = new Semaphore(jobs);
  const firstPort = FIRST_PORT + Math.floor(host.random.float() * (LAST_PORT - FIRST_PORT));
  const results = new Map<Case, Promise<Result>>();

  async function resultOf(each: Case, index: number): Promise<Result> {
    const { id, level, source, expected, hint } = each;
    const before = await Promise.all(prerequisitesOf(each).map((other) => results.get(other)!));
    const obstacle = before.find(({ verdict }) => verdict !== 'passed');
    const needsCompact = before.some((result) => result.needsCompact);
    const job = { ...settings, root: `${folder}/${id}`, port: firstPort + index, needsCompact };
    const outcome = obstacle ? notRun(obstacle) : await slots.run(() => runWorker(id, job));
    const result = { id, level, source, expected, hint, ...outcome };
    onResult(result);
    return result;
  }

  async function runWorker(id: string, job: Job): Promise<Outcome & { durationMs: number }> {
    signal.throwIfAborted();
    const startMs = host.clock.now();
    const printed: Uint8Array[] = [];
    const line = Promise.withResolvers<true>();
    const program = await nodePrograms.start({
      command: worker[0],
      args: [...worker.slice(1), id, JSON.stringify(job)],
      directory: job.root,
      onOutput(chunk, stream) {
        if (stream !== 'stdout') return;
        printed.push(chunk);
        if (chunk.at(-1) === NEWLINE) line.resolve(true);
      },
    });
    const stop = () => void program.stop(STOP_GRACE_MS);
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    const hasOutcome = await Promise.race([line.promise, program.exited.then(() => false)]);
    // The worker has cleaned up before it prints. Do not wait for its exit, because Node sometimes hangs there.
    await program.stop();
    signal.removeEventListener('abort', stop);
    signal.throwIfAborted();
    if (!hasOutcome) throw new Error(`The case ${id} could not run. ${program.output().slice(-600)}`);
    const durationMs = Math.round(host.clock.now() - startMs);
    return { ...JSON.parse(new TextDecoder().decode(concatBytes(printed))), durationMs };
  }

  for (const [index, each] of chosen.entries()) results.set(each, resultOf(each, index));
  await Promise.allSettled(results.values());
  return Promise.all(results.values());
}

/** The outcome of a case whose prerequisite did not pass. */
function notRun({ id, verdict, happened }: Result): Outcome & { durationMs: number } {
  const empty = { exchange: [], output: [], durationMs: 0 };
  if (verdict === 'failed' || verdict === 'inconclusive')
    return { ...empty, verdict: 'skipped', happened: `${id} must pass first.` };
  return { ...empty, verdict, happened };
}
