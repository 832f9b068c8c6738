/** `skep down` stops a cluster, and keeps its disks. After the last cluster, it also stops the local control API. */

import {
  type ApiClient,
  type ClusterView,
  type Disk,
  describeDisks,
  programTimesOf,
  rulesOf,
} from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type { Command } from 'commander';
import { listUnfinishedStudies } from '../../api/client.ts';
import { deleteCluster } from '../../api/delete-cluster.ts';
import { readDaemonRecord } from '../../api/records.ts';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { confirm, confirmDataLoss } from '../../basics/terminal/confirm.ts';
import { printable } from '../../basics/terminal/format.ts';
import { describeKeptDisks } from '../../basics/terminal/kept-disks.ts';
import { until } from '../../basics/timing.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { runnerOptions } from '../../operations/cluster/disks.ts';
import { type ClusterFlags, clusterCommand, connect } from '../../operations/daemon/connect.ts';
import { claimDaemon, readRunner, releaseDaemon } from '../../operations/daemon/daemon.ts';
import { freeReserveIfFull } from '../../operations/daemon/reserve.ts';

const DELETION_MS = 120_000;

const HELP = `
The disks of programs stay, and the next \`skep up\` gives each to the node of the same name. \`skep disks\` lists them.
All other data of the cluster ends with it, such as its downloads and its events.
`;

interface DownFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout?: number;
  readonly deleteDisks?: true;
  readonly yes?: true;
}

/** A cluster to stop. Without `view`, the store has lost it, and only its machines or its disks are left. */
interface Chosen {
  readonly name: string;
  readonly view: ClusterView | undefined;
  readonly disks: readonly Disk[];
}

export function downCommand(perform: Perform): Command {
  return clusterCommand('down', HELP)
    .option('--delete-disks', 'also delete the disks of its programs, with their data')
    .addOption(
      timeOption(
        '--timeout',
        'maximum time to wait for the nodes to stop (default: `stopGracePeriod` plus 2m)',
      ),
    )
    .option(
      '-y, --yes',
      'do not ask before deleting disks, or before stopping a cluster with disks on AWS or Kubernetes',
    )
    .action((flags: DownFlags) => perform(flags, (context) => down(context, flags)));
}

async function down(context: Context, flags: DownFlags): Promise<void> {
  const { host, interrupts, output, env } = context;
  const connection = await connect(context, flags).catch((error) => {
    if (!flags.deleteDisks || !(error instanceof CliError) || error.code !== 'unreachable') throw error;
    const advice = `To delete the disks of a stopped cluster, run \`skep disks delete --all --cluster ${flags.cluster || 'NAME'}\`.`;
    throw new CliError(error.code, error.exitCode, `No control API is running. ${advice}`);
  });
  const { api } = connection;
  const directory = stateDirectory(env);
  const isOwn = readDaemonRecord(directory)?.url === connection.url;
  if (isOwn) freeReserveIfFull(directory);
  // Another `skep down` must not stop the daemon while this one waits for its deletion.
  if (isOwn) claimDaemon(directory);
  const runner = isOwn ? readRunner(directory) : undefined;
  const chosen = await choose(api, flags);
  // The dashboard or the API may have deleted the daemon's last cluster.
  if (chosen === undefined && !isOwn) throw notFoundError('There is no cluster. Create one with `skep up`.');
  const keptDisks = chosen ? await stop(context, api, chosen, flags) : [];
  const deletedDisks = flags.deleteDisks ? (chosen?.disks ?? []) : [];
  const unfinishedStudies = isOwn ? await listUnfinishedStudies(api) : [];
  const stopped = isOwn && (await releaseDaemon(directory, api, host.clock, interrupts.hurry));
  output.result({
    cluster: chosen?.name,
    controlApiStopped: Boolean(stopped),
    ...(keptDisks.length > 0 && { keptDisks }),
    ...(deletedDisks.length > 0 && { deletedDisks }),
    ...(unfinishedStudies.length > 0 && { unfinishedStudies }),
  });
  const withDisks = deletedDisks.length > 0 ? ' and its disks' : '';
  const ended =
    chosen &&
    (keptDisks.length > 0
      ? `Stopped cluster ${chosen.name}.`
      : `Deleted cluster ${chosen.name}${withDisks}.`);
  output.line(
    [ended, stopped].filter(Boolean).join(' ') ||
      'There is no cluster to stop. The control API is still in use.',
  );
  for (const line of chosen ? describeNextSteps(chosen, keptDisks, runner, flags) : [])
    output.line(printable(line));
  if (unfinishedStudies.length > 0) {
    const noun = unfinishedStudies.length === 1 ? 'study' : 'studies';
    const studies = `the unfinished ${noun} ${unfinishedStudies.join(', ')}`;
    output.line(
      stopped
        ? `Paused ${studies}. The finished runs are saved, and the next \`skep up\` continues the others.`
        : `The control API keeps running and continues ${studies}.`,
    );
  }
}

