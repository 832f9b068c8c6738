/** Lists and cancels the open work on single nodes. It goes on without the command that has asked for it, as an update does. */

import { type Operation, prefixOf } from '@skep/contract';
import { withDeparture } from '../nodes/departures.ts';
import { slotsOf } from '../nodes/differences.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { describeWork } from '../nodes/membership.ts';
import { obstacleToLeave } from '../scheduler/safety.ts';
import type { ClusterState, Decided } from '../state/decision.ts';
import { MAX_CHANGES, put } from '../state/decision.ts';
import { isLeaving } from '../state/intent.ts';
import type { SlotRow } from '../state/rows.ts';

export function openOperations(state: ClusterState, nodes: readonly JudgedNode[]): Operation[] {
  const inSteps = [...state.memberships.values()].flatMap(({ step }) => step?.member ?? []);
  const leavingSlots = slotsOf([...state.slots.values()].filter(isLeaving));
  const ended = new Set([...inSteps, ...leavingSlots]).difference(
    new Set(nodes.map(({ slot }) => slot.slot)),
  );
  const ofEnded = [...ended].map(
    (slot): Operation => ({
      slot,
      kind: 'remove',
      message: inSteps.includes(slot) ? describeWork(state, prefixOf(slot))! : `${slot} is stopping.`,
      canCancel: false,
    }),
  );
  return [...nodes.flatMap((node) => operationOn(state, nodes, node) ?? []), ...ofEnded];
}

function operationOn(
  state: ClusterState,
  nodes: readonly JudgedNode[],
  node: JudgedNode,
): Operation | undefined {
  const { slot, group } = node.slot;
  const { intent } = node;
  if (intent.kind === 'replace' && intent.disk === 'restored')
    return { slot, kind: 'restore', message: `${slot} is getting its other disk.`, canCancel: false };
  const { members, step } = state.memberships.get(group) ?? {};
  const isInStep = step?.member === slot;
  if (!intent.leave && !isInStep && (intent.isVacant || members?.includes(slot) !== false)) return undefined;
  const kinds = { remove: 'remove', renew: 'empty-disk' } as const;
  const own = nodes.filter((other) => other.slot.group === group);
  const obstacle = intent.leave && !isInStep ? obstacleToLeave(state, own, node) : undefined;
  return {
    slot,
    kind: intent.leave ? kinds[intent.leave.kind] : 'join',
    message: obstacle?.describe() ?? describeWork(state, group)!,
    canCancel: cancelled(state, node) !== undefined,
  };
}

/** The row with which a slot's operation ends as early as is safe. Undefined if it must go on. */
function cancelled(
  state: ClusterState,
  { slot, intent: { leave }, record }: JudgedNode,
): SlotRow | undefined {
  const { members = [], step } = state.memberships.get(slot.group) ?? {};
  const own = step?.member === slot.slot ? step : undefined;
  const isMember = members.includes(slot.slot);
  if (leave === undefined) {
    // A node with its data stays, and an update completes or undoes its own additions.
    const isJoining = own ? own.phase === 'join' || own.phase === 'start' : !isMember;
    return isJoining && record.phase !== 'starting' ? withDeparture(slot, { kind: 'remove' }) : undefined;
  }
  const isOwnWish = !leave.isEmpty && !leave.isSurplus && own?.undoes === undefined;
  return isMember && isOwnWish && own?.stalledAtMs === undefined ? withDeparture(slot, undefined) : undefined;
}

/** Answers with the operations that it has cancelled. A group has at most one open step, so few of them have begun. */
export function decideCancelOperations(
  state: ClusterState,
  nodes: readonly JudgedNode[],
): Decided<Operation[]> {
  const answer = openOperations(state, nodes)
    .filter(({ canCancel }) => canCancel)
    .slice(0, MAX_CHANGES);
  const chosen = nodes.filter(({ slot }) => slotsOf(answer).includes(slot.slot));
  return { answer, changes: chosen.map((node) => put.slot(cancelled(state, node)!)) };
}
