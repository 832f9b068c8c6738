/**
 * Decides whether a crash, stop or pause must wait for a program that is about to start again. A restart can be late on
 * a busy computer, and the fault would then miss its node.
 */
import {
  type ClusterView,
  type Fault,
  interrupts,
  isRunning,
  isUp,
  isUpdating,
  type NodeView,
  needsRunningNode,
  parseMachineId,
  runsProgram,
} from '@skep/contract';
import type { FaultLog } from '../../evidence/fault-log.ts';

export interface Restart {
  readonly slot: string;
  /** The planned time of the start. */
  readonly dueMs: number;
}

/**
 * The restart for which the fault must wait, if any. A fault that can hit another of its nodes waits only for late
 * restarts, because a timeline may let faults overlap on purpose.
 */
export function awaitedRestart(
  fault: Fault,
  nodes: readonly NodeView[],
  log: FaultLog,
  nowMs: number,
): Restart | undefined {
  if (!needsRunningNode(fault)) return undefined;
  const targets = nodes.filter((node) => fault.nodes.includes(node.slot) && isRunning(node));
  const restarts = targets.flatMap((node) => restartOf(node, log) ?? []);
  const hasOtherTarget = targets.some((node) => isUp(node) && restartOf(node, log) === undefined);
  return restarts.find(({ dueMs }) => !hasOtherTarget || dueMs <= nowMs);
}

/**
 * Whether the fault must wait for a node that an update has told to start. Each fault needs the node's machine. A crash, stop or
 * pause also needs the new program, because an agent applies none between the old program and the new one.
 */
export function awaitsUpdatedNode(
  fault: Fault,
  { update, nodes, specVersion }: Pick<ClusterView, 'update' | 'nodes' | 'specVersion'>,
): boolean {
  if (!isUpdating(update)) return false;
  const starting = update!.starting.map((machine) => parseMachineId(machine)!.slot);
  return nodes
    .filter(({ slot }) => fault.nodes.includes(slot) && starting.includes(slot) && runsProgram(slot))
    .some(
      (node) => !isRunning(node) || (needsRunningNode(fault) && node.program?.specVersion !== specVersion),
    );
}

function restartOf({ slot, program }: NodeView, log: FaultLog): Restart | undefined {
  if (program === undefined) return undefined;
  const kills = log.all.filter((each) => each.hits(slot) && interrupts(each.fault) && each.kind !== 'pause');
  const last = kills.at(-1);
  if (last === undefined) return undefined;
  // Until the node has confirmed that fault, its state may be from the time before it. A node applies its
  // faults in the order of their ids, and lists only the latest ones.
  const isConfirmed =
    last.kind === 'update' || program.appliedFaults.some((id) => Number(id) >= Number(last.id));
  if (isConfirmed && program.state !== 'restarting') return undefined;
  return { slot, dueMs: Math.max(...kills.map((each) => each.endOn(slot))) };
}
