/** Follows the commands of `members` for one node, so that a command reports only what has happened. */
import { type ClusterView, type MembersView, prefixOf } from '@skep/contract';
import { isRefused, refusalError } from '../../api/refusals.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import type { NodeWait } from './await-node.ts';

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
  { host: { clock }, interrupts: { signal }, output }: Context,
  { api, cluster, slot, timeoutMs = CHANGE_MS }: NodeWait,
  before: ClusterView,
): Promise<void> {
  const group = prefixOf(slot);
  if (before.members?.[group] === undefined) return;
  const awaited = () => `the members of ${group}. Skep goes on with the change. See \`skep status\``;
  let shown: string | undefined;
  await until({ clock, signal, timeoutMs, everyMs: 200, awaited }, async () => {
    const view = await api
      .getCluster({ params: { cluster } })
      .catch((error) => (isTransient(error) ? undefined : Promise.reject(error)));
    if (view === undefined) return undefined;
    const node = view.nodes.find((each) => each.slot === slot);
    if (node && isRefused(node)) throw refusalError(node, ' Correct the cause, and run this command again.');
    const members = view.members?.[group];
    if (members?.isStalled || members?.failure?.member === slot)
      requireMembersWell(members, before.members![group]);
    if (members?.change === undefined) return true;
    if (members.change !== shown) output.note(printable(members.change));
    shown = members.change;
    return undefined;
  });
}
