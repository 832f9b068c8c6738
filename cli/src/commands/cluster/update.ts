/** `skep update` shows and cancels a rolling update. */
import { ApiError, describeKills, describeProgress, isUpdating, type UpdateView } from '@skep/contract';
import { failureLinesOf, quoteFailure } from '@skep/contract/cluster/update-log';
import { countOf, shortList } from '@skep/contract/words';
import { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { failUpdate, followUpdate, reportUpdate } from '../../operations/cluster/update.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

const NO_UPDATE_HELP = '\nExits with 3 if the cluster has had no rolling update.';

export function updateCommand(perform: Perform): Command {
  const status = clusterCommand('status', NO_UPDATE_HELP)
    .description('Show the progress or the result of the latest rolling update')
    .action((flags: ClusterFlags) => perform(flags, (context) => showStatus(context, flags)));
  const cancel = clusterCommand('cancel', NO_UPDATE_HELP)
    .description('Cancel the rolling update, and wait for its open replacements')
    .action((flags: ClusterFlags) => perform(flags, (context) => cancelUpdate(context, flags)));
  return new Command('update')
    .addHelpText('after', '\nTo start an update, use `skep up` or `skep nodes redeploy`.')
    .addCommand(status)
    .addCommand(cancel);
}

async function showStatus(context: Context, flags: ClusterFlags): Promise<void> {
  const { api, cluster } = await connectToCluster(context, flags);
  const update = await api.getUpdate({ params: { cluster } }).catch(explainNoUpdate(cluster));
  context.output.result(update);
  for (const line of describeUpdate(update)) context.output.line(printable(line));
}

async function cancelUpdate(context: Context, flags: ClusterFlags): Promise<void> {
  const target = await connectToCluster(context, flags);
  const { api, cluster } = target;
  const stopping = await api.cancelUpdate({ params: { cluster } }).catch(explainNoUpdate(cluster));
  if (!isUpdating(stopping)) {
    context.output.result(stopping);
    context.output.line(`Rolling update ${stopping.id} has already ended. Its state is ${stopping.state}.`);
    return;
  }
  const update = await followUpdate(context, target, stopping, flags);
  if (update.state !== 'cancelled') await failUpdate(context, target, update);
  const left = countOf(update.pending.length, 'old machine');
  context.output.line(`Cancelled rolling update ${update.id}. It has left ${left} alone.`);
  reportUpdate(context, update);
}

function explainNoUpdate(cluster: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    throw notFoundError(
      `${cluster} has had no rolling update. To start one, use \`skep up\` or \`skep nodes redeploy\`.`,
    );
  };
}

function describeUpdate(update: UpdateView): string[] {
  const { id, state, done, starting, pending, toAdd, toRemove, removed, killed, warnings } = update;
  const lists = {
    updated: done,
    starting,
    'to update': pending,
    'to add': toAdd,
    'to remove': toRemove,
    removed,
  };
  const rows = Object.entries(lists)
    .filter(([, names]) => names.length > 0)
    .map(([label, names]) => `  ${label.padEnd(9)}  ${shortList(names)}`);
  const kills = killed.length > 0 ? [describeKills(killed)] : [];
  const log = update.log === undefined ? undefined : failureLinesOf(update.log).map((line) => `  ${line}`);
  return [
    `Rolling update ${id} ${state === 'failed' ? 'has' : 'is'} ${state}. ${describeProgress(update)} ${quoteFailure(update.log) ?? ''}`.trim(),
    ...rows,
    ...kills,
    ...warnings,
    ...(log === undefined ? [] : ['The log of the failed machine ends with:', ...log]),
  ];
}
