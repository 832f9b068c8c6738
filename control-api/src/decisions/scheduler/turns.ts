/**
 * The order between the groups of an update.
 *
 * 1. New groups start, removed programs return, and old machines that are not healthy get their update.
 * 2. When all healthy programs have downloaded their new version, the other machines follow group by group: the bootstrap nodes,
 *    the index nodes, the groups of peers, and the groups of programs. All of them wait while the cluster heals.
 * 3. The groups grow.
 * 4. Surplus nodes leave when all other work has succeeded.
 */

import { clusterKindOf, runsProgram, stopsTogether } from '@skep/contract';
import { isHeld } from '../healing/lease.ts';
import { staysEmpty } from '../nodes/differences.ts';
import { nextDownload } from '../nodes/downloads.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { describeNode, isFailing, isUp, isWell, isWellSince } from '../nodes/health.ts';
import { describeWork, wouldJoin } from '../nodes/membership.ts';
import { formatActor } from '../state/actor.ts';
import { groupOf, policyOf } from '../state/groups.ts';
import { isLeaving } from '../state/intent.ts';
import { inPhase, isAddedBy } from '../state/update-records.ts';
import type { GroupSituation, InUpdate, Situation } from './situation.ts';
import { groupSituation, MACHINES_START, stays } from './situation.ts';

/** The nodes that the update must still restart or replace, in their order. */
export function pendingIn({ staying }: GroupSituation): JudgedNode[] {
  const pending = staying.filter(
    ({ intent }) => intent.kind === 'restart' || (intent.kind === 'replace' && intent.disk !== 'restored'),
  );
  // As in a StatefulSet. The first node is often the primary, which must not be newer than its replicas.
  return pending[0]?.slot.role === 'program' ? pending.toReversed() : pending;
}

/** Whether a program has neither passed nor failed its check since the update began. */
export const hasOpenCheck = (node: JudgedNode): boolean =>
  node.record.notReady === true && !isFailing(node) && node.silentMs === undefined;

/** Whether the pending nodes of a group go together. A rollback is never refused, so this spares a group that would lose all its data. */
export function goesTogether(group: InUpdate): boolean {
  const pending = pendingIn(group);
  const current = pending[0] && groupOf(group.state, pending[0].slot);
  if (!current || !stopsTogether(current, group.update.request?.maxUnavailable)) return false;
  const isReplaced = (node: JudgedNode) => pending.includes(node) && node.intent.kind === 'replace';
  const running = group.nodes.filter(({ machine }) => isUp(machine));
  return current.policy.diskGiB > 0 || running.length === 0 || !running.every(isReplaced);
}

export const additionsTo = ({ records, name }: GroupSituation) =>
  inPhase(records, 'to-add').filter(({ group }) => group === name);

/** Whether the group gets its new nodes before all other work, because it may need those for its quorum. */
export function addsFirst(group: InUpdate): boolean {
  const toAdd = group.update.firstGroups.includes(group.name) ? additionsTo(group) : [];
  // A node that returns has the new version, so it must not meet the old one.
  if (toAdd.length === 0 || goesTogether(group)) return false;
  // `join` needs a ready member.
  return !toAdd.every(({ slot }) => wouldJoin(group.state, slot)) || !pendingIn(group).some(isFailing);
}

const awaitsFirstGroups = (group: InUpdate): boolean =>
  group.update.firstGroups.some((name) =>
    addsFirst({ ...groupSituation(group, name), update: group.update }),
  );

/** Skep's own groups keep their order. A group of programs that must wait lets the next one pass. */
export function hasTurnToUpdate(group: InUpdate): boolean {
  // The groups of peers alternate in the slots. Their order must not change with each node that the update takes.
  const byGroup = Map.groupBy(group.all, ({ slot }) => slot.group).values();
  const first = byGroup.find((nodes) => nodes.some(({ record }) => record.phase === 'pending'))![0]!.slot;
  return (first.role === 'program' || first.group === group.name) && !awaitsFirstGroups(group);
}

