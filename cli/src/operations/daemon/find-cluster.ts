/** Selects a cluster for the commands that look inside nodes. Unlike other commands, they also reach a run in progress. */
import { type ApiClient, ApiError, type ClusterView } from '@skep/contract';
import { type Inspection, inspectionOf } from '../../api/inspection.ts';
import { type LiveRun, readLiveRuns } from '../../api/live-runs.ts';
import { readDaemonRecord } from '../../api/records.ts';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { printable } from '../../basics/terminal/format.ts';
import { type ClusterFlags, chooseCluster, connectToInspect } from './connect.ts';
import { readRunner } from './daemon.ts';

export interface FoundCluster extends Inspection {
  readonly cluster: ClusterView;
  /** The runner of its nodes, if this user has started its control API. */
  readonly runner: RunnerChoice | undefined;
  /** Whether the cluster ends with a run. */
  readonly isRun: boolean;
}

/** Rejects with `CliError` if the flags select no cluster, or several. */
export async function findCluster(
  context: Context,
  flags: ClusterFlags,
): Promise<FoundCluster & { api: ApiClient }> {
  const found = await inspectCluster(context, flags);
  return { ...found, api: await found.wholeApi() };
}

/** Like `findCluster`, but quicker, because its client has only a few endpoints. */
export async function inspectCluster(context: Context, flags: ClusterFlags): Promise<FoundCluster> {
  const directory = stateDirectory(context.env);
  const runs = (flags.api ?? flags.tokenFile) === undefined ? readLiveRuns(directory) : [];
  const named = runs.find(({ name }) => name === flags.cluster);
  if (named !== undefined) return ofRun(context, named);
  if (runs.length > 0) {
    const others = await lastingClusters(context);
    if (flags.cluster === undefined && runs.length === 1 && others.length === 0)
      return ofRun(context, runs[0]!);
    if (!others.includes(flags.cluster ?? '')) throw choiceError(runs, others, flags.cluster);
  }
  const connection = await connectToInspect(context, flags);
  const cluster = await chooseCluster(connection, flags.cluster);
  const runner = readDaemonRecord(directory)?.url === connection.url ? readRunner(directory) : undefined;
  return { ...connection, cluster, runner, isRun: false };
}

async function ofRun({ host, interrupts }: Context, run: LiveRun): Promise<FoundCluster> {
  const { url, token, runner } = run;
  const connection = inspectionOf(host, { url, token, signal: interrupts.signal });
  const cluster = await connection.api.getCluster({ params: { cluster: run.cluster } }).catch((error) => {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    throw notFoundError(`The run ${printable(run.title)} has no nodes now. It is just starting or ending.`);
  });
  return { ...connection, cluster, runner, isRun: true };
}

/** The names of the clusters that do not belong to a run in progress. */
async function lastingClusters(context: Context): Promise<string[]> {
  const connection = await connectToInspect(context, {}).catch((error) => {
    if (error instanceof CliError && error.code === 'unreachable') return undefined;
    throw error;
  });
  return ((await connection?.api.listClusters({})) ?? []).map(({ name }) => name);
}

function choiceError(
  runs: readonly LiveRun[],
  others: readonly string[],
  wanted: string | undefined,
): CliError {
  const names = [...runs.map(({ name, title }) => `${name} (${printable(title)})`), ...others];
  const choices = `Choose one with --cluster NAME: ${names.join(', ')}.`;
  return wanted === undefined
    ? usageError(`Several clusters are running. ${choices}`)
    : notFoundError(`No cluster is named ${printable(wanted)}. ${choices}`);
}

/** Whether the cluster belongs to a run that is over. This is already true while the run stops its nodes. */
export function hasRunEnded({ env }: Context, { isRun, url }: FoundCluster): boolean {
  return isRun && !readLiveRuns(stateDirectory(env)).some((run) => run.url === url);
}

/** Whether the cluster is still there. A lasting control API may be restarting, but that of a run ends with it. */
export function stillExists({ api, cluster, isRun }: FoundCluster): Promise<boolean> {
  return api.getCluster({ params: { cluster: cluster.name } }).then(
    ({ uid }) => uid === cluster.uid,
    (error) => !isRun && error.status !== 404,
  );
}