/** Says how to delete the disks that stay, and how to use them again. `runner` is that of the user's own control API. */
function describeNextSteps(
  { name, view }: Chosen,
  kept: readonly Disk[],
  runner: RunnerChoice | undefined,
  flags: DownFlags,
): string[] {
  if (kept.length === 0) return [];
  const deletion = advisedCommand(['disks', 'delete', '--all'], { ...flags, cluster: name });
  // Another runner may have disks with the same names.
  const place = runner && flags.api === undefined ? ` --runner ${runner.name}` : '';
  const options = runner && runner.name !== 'process' ? ` ${runnerOptions(runner)}` : '';
  const start = view?.owner === 'stack' ? 'skep aws up' : `skep up FILE${options}`;
  return [...describeKeptDisks(kept, deletion + place), `  To start the cluster with them: ${start}`];
}

/** Returns the named cluster, or else the only one that has machines. */
async function choose(api: ApiClient, flags: DownFlags): Promise<Chosen | undefined> {
  const views = await api.listClusters({ query: { nodes: 'none' } });
  const all = await api.listDisks({});
  const lost = all.filter(({ state }) => state === 'unknown-machine').map(({ cluster }) => cluster);
  const running = [...new Set([...views.map(({ name }) => name), ...lost])];
  if (flags.cluster === undefined && running.length > 1)
    throw usageError(`There are several clusters (${running.join(', ')}). Choose one with --cluster NAME.`);
  const name = flags.cluster ?? running[0];
  if (name === undefined) return undefined;
  const view = views.find((each) => each.name === name);
  // The disks with the name of a run's cluster belong to an earlier, lasting one.
  const disks = rulesOf(view ?? {}).hasDisks ? all.filter(({ cluster }) => cluster === name) : [];
  if (running.includes(name) || (flags.deleteDisks && disks.length > 0)) return { name, view, disks };
  throw notFoundError(printable(`There is no cluster ${name || '""'}. See \`skep status\`.`));
}

/** Asks, stops all machines, and deletes the disks on request. Resolves with the disks that stay. */
async function stop(
  context: Context,
  api: ApiClient,
  { name, view, disks }: Chosen,
  flags: DownFlags,
): Promise<Disk[]> {
  const { host, interrupts, output } = context;
  const deletes = flags.deleteDisks === true && disks.length > 0;
  const { deletesDisks } = rulesOf(view ?? {});
  if (deletes)
    await confirmDataLoss(context, {
      action: `stops ${name}, and deletes the disks of`,
      disks,
      yes: flags.yes,
    });
  else if (!deletesDisks && disks.some(({ sizeGiB }) => sizeGiB)) {
    output.note(printable(`This stops all nodes of ${name}. The disks of ${describeDisks(disks)} stay.`));
    await confirm(context, { text: `Stop ${name}?`, yes: flags.yes ?? false });
  }
  const timeoutMs = flags.timeout ?? DELETION_MS + (view ? programTimesOf(view.spec).stopMs : 0);
  const limits = { clock: host.clock, signal: interrupts.signal, timeoutMs };
  // A disk that a launch creates at this moment is not in the question, but it has no data yet.
  const deleteDisks = flags.deleteDisks && rulesOf(view ?? {}).hasDisks ? 'true' : 'false';
  await deleteCluster(api, name, { ...limits, query: { deleteDisks } });
  if (!rulesOf(view ?? {}).hasDisks) return [];
  let open: Disk[] = [];
  const awaited = () =>
    `the disks of ${shortList(open.map(({ slot }) => slot))}. Check them with \`skep disks\``;
  return until({ ...limits, everyMs: 500, awaited }, async () => {
    const left = await api.listDisks({ query: { cluster: name } });
    open = left.filter(({ state }) => flags.deleteDisks || deletesDisks || state === 'unknown-machine');
    return open.length === 0 ? left : undefined;
  });
}
