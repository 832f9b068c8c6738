/** Reads the membership of groups, for the commands of their nodes, for updates and for views. */

import {
  formatMachineId,
  MEMBERS_WITHIN_MS,
  MemberCommand,
  type MembersView,
  numberOf,
  prefixOf,
  type RunProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { ClusterState } from '../state/decision.ts';
import { currentGroups } from '../state/groups.ts';
import { intentOf, isLeaving, wantsMachine } from '../state/intent.ts';
import type { MemberStep, MembershipRow } from '../state/membership-row.ts';
import type { AboutRow, SlotRow } from '../state/rows.ts';
import { recordOf } from '../state/update-records.ts';

/** Undefined for a group without `members`. */
export const commandsOf = ({ about }: { about: Pick<AboutRow, 'spec'> }, group: string) =>
  currentGroups(about).get(group)?.policy.members;

export const withinMsOf = (state: ClusterState, group: string): number =>
  commandsOf(state, group)?.withinMs ?? MEMBERS_WITHIN_MS;

/** In the order of their numbers, without those that are being removed. */
export function slotsIn({ slots }: ClusterState, group: string): SlotRow[] {
  return [...slots.values()]
    .filter((slot) => slot.group === group && !isLeaving(slot))
    .sort((one, other) => numberOf(one.slot) - numberOf(other.slot));
}

export const sortedNames = (names: Iterable<string>): string[] =>
  [...new Set(names)].sort((one, other) => numberOf(one) - numberOf(other));

export const without = (names: readonly string[] = [], name: string): string[] =>
  names.filter((each) => each !== name);

/** The row with these changes, as a later version. */
export function revised(row: MembershipRow, changes: Partial<MembershipRow>, now: number): MembershipRow {
  return defined({ ...row, ...changes, version: Math.max(now, row.version + 1) });
}

/** Whether a group has nodes, and the store knows its members. */
export function hasRunningMembers(state: ClusterState, group: string): boolean {
  const { members, recovery } = state.memberships.get(group) ?? {};
  return members !== undefined && !recovery && slotsIn(state, group).length > 0;
}

/** Whether a slot of this name would have to pass `join`. */
export function wouldJoin(state: ClusterState, slot: string): boolean {
  const group = prefixOf(slot);
  return hasRunningMembers(state, group) && !state.memberships.get(group)!.members!.includes(slot);
}

/** Whether the slot is on its way out, beyond the plan of an update. */
export function isBeingRemoved(state: ClusterState, slot: SlotRow): boolean {
  return isLeaving(slot) || intentOf(state, slot).leave?.kind === 'remove';
}

/** The members that are not about to leave for good. Undefined if only the disks know the members. */
export function stayingMembers(state: ClusterState, group: string): string[] | undefined {
  const { members, recovery } = state.memberships.get(group) ?? {};
  const leaves = (slot: SlotRow | undefined) => slot && intentOf(state, slot).leave?.kind === 'remove';
  return recovery ? undefined : members?.filter((name) => !leaves(state.slots.get(name)));
}

/** Whether a slot's program must not start. A machine that has had a command keeps it, so this holds only new ones back. */
export function isHeldBack(state: ClusterState, slot: SlotRow): boolean {
  const { recovery, members } = state.memberships.get(slot.group) ?? {};
  const isEmpty = intentOf(state, slot).leave?.isEmpty === true;
  return recovery !== undefined || members?.includes(slot.slot) === false || isEmpty;
}

/** Whether a slot is on its way into its group or out of it. */
export function isChanging(state: ClusterState, slot: SlotRow): boolean {
  const { step } = state.memberships.get(slot.group) ?? {};
  return step?.member === slot.slot || intentOf(state, slot).leave !== undefined;
}

/** Whether a change of the group's members is under way. A stalled one waits for a request. */
export function hasOpenStep({ memberships }: ClusterState, group: string): boolean {
  const { step } = memberships.get(group) ?? {};
  return step !== undefined && step.stalledAtMs === undefined;
}

/** Whether a slot changes, or cannot join before the change of another one has ended. An update neither restarts nor judges it. */
export function isInTransit(state: ClusterState, slot: SlotRow): boolean {
  const { members, step } = state.memberships.get(slot.group) ?? {};
  return isChanging(state, slot) || (step !== undefined && members?.includes(slot.slot) === false);
}

/** The members whose slots are gone while the rest of their group goes on, as after `count: 0` and a lower count. */
export function absentMembers(state: ClusterState, { group, members = [], step }: MembershipRow): string[] {
  const isSurplus = (slot: string) =>
    state.update !== undefined && recordOf(state.update, slot).phase === 'to-remove';
  if (slotsIn(state, group).every(({ slot }) => isSurplus(slot))) return [];
  const present = slotsIn(state, group).map(({ slot }) => slot);
  return members.filter((name) => name !== step?.member && !present.includes(name));
}

const phaseWords: Record<MemberStep['phase'], (member: string) => string> = {
  join: (member) => `Running \`join\` for ${member}.`,
  start: (member) => `${member} has joined, and must become ready.`,
  leave: (member) => `Running \`leave\` for ${member}.`,
  stop: (member) => `${member} has left, and is stopping.`,
  forget: (member) => `Running \`forget\` for ${member}.`,
  settle: (member) => `The other members must be ready without ${member}.`,
};

export const describeReading = (group: string): string => `Skep is reading the disks of ${group}.`;

/** Says what Skep is doing or must still do with a group's members. Undefined if nothing. */
export function describeWork(state: ClusterState, group: string): string | undefined {
  const row = state.memberships.get(group);
  if (row === undefined) return undefined;
  const { recovery, step, members, failure } = row;
  const slots = slotsIn(state, group);
  if (recovery && slots.length > 0) return describeReading(group);
  if (step?.stalledAtMs !== undefined) return failure!.message;
  if (step) return [phaseWords[step.phase](step.member), step.last?.problem ?? []].flat().join(' ');
  const [absent] = absentMembers(state, row);
  if (absent !== undefined) return `${absent} is a member, so it must start again.`;
  const departing = slots.find((slot) => intentOf(state, slot).leave);
  if (departing !== undefined) return `${departing.slot} is about to leave.`;
  const candidate = slots.find((slot) => wantsMachine(slot) && members?.includes(slot.slot) === false);
  return candidate && `${candidate.slot} is about to join.`;
}

export function membersViews(state: ClusterState): Record<string, MembersView> | undefined {
  const views = [...state.memberships.values()]
    .filter(({ group }) => commandsOf(state, group))
    .map(({ group, members = [], step, failure }): [string, MembersView] => [
      group,
      defined({
        names: [...members],
        change: describeWork(state, group),
        isStalled: step?.stalledAtMs === undefined ? undefined : (true as const),
        failure: failure && { member: failure.member, message: failure.message, atMs: failure.atMs },
      }),
    ]);
  return views.length > 0 ? Object.fromEntries(views) : undefined;
}

/** The fields of a node's command that come from the membership of its group. */
export function membershipOrders(
  state: ClusterState,
  slot: SlotRow,
): Pick<RunProgram, 'membership' | 'isLeaving' | 'memberRun'> {
  const row = state.memberships.get(slot.group);
  if (row === undefined) return {};
  const { version, founders, members, step } = row;
  const isFounder = founders !== undefined && (members !== undefined || founders === slot.batch);
  const runsLeave = step?.member === slot.slot && step.phase === 'leave';
  return defined({
    membership: defined({
      version,
      isFounding: isFounder ? (true as const) : undefined,
      members: members && [...members],
      step: step && { member: step.member, phase: step.phase },
    }),
    isLeaving: runsLeave ? (true as const) : undefined,
    memberRun: step?.run?.machine === formatMachineId(slot) ? runOf(state, row, step) : undefined,
  });
}

/** One try gets half of the time, so that a command which hangs on one member can still succeed on another. */
export const tryLimitMs = (state: ClusterState, group: string): number => withinMsOf(state, group) / 2;

function runOf(
  state: ClusterState,
  { group, members }: MembershipRow,
  { member, phase, run }: MemberStep,
): RunProgram['memberRun'] {
  const name = MemberCommand.parse(phase);
  const command = commandsOf(state, group)?.[name];
  const others = without(members, member);
  const after = name === 'join' ? sortedNames([...others, member]) : others;
  if (command === undefined) return undefined;
  return { id: run!.id, name, command, member, members: after, limitMs: tryLimitMs(state, group) };
}
