/**
 * Finds the members of a group that starts on earlier disks: after `skep down`, a destroy, a lost store, a restore or `count: 0`.
 * Each machine reports the record on its disk while its program waits, and the latest record wins. If that names other members,
 * they get machines too, because one of them may have a later record still.
 */

import { isUpdating, type MembershipRecord, prefixOf } from '@skep/contract';
import { withDeparture } from '../nodes/departures.ts';
import { staysEmpty } from '../nodes/differences.ts';
import { foundedBy } from '../nodes/founding.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { recordedStep } from '../nodes/later-records.ts';
import { absentMembers, commandsOf, revised } from '../nodes/membership.ts';
import { type Change, put, remove } from '../state/decision.ts';
import { isCounted } from '../state/groups.ts';
import type { Departure } from '../state/membership-row.ts';
import { isAddingTo, recordOf } from '../state/update-records.ts';
import type { Step, WithMembers } from './situation.ts';
import { unlistedIn } from './situation.ts';

/** Data that nobody can read counts as founded. */
const unreadable: MembershipRecord = { version: 0 };

/** Undefined until the node has read its disk. */
function recordOn(
  { state, input }: WithMembers,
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

export function recover(situation: WithMembers): Step {
  const { state, row, nodes, input, now } = situation;
  const { group } = row;
  // This node has returned only to leave, but a later spec counts it again, so it stays. Otherwise the update would wait
  // until the node has left, while this function waits until the update has added it.
  const wanted = nodes.find(({ slot, intent }) => intent.leave?.isSurplus && isCounted(state, slot.slot));
  if (wanted !== undefined)
    return { answer: 'again', changes: [put.slot(withDeparture(wanted.slot, undefined))] };
  if (nodes.length === 0 || (isUpdating(state.update) && isAddingTo(state.update!, group))) return undefined;
  const found = new Map(nodes.map((node) => [node.slot.slot, recordOn(situation, node)]));
  if (found.values().some((record) => record === undefined)) return undefined;
  if (input.slotsWithDisks === undefined) return { answer: 'list-disks' };
  const records = [...found.values()].filter((record) => typeof record === 'object');
  const unread = input.slotsWithDisks.filter((slot) => prefixOf(slot) === group && !state.slots.has(slot));
  const done = (...changes: Change[]): Step => ({ answer: 'again', changes });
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
  const step = latest?.step && recordedStep(latest.step, now);
  const changed = {
    recovery: undefined,
    founders: isFounding ? founding.founders : undefined,
    members,
    step,
    failure: undefined,
  };
  const departures = nodes.flatMap(({ slot, intent }): Change[] => {
    const isEmpty = !isFounding && members.includes(slot.slot) && found.get(slot.slot) === 'empty';
    if (!isEmpty && (step?.phase !== 'leave' || step.member !== slot.slot)) return [];
    const kind = intent.leave?.kind ?? 'renew';
    return [put.slot(withDeparture(slot, isEmpty ? { kind, isEmpty, oldDisks: [] } : { kind }))];
  });
  return done(
    put.membership(revised({ ...row, version: latest?.version ?? 0 }, changed, now)),
    ...departures,
  );
}

/** Brings back a member whose slot is gone, unless the running update will do that. */
export function returnAbsent(situation: WithMembers): Step {
  const { slots, update } = situation.state;
  const unlisted = unlistedIn(situation);
  // The nodes of an update start together, so none of them could start while another one is still unlisted.
  const isComing = (slot: string) =>
    update?.state === 'running' && recordOf(update, slot).phase === 'to-add' && unlisted.length === 0;
  const slot = absentMembers(situation.state, situation.row).find(
    (name) => !slots.has(name) && !unlisted.includes(name) && !isComing(name),
  );
  return slot === undefined ? undefined : returnOf(situation, slot);
}

function returnOf({ state, row: { group, founders }, input }: WithMembers, slot: string): Step {
  if (input.slotsWithDisks === undefined) return { answer: 'list-disks' };
  const isWanted = isCounted(state, slot);
  const isEmpty = founders === undefined && !input.slotsWithDisks.includes(slot);
  const ofEmpty: Departure = { kind: isWanted ? 'renew' : 'remove', isEmpty: true, oldDisks: [] };
  const withData: Departure | undefined = isWanted ? undefined : { kind: 'remove', isSurplus: true };
  return { answer: { slot, group, asMember: { leave: isEmpty ? ofEmpty : withData } } };
}
