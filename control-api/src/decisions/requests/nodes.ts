/** Decides an operator's request to add or to remove one node. */

import {
  clusterKindOf,
  graphJoinRefusal,
  isPeerOrProgram,
  isUpdating,
  joinRefusal,
  type NewNode,
  Numbering,
  prefixOf,
  roleOfGroup,
  runsProgram,
} from '@skep/contract';
import { decideAddSlot, decideRemoveNode, ringReportsIn } from '../healing/ring-change.ts';
import type { Counting } from '../nodes/availability.ts';
import { outageRefusal } from '../nodes/availability.ts';
import { mustLeave, requestDeparture, resume, skipCommands, withDeparture } from '../nodes/departures.ts';
import { missingSlots } from '../nodes/differences.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { judgeNodes } from '../nodes/health.ts';
import { isConfirmed } from '../nodes/later-records.ts';
import { hasOpenStep, wouldJoin } from '../nodes/membership.ts';
import { openJoinRefusal } from '../nodes/public-addresses.ts';
import type { StepInput } from '../scheduler/situation.ts';
import type { ClusterState, Decision } from '../state/decision.ts';
import { refuse } from '../state/decision.ts';
import type { SlotPlace, SlotRow } from '../state/rows.ts';
import { inPhase, recordsOf } from '../state/update-records.ts';

/** Brings back a slot that is missing. Otherwise adds one that the spec does not count, with a name that no slot has had. */
export function decideAddNode(
  state: ClusterState,
  node: NewNode,
  addresses: SlotPlace,
  now: number,
): Decision<SlotRow> {
  const { about } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so nodes cannot be added`);
  }
  const { group } = node;
  const role = roleOfGroup(about.spec, group);
  if (!isPeerOrProgram(role) && !clusterKindOf(about.spec).electsLeader) {
    return refuse(
      'ring-size',
      `${about.name} has no ring. To add such nodes, create a cluster with \`bootstrap\`.`,
    );
  }
  const refusal = joinRefusal(about.spec, group) ?? graphJoinRefusal(about.spec, group);
  if (refusal) return refuse('bad-request', refusal);
  const unknown = node.bootstrap?.find((slot) => state.slots.get(slot)?.role !== 'bootstrap');
  if (unknown !== undefined) {
    return refuse('node-not-found', `${unknown} is not a bootstrap slot of ${about.name}`);
  }
  const companion = node.startsWith === undefined ? undefined : state.slots.get(node.startsWith);
  if (node.startsWith !== undefined && !(isPeerOrProgram(companion?.role) && isPeerOrProgram(role)))
    return refuse(
      'node-not-found',
      `Only peers and programs can start with another node of ${about.name}. Check startsWith.`,
    );
  const slot = nameToAdd(state, node);
  const isMissing = missingSlots(state).includes(slot) && prefixOf(slot) === group;
  // A member that has left may be above the count, and its group may still need it.
  const hasLeft = node.force && state.removedSlots.has(slot) && prefixOf(slot) === group;
  if (node.slot !== undefined && !isMissing && !hasLeft)
    return refuse(
      'bad-request',
      `${slot} is not a missing node of ${group}. To add a new node, run \`skep nodes add --group ${group}\`.`,
    );
  if (state.slots.has(slot))
    return refuse('held', `${slot} is still being removed. Try again when it has left.`);
  const fields = {
    slot,
    group,
    addresses,
    batch: companion?.batch ?? about.lastBatch + 1,
    ...(!isMissing && !hasLeft && { isAddedByHand: true as const }),
    ...(node.bootstrap && { bootstrap: node.bootstrap }),
  };
  const added = decideAddSlot(state, fields, now, node);
  if ('refusal' in added) return added;
  const obstacle = openJoinRefusal(state, added.answer);
  if (obstacle) return refuse('bad-request', obstacle);
  return node.force ? added : { ...added, changes: [...resume(state, group, now), ...added.changes!] };
}

/** The name of the next node that an operator adds. It avoids the names that a running update will add. */
export function nameToAdd(state: ClusterState, { slot, group }: NewNode): string {
  const { about, update } = state;
  const wanted = slot ?? missingSlots(state).find((each) => prefixOf(each) === group);
  if (wanted !== undefined) return wanted;
  const numbering = new Numbering(about.lastNumbers);
  for (const planned of isUpdating(update) ? inPhase(recordsOf(update), 'to-add') : [])
    numbering.add(planned.slot, planned.group);
  return numbering.next(roleOfGroup(about.spec, group), group).slot;
}

/** Refuses to set the earlier disk of a new member aside, while the store may not know that the node is a member. */
export function unconfirmedRefusal(
  state: ClusterState,
  judge: (state: ClusterState) => JudgedNode[],
  name: string,
) {
  const group = prefixOf(name);
  if (!wouldJoin(state, name) || !state.disks.has(name)) return undefined;
  const own = judge(state).filter(({ slot }) => slot.group === group);
  if (isConfirmed(state, own)) return undefined;
  return refuse(
    'disk-conflict',
    `Skep must first read the members from the disks of ${group}. Try again when one of its nodes reports.`,
  );
}

export interface Removal extends Pick<Counting, 'maxUnavailable'> {
  readonly name: string;
  /** Skips the limit and the commands of `members`. */
  readonly isForced: boolean;
}

/** An operator's request to remove a node. A member first leaves its group. */
export function decideRemoveOnRequest(
  state: ClusterState,
  { name, isForced, maxUnavailable }: Removal,
  { reports, drainMs }: Pick<StepInput, 'reports' | 'drainMs'>,
  now: number,
): Decision<SlotRow> {
  const removal = decideRemoveNode(state, name, ringReportsIn(reports), drainMs, now);
  if ('refusal' in removal) return removal;
  const slot = state.slots.get(name)!;
  const isForLeave = mustLeave(state, slot);
  if (isForced && isForLeave)
    return { ...removal, changes: [...removal.changes!, ...skipCommands(state, slot, false, now)] };
  // The scheduler asks again before `leave`, so that request can wait for the end of other work.
  const waits = isForLeave && (hasOpenStep(state, slot.group) || isUpdating(state.update));
  const isChecked = runsProgram(name) && !isForced && !waits;
  const outage =
    isChecked &&
    outageRefusal(state, judgeNodes(state, reports, now), [name], { maxUnavailable, isForLeave });
  if (outage) return outage;
  if (!isForLeave) return removal;
  const leave = { kind: 'remove', maxUnavailable } as const;
  return { answer: withDeparture(slot, leave), changes: requestDeparture(state, slot, leave, now) };
}
