/** `skep update` shows and cancels a rolling update, and the open work on single nodes. */
import {
  ApiError,
  describeKills,
  describeProgress,
  isUpdating,
  type Operation,
  type UpdateView,
} from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';
import { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { notFoundError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { failUpdate, followUpdate, reportUpdate } from '../../operations/cluster/update.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

const NO_UPDATE_HELP = '\nExits with 3 if the cluster has had no rolling update, and has no open operation.';

export function updateCommand(perform: Perform): Command {
  const status = clusterCommand('status', NO_UPDATE_HELP)
    .description('Show the latest rolling update, and the open joins, removals and restores')
    .action((flags: ClusterFlags) => perform(flags, (context) => showStatus(context, flags)));
  const cancel = clusterCommand('cancel', NO_UPDATE_HELP)
    .description(
      'Cancel the open joins and removals and the rolling update, and wait for its open replacements',
    )
    .action((flags: ClusterFlags) => perform(flags, (context) => cancelUpdate(context, flags)));
  return new Command('update')
    .addHelpText('after', '\nTo start an update, use `skep up` or `skep nodes redeploy`.')
    .addCommand(status)
    .addCommand(cancel);
}

async function showStatus(context: Context, flags: ClusterFlags): Promise<void> {
  const { api, cluster } = await connectToCluster(context, flags);
  const request = { params: { cluster } };
  const operations = (await api.listOperations(request).catch(unlessMissing)) ?? [];
  const update = await api.getUpdate(request).catch(unlessMissing);
  if (update === undefined && operations.length === 0) throw hasNoUpdate(cluster);
  context.output.result({ ...update, operations });
  for (const line of [...(update ? describeUpdate(update) : []), ...describeOperations(operations, flags)])
    context.output.line(printable(line));
}

async function cancelUpdate(context: Context, flags: ClusterFlags): Promise<void> {
  const { output } = context;
  const target = await connectToCluster(context, flags);
  const { api, cluster } = target;
  const request = { params: { cluster } };
  // The update goes first, or it would ask for a cancelled removal again.
  const stopping = await api.cancelUpdate(request).catch(unlessMissing);
  const cancelled = (await api.cancelOperations(request).catch(unlessMissing)) ?? [];
  const open = (await api.listOperations(request).catch(unlessMissing)) ?? [];
  if (stopping === undefined && cancelled.length + open.length === 0) throw hasNoUpdate(cluster);
  for (const { slot, kind } of cancelled) output.line(`Cancelled the ${operationWords[kind]} of ${slot}.`);
  if (stopping === undefined || !isUpdating(stopping)) {
    output.result({ ...stopping, cancelled, operations: open });
    if (stopping && cancelled.length === 0)
      output.line(`Rolling update ${stopping.id} has already ended. Its state is ${stopping.state}.`);
    if (open.length > 0) output.line('Skep must still finish these steps:');
    for (const { message } of open) output.line(printable(`  ${message}`));
    if (open.some(({ slot }) => cancelled.some((each) => each.slot === slot && each.kind !== 'join')))
      output.line('If `leave` has already had its effect, that node joins again with an empty disk.');
    return;
  }
  const update = await followUpdate(context, target, stopping, flags);
  if (update.state !== 'cancelled') await failUpdate(context, target, update);
  const left = countOf(update.pending.length, 'old machine');
  output.line(`Cancelled rolling update ${update.id}. It has left ${left} alone.`);
  reportUpdate(context, update);
}

/** The cluster may have had no update, and the control API of the previous release lists no operations. */
function unlessMissing(error: unknown): undefined {
  if (!(error instanceof ApiError) || error.status !== 404) throw error;
}

const hasNoUpdate = (cluster: string) =>
  notFoundError(
    `${cluster} has had no rolling update. To start one, use \`skep up\` or \`skep nodes redeploy\`.`,
  );

const operationWords: Record<Operation['kind'], string> = {
  join: 'join',
  remove: 'removal',
  'empty-disk': 'emptying',
  restore: 'restore',
};

function describeOperations(operations: readonly Operation[], flags: ClusterFlags): string[] {
  const lines = operations.map(
    ({ slot, kind, message }) => `The ${operationWords[kind]} of ${slot} is open. ${message}`,
  );
  const cancellable = operations.filter(({ canCancel }) => canCancel).map(({ slot }) => slot);
  if (cancellable.length === 0) return lines;
  return [
    ...lines,
    `\`${advisedCommand(['update', 'cancel'], flags)}\` cancels that for ${shortList(cancellable)}.`,
  ];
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
  const log = update.log?.split('\n').map((line) => `  ${line}`);
  return [
    `Rolling update ${id} ${state === 'failed' ? 'has' : 'is'} ${state}. ${describeProgress(update)}`,
    ...rows,
    ...kills,
    ...warnings,
    ...(log === undefined ? [] : ['The log of the failed machine ends with:', ...log]),
  ];
}
