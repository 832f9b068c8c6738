import { MAX_JOBS } from '@skep/contract';
import type { RunSize } from '@skep/experiments';
import type { Context } from '../../../basics/context.ts';
import { usageError } from '../../../basics/failure.ts';
import type { RemoteSession, RunnerOptions } from '../../interface/run-options.ts';
import type { Runs } from '../../interface/runner.ts';

type Open = (context: Context, options: RunnerOptions) => Promise<RemoteSession>;
const load = () => import('./remote-runs.ts');

/**
 * The runs of a runner whose control API performs them. Starting and deleting one machine takes `overheadMs`.
 * The launcher needs `launchMs` for all machines of a run, and the runs that go at once share it.
 */
export const remoteRuns = (overheadMs: number, launchMs: (size: RunSize) => number, open: Open): Runs => ({
  estimate: (size, jobs = 1) => ({
    timeMs: overheadMs + jobs * launchMs(size) + size.durationMs,
    memoryBytes: 150 * 2 ** 20,
    scratchBytes: 0,
  }),
  async workers(context, options, count) {
    requireJobs(count);
    return (await load()).remoteWorkers(context, await open(context, options), count);
  },
  run: async (context, plan, options) =>
    (await load()).runRemotely(context, await open(context, options), plan, options),
  async runStudy(context, folder, runs, options) {
    requireJobs(options.jobs);
    return (await load()).runStudyRemotely(context, await open(context, options), folder, runs, options);
  },
});

function requireJobs(jobs: number): void {
  if (jobs > MAX_JOBS)
    throw usageError(`A control API performs up to ${MAX_JOBS} runs at a time. Lower --jobs.`);
}
