/** The changes with which requests and updates make a member leave its group. scheduler/member-steps.ts performs them. */

import { defined } from '@skep/contract/unknown-values';
import type { Change, ClusterState } from '../state/decision.ts';
import { put } from '../state/decision.ts';
import { intentOf, isLeaving, isStop } from '../state/intent.ts';
import type { Departure, MembershipRow } from '../state/membership-row.ts';
import type { SlotRow } from '../state/rows.ts';
import { commandsOf, isBeingRemoved, revised, slotsIn, sortedNames, without } from './membership.ts';

/** Whether a slot must pass `leave`. The last node of a group cannot, so its removal only pauses the group. */
export function mustLeave(state: ClusterState, slot: SlotRow): boolean {
  const row = state.memberships.get(slot.group);
  if (row === undefined || isLeaving(slot) || commandsOf(state, slot.group) === undefined) return false;
  if (row.step?.member === slot.slot) return true;
  const isMember = ({ slot: name }: SlotRow) => row.members?.includes(name) ?? true;
  const isOther = (other: SlotRow) => other.slot !== slot.slot && !isBeingRemoved(state, other);
  return isMember(slot) && slotsIn(state, slot.group).filter(isOther).some(isMember);
}

/** The row in which a stalled step has its time again. The disks record no more than before, so it keeps its version. */
export function resumed(row: MembershipRow, now: number): MembershipRow {
  if (row.step?.stalledAtMs === undefined) return row;
  const { last: _last, stalledAtMs: _stalledAtMs, ...step } = row.step;
  return defined({ ...row, step: { ...step, begunAtMs: now, sinceMs: now, tries: 0 }, failure: undefined });
}

export function resume({ memberships }: ClusterState, group: string, now: number): Change[] {
  const row = memberships.get(group);
  return row?.step?.stalledAtMs === undefined ? [] : [put.membership(resumed(row, now))];
}

export const withDeparture = (slot: SlotRow, leave: Departure | undefined): SlotRow =>
  defined({ ...slot, departure: leave && defined(leave) });

export function requestDeparture(
  state: ClusterState,
  slot: SlotRow,
  leave: Departure,
  now: number,
): Change[] {
  const isEmpty = intentOf(state, slot).leave?.isEmpty;
  return [put.slot(withDeparture(slot, { ...leave, isEmpty })), ...resume(state, slot.group, now)];
}

/** A member that has got an empty disk must leave and join before its program starts. A stopped one may get its data by hand. */
export function rejoinEmpty(state: ClusterState, name: string): Change[] {
  const slot = state.slots.get(name);
  if (slot === undefined || !mustLeave(state, slot)) return [];
  if (intentOf(state, slot).leave || isStop(slot.desired)) return [];
  return [put.slot(withDeparture(slot, { kind: 'renew', isEmpty: true, oldDisks: [] }))];
}

/** For a forced request, which runs no command. It ends the slot's open step. With `staysMember`, the slot is a member afterwards. */
export function skipCommands(
  state: ClusterState,
  { slot, group }: SlotRow,
  staysMember: boolean,
  now: number,
): Change[] {
  const row = state.memberships.get(group);
  if (row?.members === undefined) return [];
  const others = without(row.members, slot);
  const isOwnStep = row.step?.member === slot;
  const changed = {
    members: staysMember ? sortedNames([...others, slot]) : others,
    // A founder that has not started yet would get another list than the rest.
    founders: undefined,
    ...(isOwnStep && { step: undefined, failure: undefined }),
  };
  return [put.membership(revised(row, changed, now))];
}
