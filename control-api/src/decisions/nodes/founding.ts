/**
 * Decides who founds a group. Two foundings would make two clusters that both take writes. So a group is founded only if it has no
 * disk with data, and only the nodes that Skep has added together are its founders.
 */
import { MAX_MEMBERS, type NewNode, prefixOf } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import {
  type Change,
  type ClusterState,
  currentMachine,
  put,
  type Refused,
  refuse,
  remove,
} from '../state/decision.ts';
import { currentGroups } from '../state/groups.ts';
import type { MembershipRow } from '../state/membership-row.ts';
import type { AboutRow, SlotRow } from '../state/rows.ts';
import { resumed } from './departures.ts';
import { getsDisk, withNewDisk } from './disks.ts';
import { commandsOf, revised, slotsIn, sortedNames } from './membership.ts';

type Cluster = Pick<AboutRow, 'spec' | 'owner' | 'run'>;

/** The row of a group that these slots found. */
export function foundedBy(about: Cluster, slots: readonly SlotRow[], now: number): MembershipRow {
  const { group, batch } = slots[0]!;
  const members = commandsOf({ about }, group) && sortedNames(slots.map(({ slot }) => slot));
  return defined({ group, version: now, founders: batch, members });
}

/** The rows for a new cluster. `usedGroups` have disks from an earlier one, which only their machines can read. */
export function firstMemberships(
  about: Cluster,
  slots: readonly SlotRow[],
  usedGroups: ReadonlySet<string>,
  now: number,
): Change[] {
  const programs = Map.groupBy(
    slots.filter(({ role }) => role === 'program'),
    ({ group }) => group,
  );
  return [...programs].map(([group, own]) =>
    put.membership(
      usedGroups.has(group)
        ? { group, version: 0, recovery: { mayFound: true } }
        : foundedBy(about, own, now),
    ),
  );
}

/** The changes for a slot that enters a running cluster. */
export function decideArrival(
  state: ClusterState,
  slot: SlotRow,
  { force }: Pick<NewNode, 'force'>,
  now: number,
): Change[] | Refused {
  const { about, memberships, slots, disks } = state;
  const { group } = slot;
  if (slot.role !== 'program') return [];
  const row = memberships.get(group);
  if (!slots.values().some((other) => other.group === group)) {
    if (!getsDisk(about, group)) return [put.membership(foundedBy(about, [slot], now))];
    return [put.membership({ group, version: 0, ...row, recovery: { mayFound: true } })];
  }
  if (row?.members === undefined || row.recovery || row.members.includes(slot.slot)) return [];
  if (slotsIn(state, group).length >= MAX_MEMBERS)
    return refuse('bad-request', `A group with \`members\` can have at most ${MAX_MEMBERS} nodes.`);
  // All founders must start with the same list.
  const isUnstarted = slotsIn(state, group).every(
    (other) => currentMachine(state, other).tokenSha256 === undefined,
  );
  const isFounder = row.founders === slot.batch && (isUnstarted || state.update?.batch === slot.batch);
  if (isFounder || force) {
    const founders = isFounder ? row.founders : undefined;
    return [
      put.membership(revised(row, { members: sortedNames([...row.members, slot.slot]), founders }, now)),
    ];
  }
  return disks.get(slot.slot)?.usedSince === undefined ? [] : withNewDisk(slot.slot, slot.generation, now);
}

/** Ends the founding if all founders have been ready. `justReady` is a slot whose row does not say so yet. */
export function followFounding(
  state: ClusterState,
  group: string,
  now: number,
  justReady?: string,
): Change[] {
  const row = state.memberships.get(group);
  if (row?.founders === undefined || row.recovery) return [];
  const founders = slotsIn(state, group).filter(
    ({ slot, batch }) => row.members?.includes(slot) ?? batch === row.founders,
  );
  const hasBeenReady = (slot: SlotRow) => slot.slot === justReady || currentMachine(state, slot).hasServed;
  if (founders.length === 0 || !founders.every(hasBeenReady)) return [];
  return [
    row.members ? put.membership(revised(row, { founders: undefined }, now)) : remove('memberships', group),
  ];
}

/** The changes for a new spec. If a running group gets `members`, its nodes are the members. */
export function followSpec(state: ClusterState, next: AboutRow, now: number): Change[] {
  return [...currentGroups(next).values()].flatMap(({ name: group, policy }) => {
    const row = state.memberships.get(group) ?? { group, version: 0 };
    const slots = slotsIn(state, group);
    if (policy.members === undefined)
      return row.members === undefined
        ? []
        : put.membership(revised(row, { members: undefined, step: undefined, failure: undefined }, now));
    if (row.members !== undefined || row.recovery || slots.length === 0) return [];
    const isFounding = slots.every(({ batch }) => batch === row.founders);
    const members = slots.map(({ slot }) => slot);
    return put.membership(revised(row, { members, founders: isFounding ? row.founders : undefined }, now));
  });
}

/**
 * After a restore of all its members, a group has the members that it had at the time of the backup. Otherwise the store's list
 * stays, and must be later than the record of any backup.
 */
export function followRestore(state: ClusterState, restored: readonly string[], now: number): Change[] {
  return [...new Set(restored.map(prefixOf))].flatMap((group) => {
    const row = state.memberships.get(group);
    if (row?.members === undefined) return [];
    const isWhole = row.members.every((name) => restored.includes(name));
    return put.membership(
      isWhole ? { group, version: 0, recovery: { mayFound: false } } : revised(resumed(row, now), {}, now),
    );
  });
}
