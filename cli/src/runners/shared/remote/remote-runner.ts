import type { Context } from '../../../basics/context.ts';
import { usageError } from '../../../basics/failure.ts';
import type { RunnerOptions } from '../../interface/run-options.ts';
import type { Runs } from '../../interface/runner.ts';
import type { RemoteSession } from './remote-runs.ts';

type Open = (context: Context, options: RunnerOptions) => Promise<RemoteSession>;
const load = () => import('./remote-runs.ts');

/** The runs of a runner whose control API performs them. Starting and deleting a cluster takes `overheadMs`. */
export const remoteRuns = (place: string, overheadMs: number, open: Open): Runs => ({
  estimate: ({ durationMs }) => ({
    timeMs: overheadMs + durationMs,
    memoryBytes: 150 * 2 ** 20,
    scratchBytes: 0,
  }),
  async workers(context, options, count) {
    if (count > 1)
      throw usageError(`On ${place}, the control API performs one run at a time. Remove --jobs.`);
    const session = await open(context, options);
    return [await (await load()).remoteWorker(context, session)];
  },
  run: async (context, plan, options) =>
    (await load()).runRemotely(context, await open(context, options), plan, options),
  runStudy: async (context, folder, runs, options) =>
    (await load()).runStudyRemotely(context, await open(context, options), folder, runs, options),
});
