/**
 * Finds the members of a group that starts on earlier disks: after `skep down`, a destroy, a lost store, a restore or `count: 0`.
 * Each machine reports the record on its disk while its program waits, and the latest record wins. If that names other members,
 * they get machines too, because one of them may have a later record still.
 */
import { isUpdating, type MembershipRecord, numberOf, prefixOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { decideAddSlot } from '../healing/ring-change.ts';
import { staysEmpty } from '../nodes/differences.ts';
import { foundedBy } from '../nodes/founding.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { absentMembers, commandsOf, revised } from '../nodes/membership.ts';
import { type Change, type ClusterState, type Decision, put, remove } from '../state/decision.ts';
import { currentGroups } from '../state/groups.ts';
import type { Departure, MemberStep } from '../state/membership-row.ts';
import type { SlotPlace } from '../state/rows.ts';
import { isAddingTo, recordOf } from '../state/update-records.ts';
import type { MemberDecision, MemberSituation, Return } from './member-situation.ts';

/** Data that nobody can read counts as founded. */
const unreadable: MembershipRecord = { version: 0 };

/** Undefined until the node has read its disk. */
function recordOn(
  { state, input }: MemberSituation,
  { slot, machine, report }: JudgedNode,
): MembershipRecord | 'empty' | undefined {
  const { membership } = report?.program ?? {};
  if (membership !== undefined) return membership.record ?? 'empty';
  const cannotTell = machine.state === 'failed' || staysEmpty(state, slot, machine);
  if (!cannotTell) return undefined;
  return input.slotsWithDisks?.includes(slot.slot) ? unreadable : 'empty';
}

/** The last record on the disk of a member that has left is that of its own step. */
const hasLeft = (slot: string, { step }: MembershipRecord): boolean =>
  step?.member === slot && step.phase === 'leave';

export function recover(situation: MemberSituation): MemberDecision {
  const { state, row, nodes, input, now } = situation;
  const { group } = row;
  if (nodes.length === 0 || (isUpdating(state.update) && isAddingTo(state.update!, group))) return undefined;
  const found = new Map(nodes.map((node) => [node.slot.slot, recordOn(situation, node)]));
  if (found.values().some((record) => record === undefined)) return undefined;
  if (input.slotsWithDisks === undefined) return { answer: 'list-disks' };
  const records = [...found.values()].filter((record) => typeof record === 'object');
  const unread = input.slotsWithDisks.filter((slot) => prefixOf(slot) === group && !state.slots.has(slot));
  const done = (...changes: Change[]): MemberDecision => ({ answer: 'again', changes });
  const isFounding = row.recovery!.mayFound && records.every((record) => record.isFounding);
  const founding = foundedBy(
    state.about,
    nodes.map(({ slot }) => slot),
    now,
  );
  if (!commandsOf(state, group))
    return done(isFounding && unread.length === 0 ? put.membership(founding) : remove('memberships', group));
  const hasMemberData = found
    .entries()
    .some(([slot, record]) => typeof record === 'object' && !hasLeft(slot, record));
  if (!hasMemberData && unread.length > 0) return returnOf(situation, unread[0]!);
  const empty = nodes.flatMap(({ slot }) => (found.get(slot.slot) === 'empty' ? slot : []));
  if (!hasMemberData && empty.length > 0) {
    const { founders, ...fresh } = foundedBy(state.about, empty, now);
    // After a restore, even empty disks found no new group.
    return done(put.membership(row.recovery!.mayFound ? { ...fresh, founders } : fresh));
  }

  const [latest] = [...records, row]
    .filter(({ members }) => members)
    .sort((one, other) => other.version - one.version);
  // The disks are from before the group had `members`.
  const members = latest?.members ?? [...found.keys()].filter((slot) => found.get(slot) !== 'empty');
  const awaited = members.find((name) => unread.includes(name));
  if (awaited !== undefined) return returnOf(situation, awaited);
  const step = latest?.step && resumed(latest.step, now);
  const changed = {
    recovery: undefined,
    founders: isFounding ? founding.founders : undefined,
    members,
    step,
    failure: undefined,
  };
  const departures = nodes.flatMap(({ slot }): Change[] => {
    const isEmpty = !isFounding && members.includes(slot.slot) && found.get(slot.slot) === 'empty';
    if (!isEmpty && (step?.phase !== 'leave' || step.member !== slot.slot)) return [];
    const kind = slot.departure?.kind ?? 'renew';
    return [put.slot({ ...slot, departure: isEmpty ? { kind, isEmpty, oldDisks: [] } : { kind } })];
  });
  return done(
    put.membership(revised({ ...row, version: latest?.version ?? 0 }, changed, now)),
    ...departures,
  );
}

/** Nobody knows how far an open `join` has come. So its step ends with `leave`, and its node may then join again. */
const resumedPhases = {
  join: 'leave',
  start: 'start',
  leave: 'leave',
  stop: 'forget',
  forget: 'forget',
} as const;

function resumed(
  { member, phase }: NonNullable<MembershipRecord['step']>,
  now: number,
): MemberStep | undefined {
  if (phase === 'settle') return undefined;
  return {
    member,
    phase: resumedPhases[phase],
    begunAtMs: now,
    sinceMs: now,
    wereReady: [],
    tries: 0,
  };
}

/** Brings back a member whose slot is gone, unless the running update will do that. */
export function returnAbsent(situation: MemberSituation): MemberDecision {
  const { slots, update } = situation.state;
  const isComing = (slot: string) => update?.state === 'running' && recordOf(update, slot).phase === 'to-add';
  const slot = absentMembers(situation.state, situation.row).find(
    (name) => !slots.has(name) && !isComing(name),
  );
  return slot === undefined ? undefined : returnOf(situation, slot);
}

function returnOf({ state, row: { group, founders }, input }: MemberSituation, slot: string): MemberDecision {
  if (input.slotsWithDisks === undefined) return { answer: 'list-disks' };
  const isCounted = numberOf(slot) <= (currentGroups(state.about).get(group)?.count ?? 0);
  const isEmpty = founders === undefined && !input.slotsWithDisks.includes(slot);
  const ofEmpty: Departure = { kind: isCounted ? 'renew' : 'remove', isEmpty: true, oldDisks: [] };
  const withData: Departure | undefined = isCounted ? undefined : { kind: 'remove', isSurplus: true };
  return { answer: { slot, group, departure: isEmpty ? ofEmpty : withData } };
}

/** Adds the slot that a step has asked for, unless the group no longer needs it. */
export function decideReturn(
  state: ClusterState,
  { slot, group, departure }: Return,
  addresses: SlotPlace,
  now: number,
): Decision<unknown> {
  const row = state.memberships.get(group);
  const isNeeded = row !== undefined && (row.recovery !== undefined || row.members?.includes(slot));
  if (!isNeeded || state.slots.has(slot) || state.about.state === 'deleting') return { answer: undefined };
  return decideAddSlot(
    state,
    { slot, group, addresses, batch: state.about.lastBatch + 1, ...defined({ departure }) },
    now,
  );
}
