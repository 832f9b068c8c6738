/**
 * Says whether programs may go down now. Updates, restarts, removals, empty disks, restores and the warnings of the commands
 * all ask `obstacleTo`. A platform that drains machines counts the ready ones itself, so it gets the same limit as a number.
 */

import { batchSize, isUpdating, type NewUpdate, prefixOf, rulesOf, stateDuring } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type { ClusterState, Refused } from '../state/decision.ts';
import { refuse } from '../state/decision.ts';
import type { CurrentGroup } from '../state/groups.ts';
import { groupOf } from '../state/groups.ts';
import { isLeaving, isStop } from '../state/intent.ts';
import type { FaultRow, SlotRow } from '../state/rows.ts';
import { inPhase, isAddedBy, recordsOf } from '../state/update-records.ts';
import { missingSlots } from './differences.ts';
import type { JudgedNode } from './health.ts';
import { isOverdue, isWell, mayRun } from './health.ts';
import { absentMembers, isChanging } from './membership.ts';

/** The nodes of one group of programs, by what their stop would cost. */
export interface Availability {
  readonly group: string;
  readonly size: number;
  /** Its `maxUnavailable`, as a number. */
  readonly limit: number;
  /** The nodes that may do their job. All others can go at any time. */
  readonly working: ReadonlySet<string>;
  /** By slot, the reasons why nodes use up the limit. */
  readonly down: ReadonlyMap<string, string>;
  /** Nodes that run, but fail their checks. They keep only a ready node from going, or no update could repair a check. */
  readonly unready: ReadonlyMap<string, string>;
}

export interface Counting {
  /** Replaces the group's own value. */
  readonly maxUnavailable?: NewUpdate['maxUnavailable'] | undefined;
  /** Counts only the members. `leave` makes the quorum smaller, so the nodes that have left do not matter for the next one. */
  readonly isForLeave?: boolean;
  /** The slots that run on machines which the store does not list. */
  readonly unlisted?: readonly string[];
}

/** `nodes` are those of one group, and at least one. */
export function availabilityOf(
  state: ClusterState,
  nodes: readonly JudgedNode[],
  { maxUnavailable, isForLeave, unlisted = [] }: Counting = {},
): Availability {
  const group = groupOf(state, nodes[0]!.slot);
  const members = state.memberships.get(group.name)?.members;
  const counts = (slot: string) => !unlisted.includes(slot) && (!isForLeave || members?.includes(slot));
  const present = nodes.filter(({ slot }) => counts(slot.slot));
  const absent = absentSlots(state, group.name).filter(counts);
  const down = new Map(absent.map((slot) => [slot, `${slot} is missing.`]));
  const unready = new Map(unlisted.map((slot) => [slot, `${slot} does not report.`]));
  // A quorum needs a surplus member until it has left. If all nodes go, the group only pauses.
  const goesOn = nodes.some(({ intent }) => intent.kind !== 'remove');
  for (const node of present) {
    const { slot, intent } = node;
    const isNeeded = intent.kind !== 'remove' || (goesOn && members?.includes(slot.slot));
    const lack = isNeeded ? lackOf(state, node) : undefined;
    if (lack !== undefined)
      (lack === 'down' ? down : unready).set(slot.slot, `${slot.slot} ${describeLack(state, node)}.`);
  }
  const working = present.filter((node) => mayRun(node) || isWell(node)).map(({ slot }) => slot.slot);
  const size = present.length + absent.length + unlisted.length;
  const limit = limitOf(state, group, size, maxUnavailable);
  return { group: group.name, size, limit, working: new Set([...working, ...unlisted]), down, unready };
}

/** Undefined for a node on which its group can rely. */
function lackOf(state: ClusterState, node: JudgedNode): 'down' | 'unready' | undefined {
  const { slot, intent, record, machine, report, silentMs } = node;
  const isRestored = intent.kind === 'replace' && intent.disk === 'restored';
  if (intent.stoppedBy || isRestored || state.memberships.get(slot.group)?.step?.member === slot.slot)
    return 'down';
  // A new node may need the old ones to become ready, and an overdue one may need their update.
  if (record.phase === 'starting')
    return isAddedBy(state.update, slot) || isOverdue(state, node) ? 'unready' : 'down';
  if (isCutOff(state, slot)) return 'down';
  if (isWell(node)) return undefined;
  const programState = report?.program?.state;
  if (!mayRun(node) || silentMs !== undefined || programState === 'paused') return 'down';
  // Nobody waits for the first start of a version that the update is about to replace.
  const isExpected = machine.hasServed || record.phase !== 'pending';
  return programState === 'starting' && isExpected ? 'down' : 'unready';
}

/**
 * Whether a fault cuts the node off. Its check needs some time to notice that. This is always false in a run, because a
 * real update would not know of such a fault.
 */
