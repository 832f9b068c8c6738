/** `skep down` deletes a cluster. After the last cluster, it also stops the local control API. */

import { programTimesOf } from '@skep/contract';
import type { Command } from 'commander';
import { listUnfinishedStudies } from '../../api/client.ts';
import { deleteCluster } from '../../api/delete-cluster.ts';
import { readDaemonRecord } from '../../api/records.ts';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { confirm } from '../../basics/terminal/confirm.ts';
import { describeDisk } from '../../operations/cluster/live-state.ts';
import {
  type ClusterFlags,
  chooseCluster,
  clusterCommand,
  connect,
} from '../../operations/daemon/connect.ts';
import { claimDaemon, releaseDaemon } from '../../operations/daemon/daemon.ts';

const DELETION_MS = 120_000;

interface DownFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout?: number;
  readonly yes?: true;
}

export function downCommand(perform: Perform): Command {
  return clusterCommand('down')
    .description('Delete a cluster: stop its nodes and remove their data')
    .addOption(
      timeOption('--timeout', 'maximum time to wait for the deletion (default: `stopGracePeriod` plus 2m)'),
    )
    .option('-y, --yes', 'do not ask before deleting the disks of programs on AWS or Kubernetes')
    .action((flags: DownFlags) => perform(flags, (context) => down(context, flags)));
}

async function down(context: Context, flags: DownFlags): Promise<void> {
  const { host, interrupts, output, env } = context;
  const connection = await connect(context, flags);
  const { api } = connection;
  const directory = stateDirectory(env);
  const own = readDaemonRecord(directory);
  const isOwn = own?.url === connection.url;
  // Another `skep down` must not stop the daemon while this one waits for its deletion.
  if (isOwn) claimDaemon(directory);
  // The dashboard or the API may have deleted the daemon's last cluster.
  const isIdle = isOwn && flags.cluster === undefined && (await api.listClusters({})).length === 0;
  const { name, spec, disks = [] } = isIdle ? {} : await chooseCluster(connection, flags.cluster);
  const volumes = disks.filter(({ volume }) => volume);
  if (volumes.length > 0) {
    output.note(`This deletes the disks of ${volumes.map(describeDisk).join(', ')}.`);
    await confirm(context, { text: `Delete ${name} and all its data?`, yes: flags.yes ?? false });
  }
  const timeoutMs = flags.timeout ?? DELETION_MS + (spec ? programTimesOf(spec).stopMs : 0);
  const limits = { clock: host.clock, signal: interrupts.signal, timeoutMs };
  if (name !== undefined) await deleteCluster(api, name, limits);
  const unfinishedStudies = isOwn ? await listUnfinishedStudies(api) : [];
  const stopped = isOwn && (await releaseDaemon(directory, api, host.clock, interrupts.hurry));
  output.result({
    cluster: name,
    controlApiStopped: Boolean(stopped),
    ...(unfinishedStudies.length > 0 && { unfinishedStudies }),
  });
  const said = [name && `Deleted cluster ${name}.`, stopped].filter(Boolean).join(' ');
  output.line(said || 'There is no cluster to delete. The control API is still in use.');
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
