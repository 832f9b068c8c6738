/** The work of `skep nodes stop` and `skep nodes start`. */
import { describeParts, hasProcesses } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import type { ClusterFlags } from '../daemon/connect.ts';
import { findCluster } from '../daemon/find-cluster.ts';
import { awaitStart, awaitStop } from './await-node.ts';
import { advisedCommand } from './update.ts';

export interface StopFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout?: number;
}

export async function stopNode(context: Context, slot: string, flags: StopFlags): Promise<void> {
  const { api, cluster } = await findCluster(context, flags);
  const wasStopped = cluster.nodes.find((node) => node.slot === slot)?.stop === 'complete';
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
  const before = cluster.nodes.find((node) => node.slot === slot);
  const wasRunning = !before?.stop && before?.program !== undefined && hasProcesses(before.program);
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
