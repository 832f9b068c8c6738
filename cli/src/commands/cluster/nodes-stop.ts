/** The work of `skep nodes stop` and `skep nodes start`. */

import {
  type ClusterView,
  describeParts,
  hasProcesses,
  type NodeView,
  prefixOf,
  resolveGroups,
  runsProgram,
} from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { notFoundError, usageError } from '../../basics/failure.ts';
import { advisedCommand } from '../../operations/cluster/advised-command.ts';
import { awaitStarts, awaitStops } from '../../operations/cluster/await-node.ts';
import { warnOfOutage } from '../../operations/cluster/warnings.ts';
import type { ClusterFlags } from '../../operations/daemon/connect.ts';
import { findCluster } from '../../operations/daemon/find-cluster.ts';
import { nodeNamed, parseSelectors, selectNodes } from './selection.ts';

export interface StopFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Throws `CliError`, with the way to bring back a node that the spec declares. */
export function nodeOf(cluster: ClusterView, slot: string, flags: ClusterFlags): NodeView {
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

/** The shortest names for these nodes: the name of each group that they fill, and the others' own. */
export function namesOf({ nodes }: ClusterView, slots: readonly string[]): string[] {
  return [...Map.groupBy(nodes, ({ group }) => group)].flatMap(([group, members]) => {
    const named = members.map(({ slot }) => slot).filter((slot) => slots.includes(slot));
    return named.length > 1 && named.length === members.length ? group : named;
  });
}

/** Refuses the whole selection if one of its nodes has no program, so that nothing is half done. */
async function selectPrograms(context: Context, texts: readonly string[], flags: StopFlags) {
  const choices = await parseSelectors(texts);
  const { api, cluster } = await findCluster(context, flags);
  const target = { api, cluster: cluster.name, timeoutMs: flags.timeout };
  const { swarm, slots } = await selectNodes(context, target, choices);
  const nodes = slots.map((slot) => nodeOf({ ...cluster, nodes: swarm.nodes }, slot, flags));
  const other = slots.find((slot) => !runsProgram(slot));
  if (other !== undefined)
    throw usageError(`${other} runs no program of yours. Skep's own nodes can only be removed.`);
  // A script that names one node gets that node, and any other selector gives a list.
  const showResult = (after: readonly NodeView[]) =>
    context.output.result(String(texts) === slots[0] ? after[0] : after);
  return { api, cluster, target, nodes, slots, showResult };
}

export async function stopNodes(context: Context, texts: readonly string[], flags: StopFlags): Promise<void> {
  const { api, cluster, target, nodes, slots, showResult } = await selectPrograms(context, texts, flags);
  const running = nodes.filter(({ stop }) => !stop).map(({ slot }) => slot);
  await warnOfOutage(context, target, running);
  for (const { slot, stop } of nodes)
    if (stop !== 'complete') await api.stopNode({ params: { cluster: cluster.name, slot } });
  showResult(await awaitStops(context, target, slots));
  const lines = nodes.map(
    ({ slot, stop }) => `${slot} ${stop === 'complete' ? 'was already' : 'is'} stopped.`,
  );
  const start = advisedCommand(['nodes', 'start', ...namesOf(cluster, slots)], flags);
  const stays = slots.length === 1 ? ' It stays' : '\nThey stay';
  context.output.line(`${lines.join('\n')}${stays} so until you run \`${start}\`.`);
}

export async function startNodes(
  context: Context,
  texts: readonly string[],
  flags: StopFlags,
): Promise<void> {
  const { output } = context;
  const { api, cluster, target, nodes, slots, showResult } = await selectPrograms(context, texts, flags);
  // The members of a quorum become ready only together, so all of them start before the first wait.
  for (const slot of slots) await api.startNode({ params: { cluster: cluster.name, slot } });
  const started = await awaitStarts(context, target, nodes);
  showResult(started);
  for (const [at, { slot, outdated }] of started.entries()) {
    const { stop, program } = nodes[at]!;
    const wasRunning = !stop && program !== undefined && hasProcesses(program);
    output.line(wasRunning ? `${slot} was already running.` : `${slot} has started, and is ready.`);
    if (outdated && !wasRunning)
      output.note(
        `${slot} has kept its old version (changed: ${describeParts(outdated)}). See \`${advisedCommand(['status'], flags)}\`.`,
      );
  }
}
