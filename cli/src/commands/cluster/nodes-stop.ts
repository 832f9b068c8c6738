/** The work of `skep nodes stop` and `skep nodes start`. */

import {
  batchSize,
  type ClusterView,
  describeParts,
  hasProcesses,
  type NodeView,
  prefixOf,
  resolveGroups,
} from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { notFoundError } from '../../basics/failure.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { awaitStart, awaitStop } from '../../operations/cluster/await-node.ts';
import type { ClusterFlags } from '../../operations/daemon/connect.ts';
import { findCluster } from '../../operations/daemon/find-cluster.ts';
import { refuseGroup } from './program-node.ts';
import { nodeNamed } from './selection.ts';

export interface StopFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Throws `CliError`, with the way to bring back a node that the spec declares. */
export function nodeOf(cluster: ClusterView, slot: string, flags: ClusterFlags): NodeView {
  refuseGroup(cluster, slot);
  if (cluster.missing?.includes(slot))
    throw notFoundError(
      `${slot} was removed. Bring it back with \`${advisedCommand(['nodes', 'add', slot], flags)}\`.`,
    );
  if (
    resolveGroups(cluster.spec).get(prefixOf(slot))?.count === 0 &&
    !cluster.nodes.some((node) => node.slot === slot)
  )
    throw notFoundError(`${prefixOf(slot)} has \`count: 0\`. Raise it, and apply the spec.`);
  return nodeNamed(cluster, slot);
}

/** Skep does not refuse, because an operator may need to stop all nodes, as for a restore. */
function warnOfQuorum({ output }: Context, { spec, nodes, missing = [] }: ClusterView, node: NodeView): void {
  const group = resolveGroups(spec).get(node.group);
  const members = nodes.filter((each) => each.group === node.group);
  const absent = missing.filter((slot) => prefixOf(slot) === node.group).length;
  const down =
    absent + members.filter((each) => each === node || each.stop || each.health !== 'healthy').length;
  const size = absent + members.length;
  if (group?.role === 'program' && down > batchSize(group, size))
    output.note(
      `skep: With ${node.slot}, ${down} of ${size} nodes of ${node.group} are down. That is more than its maxUnavailable, so it may lose its quorum.`,
    );
}

export async function stopNode(context: Context, slot: string, flags: StopFlags): Promise<void> {
  const { api, cluster } = await findCluster(context, flags);
  const before = nodeOf(cluster, slot, flags);
  const wasStopped = before.stop === 'complete';
  if (!before.stop) warnOfQuorum(context, cluster, before);
  if (!wasStopped) await api.stopNode({ params: { cluster: cluster.name, slot } });
  const node = await awaitStop(context, { api, cluster: cluster.name, slot, timeoutMs: flags.timeout });
  context.output.result(node);
  context.output.line(
    `${slot} ${wasStopped ? 'was already' : 'is'} stopped. It stays so until you run \`${advisedCommand(['nodes', 'start', slot], flags)}\`.`,
  );
}

export async function startNode(context: Context, slot: string, flags: StopFlags): Promise<void> {
  const { output } = context;
  const { api, cluster } = await findCluster(context, flags);
  const before = nodeOf(cluster, slot, flags);
  const wasRunning = !before.stop && before.program !== undefined && hasProcesses(before.program);
  await api.startNode({ params: { cluster: cluster.name, slot } });
  const node = await awaitStart(
    context,
    { api, cluster: cluster.name, slot, timeoutMs: flags.timeout },
    before,
  );
  output.result(node);
  output.line(wasRunning ? `${slot} was already running.` : `${slot} has started, and is ready.`);
  if (node.outdated && !wasRunning)
    output.note(
      `${slot} has kept its old version (changed: ${describeParts(node.outdated)}). See \`${advisedCommand(['status'], flags)}\`.`,
    );
}