function isCutOff({ about, faults }: ClusterState, { slot }: SlotRow): boolean {
  const cuts = ({ state, fault }: FaultRow) =>
    state === 'active' && stateDuring(fault) === 'cut off' && fault.nodes.includes(slot);
  return rulesOf(about).protectsNodes && faults.values().some(cuts);
}

function describeLack(state: ClusterState, node: JudgedNode): string {
  if (!isWell(node)) return node.status;
  if (node.intent.stoppedBy) return 'is stopping';
  if (isCutOff(state, node.slot)) return 'is cut off';
  return node.record.phase === 'starting' ? node.status : 'is changing';
}

/** The nodes that a group has had, and should still have. */
function absentSlots(state: ClusterState, group: string): string[] {
  const row = state.memberships.get(group);
  const hasExisted = (slot: string) => state.slots.has(slot) || state.removedSlots.has(slot);
  const missing = missingSlots(state).filter((slot) => prefixOf(slot) === group && hasExisted(slot));
  return [...new Set([...missing, ...(row ? absentMembers(state, row) : [])])];
}

/** `maxUnavailable` as a number. A share also counts the nodes that the running update has removed, so it stays the same. */
export function limitOf(
  { update }: ClusterState,
  group: CurrentGroup,
  size: number,
  maxUnavailable: Counting['maxUnavailable'],
): number {
  const removed = isUpdating(update) ? inPhase(recordsOf(update), 'removed') : [];
  const { length } = removed.filter((record) => record.group === group.name);
  return batchSize(group, size + length, maxUnavailable);
}

export interface Obstacle {
  /** The `maxUnavailable` that would allow it. */
  readonly needed: number;
  describe(): string;
}

/** Undefined if these nodes may go down now. */
export function obstacleTo(
  { group, size, limit, working, down, unready }: Availability,
  going: readonly string[],
): Obstacle | undefined {
  const losses = going.filter((slot) => working.has(slot));
  const takesReady = losses.some((slot) => !down.has(slot) && !unready.has(slot));
  const lacking = takesReady ? [down, unready] : [down];
  const further = going.filter((slot) => lacking.every((each) => !each.has(slot)));
  const needed = lacking.reduce((sum, each) => sum + each.size, further.length);
  if (losses.length === 0 || needed <= limit) return undefined;
  const describe = () => {
    const [, cause = ''] = lacking.flatMap((each) => [...each]).find(([slot]) => !going.includes(slot)) ?? [];
    const outage = `With ${shortList(going)}, ${needed} of ${Math.max(size, needed)} nodes of ${group} are down.`;
    return `${outage} That is more than its maxUnavailable, so it may lose its quorum. ${cause}`.trim();
  };
  return { needed, describe };
}

/** One obstacle for each group of programs that cannot spare these slots. A request for a whole group means its outage. */
export function obstaclesTo(
  state: ClusterState,
  nodes: readonly JudgedNode[],
  slots: readonly string[],
  counting?: Counting,
): Obstacle[] {
  const programs = nodes.filter(({ slot }) => slot.role === 'program');
  return [...Map.groupBy(programs, ({ slot }) => slot.group)].flatMap(([group, own]) => {
    const going = [...new Set(slots)].filter((slot) => prefixOf(slot) === group);
    const availability = availabilityOf(state, own, counting);
    const isWhole = going.length >= availability.size;
    return isWhole ? [] : (obstacleTo(availability, going) ?? []);
  });
}

/** Refuses an operator's request that would take too many nodes down. A run may break its own cluster. */
export function outageRefusal(...request: Parameters<typeof obstaclesTo>): Refused | undefined {
  const [obstacle] = rulesOf(request[0].about).protectsNodes ? obstaclesTo(...request) : [];
  if (obstacle === undefined) return undefined;
  const advice = `Try again when the others are ready. To go on anyway, add --max-unavailable ${obstacle.needed}, which is the parameter maxUnavailable in REST.`;
  return refuse('max-unavailable', `${obstacle.describe()} ${advice}`);
}

/** By group: how many nodes a platform must leave running when it moves machines. Groups that need none are left out. */
export function minAvailableOf(state: ClusterState): Map<string, number> {
  const minimums = new Map<string, number>();
  const staying = state.slots.values().filter((slot) => !isLeaving(slot));
  for (const [name, slots] of Map.groupBy(staying, ({ group }) => group)) {
    const size = slots.length + absentSlots(state, name).length;
    const needed = size - batchSize(groupOf(state, slots[0]!), size);
    // Without this bound, a group that has too many stopped nodes could not even move those.
    const running = slots.filter(({ desired }) => !isStop(desired)).length;
    if (needed <= 0 || running === 0) continue;
    // The scheduler and a drain could otherwise each take a node in the same moment.
    const isBusy = isUpdating(state.update) || slots.some((slot) => isChanging(state, slot));
    minimums.set(name, isBusy ? running : Math.min(needed, running));
  }
  return minimums;
}
