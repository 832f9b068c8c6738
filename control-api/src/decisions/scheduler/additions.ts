/** The steps that add and adopt nodes. */

import { MAX_STARTING, roleOf, runsProgram } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { decideAddSlot } from '../healing/ring-change.ts';
import { isConfirmed } from '../nodes/later-records.ts';
import { describeReading, wouldJoin } from '../nodes/membership.ts';
import type { ClusterState, Decided, Decision } from '../state/decision.ts';
import { put } from '../state/decision.ts';
import { isLeaving } from '../state/intent.ts';
import type { SlotPlace } from '../state/rows.ts';
import { enter, inPhase, openRecordOf, watched } from '../state/update-records.ts';
import { resumeEarlierStep } from './members.ts';
import type { Addition, InUpdate, Next, Situation, Step } from './situation.ts';
import { MACHINES_START, progressed } from './situation.ts';
import { additionsTo, addsFirst, hasOpenCheck, hasTurnToGrow, pendingIn } from './turns.ts';

/** New nodes can take the quorum from the old ones. Those must not then count as broken from the start, or they would all get the new version. */
export function addFirst(group: InUpdate, memberWork: string | undefined): Step {
  if (!addsFirst(group)) return undefined;
  const mustWait = pendingIn(group).some(hasOpenCheck);
  return mustWait ? `The nodes of ${group.name} must pass their checks.` : addNext(group, memberWork);
}

export function growNext(group: InUpdate, memberWork: string | undefined): Step {
  return additionsTo(group).length > 0 && hasTurnToGrow(group) ? addNext(group, memberWork) : undefined;
}

/** Asks for the next slot of a group. */
export function addNext(group: InUpdate, memberWork?: string): Step {
  const { state, update, name, nodes, records, now } = group;
  const toAdd = additionsTo(group);
  // The members come first, because the others need their quorum to join.
  const record = toAdd.find(({ slot }) => !wouldJoin(state, slot)) ?? toAdd[0];
  if (record === undefined) return undefined;
  const { slot } = record;
  const present = nodes.find((node) => node.slot.slot === slot);
  const isFounder = update.batch === state.memberships.get(name)?.founders;
  if (present?.intent.leave || (wouldJoin(state, slot) && !isFounder)) {
    if (memberWork !== undefined) return resumeEarlierStep(group) ?? memberWork;
    if (nodes.some((node) => node.record.phase === 'starting')) return MACHINES_START;
    if (!isConfirmed(state, nodes)) return describeReading(name);
  }
  // The node could not leave, or the membership has brought it back.
  if (present !== undefined) return progressed(group, [enter(record, watched(present.machine, now))]);
  // The programs of a group start together, so a limit would keep all of them waiting.
  if (!runsProgram(slot) && inPhase(records, 'starting').length >= MAX_STARTING) return MACHINES_START;
  // Until it is gone, a slot keeps its name, and its machine counts against the quota.
  const removed = state.slots.values().find(isLeaving);
  if (removed !== undefined) return `${removed.slot} is leaving.`;
  const learner = state.ring.members.find(({ voter }) => !voter);
  if (roleOf(slot) === 'bootstrap' && learner !== undefined) return `${learner.slot} is joining the ring.`;
  return { answer: { slot, group: name }, changes: [put.update(update)] };
}

/** Adds the slot that a step has asked for, unless nothing needs it any more. */
export function decideAddition(
  state: ClusterState,
  { slot, group, asMember }: Addition,
  addresses: SlotPlace,
  now: number,
): Decision<unknown> {
  const { about, update } = state;
  if (state.slots.has(slot) || about.state === 'deleting') return { answer: undefined };
  if (asMember !== undefined) {
    const { recovery, members } = state.memberships.get(group) ?? {};
    const fields = defined({ slot, group, addresses, batch: about.lastBatch + 1, departure: asMember.leave });
    return recovery || members?.includes(slot) ? decideAddSlot(state, fields, now) : { answer: undefined };
  }
  const record = openRecordOf(state, slot);
  if (update?.state !== 'running' || record.phase !== 'to-add') return { answer: undefined };
  const added = decideAddSlot(state, { slot, group, addresses, batch: update.batch! }, now);
  if ('refusal' in added) return added;
  return progressed({ update, now }, [enter(record, watched(added.answer, now))], added);
}

/** This is the last step. Otherwise the rollback of a failed update would remove a node that the operator has added. */
export function adoptNext({ state, records, now }: Situation): Decided<Next> | undefined {
  const record = records.find(({ toAdopt }) => toAdopt);
  if (record === undefined) return undefined;
  const slot = state.slots.get(record.slot);
  const changes = slot ? [put.slot(defined({ ...slot, isAddedByHand: undefined }))] : [];
  return progressed({ update: state.update!, now }, [{ ...record, toAdopt: undefined }], { changes });
}
