import type { Context } from '../../../basics/context.ts';
import type { RemoteSession } from './remote-runs.ts';
import type { RunOptions } from '../../interface/run-options.ts';
import type { Runner } from '../../interface/runner.ts';

type Open = (context: Context, options: Pick<RunOptions, 'flags' | 'note'>) => Promise<RemoteSession>;
const load = () => import('./remote-runs.ts');

/** The methods of a runner whose control API performs the runs. */
export const remoteRuns = (open: Open): Pick<Runner, 'run' | 'runStudy'> => ({
  run: async (context, plan, options) =>
    (await load()).runRemotely(context, await open(context, options), plan, options),
  runStudy: async (context, folder, runs, options) =>
    (await load()).runStudyRemotely(context, await open(context, options), folder, runs, options),
});