/** A group grows once the new version has proven itself. A program waits only for its own group and for Skep's nodes. */
export function hasTurnToGrow(group: InUpdate): boolean {
  const holdsUp = ({ slot, record }: JudgedNode) => {
    const isStarting = record.phase === 'starting' && !isAddedBy(group.update, slot);
    if (record.phase !== 'pending' && !isStarting) return false;
    return slot.group === group.name || slot.role !== 'program' || (isStarting && !record.wasDown);
  };
  return !group.all.some(holdsUp) && !awaitsFirstGroups(group);
}

/**
 * Says what must still happen before the removals. That includes a new machine that is unhealthy again, and an open launch,
 * which may still return a machine of an old revision.
 */
export function unfinishedWork({ state, all, records }: Situation): string | undefined {
  const update = state.update!;
  const ofMembers = [...state.memberships.keys()].flatMap((group) => describeWork(state, group) ?? []);
  const isOpen = records.some(({ phase }) => ['pending', 'starting', 'to-add'].includes(phase));
  if (isOpen || ofMembers.length > 0) return ofMembers[0] ?? MACHINES_START;
  const awaited = all.find((node) => {
    const { slot, intent, record, machine } = node;
    if (!stays(state, node)) return false;
    if (record.phase === 'done' || isAddedBy(update, slot)) return !isWell(node);
    const isLaunching = machine.name === undefined && machine.state !== 'dead' && !intent.isVacant;
    return isLaunching && update.takesOutdated;
  });
  return awaited && describeNode(awaited);
}

/** The healthy programs that must download their new version before the first one stops, each with its result so far. */
export function downloadsOf({ state, all }: Situation) {
  return all
    .filter((node) => node.record.phase === 'pending' && !node.intent.stoppedBy && !isFailing(node))
    .filter((node) => stays(state, node) && nextDownload(state, node.slot))
    .map(({ slot: { slot }, report }) => {
      const { download } = report?.program ?? {};
      return { slot, result: download?.update === state.update!.id ? download : undefined };
    });
}

/** Explains why the healthy machines of a group must wait. They do not wait for one of Skep's slots that is empty on purpose. */
export function troubleOf(group: InUpdate): string | undefined {
  const { state, update, all, name, nodes, timing, now } = group;
  const isUnproven = (node: JudgedNode) => {
    const { minReadyMs = timing.minReadyMs } = policyOf(state, node.slot);
    return !isFailing(node) && !isWellSince(node, update.startedAtMs + minReadyMs);
  };
  const unproven = nodes.find((node) => node.record.wasStarting && isUnproven(node));
  if (unproven !== undefined) return `${unproven.name} must serve for a while.`;
  const removed = state.slots.values().find((slot) => isLeaving(slot) && slot.group === name);
  if (removed !== undefined) return `${removed.slot} is leaving.`;
  const troubled = all.find((node) => {
    if (isWellSince(node, update.startedAtMs) || node.record.phase === 'starting') return false;
    const counts = runsProgram(node.name)
      ? node.slot.group === name
      : !staysEmpty(state, node.slot, node.machine);
    return counts && stays(state, node);
  });
  if (troubled !== undefined && isWell(troubled)) return `The nodes of ${name} must pass their checks.`;
  if (troubled !== undefined && runsProgram(troubled.name)) {
    const next = pendingIn(group)[0]!.slot.slot;
    return `The group must heal first: ${describeNode(troubled)} To go on anyway, redeploy ${next} with --force.`;
  }
  if (troubled !== undefined) return `The cluster must heal first: ${describeNode(troubled)}`;
  const hasLeader =
    isHeld(state.lease, now) && all.some((node) => node.name === formatActor(state.lease.holder));
  return hasLeader || !clusterKindOf(state.about.spec).electsLeader ? undefined : 'The ring has no leader.';
}
