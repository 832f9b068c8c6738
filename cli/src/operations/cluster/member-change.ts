/** Follows the commands of `members` for one node, so that a command reports only what has happened. */
import { type ClusterView, type MembersView, prefixOf } from '@skep/contract';
import { isRefused, refusalError } from '../../api/refusals.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import type { ClusterFlags } from '../daemon/connect.ts';
import { advisedCommand } from './advised-command.ts';
import type { NodeWait } from './await-node.ts';
import { clusterStopped, throughOutage } from './through-outage.ts';

/** The control API ends each step by itself, so this limit only covers a long queue of them. */
const CHANGE_MS = 3_600_000;

/** Throws `CliError` if a group is stalled, or has a failure that it did not have `before`. */
export function requireMembersWell(
  { failure, isStalled }: MembersView,
  before: MembersView | undefined,
): void {
  if (failure === undefined || (!isStalled && failure.atMs === before?.failure?.atMs)) return;
  const message = printable(failure.message);
  throw new CliError('member-change-failed', exitCodes.failed, message, { details: { failure } });
}

/** Resolves when the node's group has nothing more to do. `before` is the cluster before the request. */
export async function awaitMemberChange(
  context: Context,
  { api, cluster, slot, timeoutMs = CHANGE_MS }: NodeWait,
  before: ClusterView,
  flags: ClusterFlags,
): Promise<void> {
  const { host, interrupts, output } = context;
  const group = prefixOf(slot);
  if (before.members?.[group] === undefined) return;
  const goesOn = `Skep goes on with the change. See \`${advisedCommand(['update', 'status'], flags)}\`, or run \`${advisedCommand(['update', 'cancel'], flags)}\``;
  const awaited = () => `the members of ${group}. ${goesOn}`;
  const duringOutage = throughOutage(context, cluster, flags);
  let shown: string | undefined;
  const isOver = async () => {
    const view = await api.getCluster({ params: { cluster } }).catch(duringOutage);
    if (view === undefined) return undefined;
    if (view.state === 'deleting') throw clusterStopped(cluster);
    const node = view.nodes.find((each) => each.slot === slot);
    if (node && isRefused(node)) throw refusalError(node, ' Correct the cause, and run this command again.');
    const members = view.members?.[group];
    if (members?.isStalled || members?.failure?.member === slot)
      requireMembersWell(members, before.members![group]);
    if (members?.change === undefined) return true;
    // Only the operation says why it waits.
    const operations = await api.listOperations({ params: { cluster } }).catch(() => []);
    const change = operations.find((each) => each.slot === slot)?.message ?? members.change;
    if (change !== shown) output.note(printable(change));
    shown = change;
    return undefined;
  };
  await until(
    { clock: host.clock, signal: interrupts.signal, timeoutMs, everyMs: 200, awaited },
    isOver,
  ).finally(() => {
    if (interrupts.signal.aborted) output.note(`${goesOn}.`);
  });
}
