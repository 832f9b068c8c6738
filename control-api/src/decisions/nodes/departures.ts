/** The requests with which operators and updates change the members of a group. steps.ts performs them. */
import { defined } from '@skep/contract/unknown-values';
import { type Change, type ClusterState, put } from '../state/decision.ts';
import type { Departure } from '../state/membership-row.ts';
import type { SlotRow } from '../state/rows.ts';
import { commandsOf, revised, slotsIn, sortedNames, without } from './membership.ts';

/** Whether a slot must pass `leave`. The last node of a group cannot, so its removal only pauses the group. */
export function mustLeave(state: ClusterState, { slot, group, leaving }: SlotRow): boolean {
  const row = state.memberships.get(group);
  if (row === undefined || leaving || commandsOf(state, group) === undefined) return false;
  if (row.step?.member === slot) return true;
  const isOther = (other: SlotRow) =>
    other.slot !== slot && other.departure?.kind !== 'remove' && (row.members?.includes(other.slot) ?? true);
  return (row.members?.includes(slot) ?? true) && slotsIn(state, group).some(isOther);
}

/** Gives a stalled step its time again. */
export function resume(state: ClusterState, group: string, now: number): Change[] {
  const row = state.memberships.get(group);
  if (row?.step?.stalledAtMs === undefined) return [];
  const step = defined({
    ...row.step,
    begunAtMs: now,
    sinceMs: now,
    tries: 0,
    last: undefined,
    stalledAtMs: undefined,
  });
  return [put.membership(revised(row, { step, failure: undefined }, now))];
}

export function requestDeparture(
  state: ClusterState,
  slot: SlotRow,
  departure: Departure,
  now: number,
): Change[] {
  const isEmpty = slot.departure?.isEmpty;
  return [
    put.slot({ ...slot, departure: defined({ ...departure, isEmpty }) }),
    ...resume(state, slot.group, now),
  ];
}

/** A member that has got an empty disk must leave and join before its program starts. A stopped one may get its data by hand. */
export function rejoinEmpty(state: ClusterState, name: string, now: number): Change[] {
  const slot = state.slots.get(name);
  if (slot === undefined || slot.departure || slot.desired?.isStopped || !mustLeave(state, slot)) return [];
  const departure = { kind: 'renew', isEmpty: true, oldDisks: [] } as const;
  return [put.slot({ ...slot, departure }), ...resume(state, slot.group, now)];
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
