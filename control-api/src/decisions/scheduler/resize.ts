/** The steps of a rolling update that add, adopt and remove nodes. step.ts decides their order. */

import { MAX_STARTING, roleOf, runsProgram } from '@skep/contract';
import { decideAddSlot, decideRemoveNode, type RingReports } from '../healing/ring-change.ts';
import { mustLeave, requestDeparture } from '../nodes/departures.ts';
import { slotsOf, staysEmpty } from '../nodes/differences.ts';
import { describeNode, hasNothingToLose, isWell, isWellSince, type JudgedNode } from '../nodes/health.ts';
import { wouldJoin } from '../nodes/membership.ts';
import { type ClusterState, currentMachine, type Decision, put } from '../state/decision.ts';
import { groupOf, policyOf } from '../state/groups.ts';
import type { NodeFacts, SlotPlace } from '../state/rows.ts';
import { enter, inPhase, recordOf, recordsOf, watched, withRecords } from '../state/update-records.ts';
import { awaitMembers, leads, openStepIn } from './members.ts';
import { riskToTorrents } from './safety.ts';
import { type Addition, firstStep, limitOf, MACHINES_START, type Situation, type Step } from './situation.ts';
import { groupNameOf, isAdded, save } from './update-row.ts';

/** Asks for the next slot of a group. */
export function addNext(situation: Situation, group: string): Step {
  const { state, update, records } = situation;
  const toAdd = inPhase(records, 'to-add').filter((record) => record.group === group);
  // The members come first, because the others need their quorum to join.
  const record = toAdd.find(({ slot }) => !wouldJoin(state, slot)) ?? toAdd[0];
  if (record === undefined) return undefined;
  const { slot } = record;
  const present = state.slots.get(slot);
  const isFounder = update.batch === state.memberships.get(group)?.founders;
  if (present?.departure || (wouldJoin(state, slot) && !isFounder)) {
    const isWatching = inPhase(records, 'starting').some((entry) => groupNameOf(state, entry) === group);
    const obstacle = awaitMembers(situation, group) ?? (isWatching ? MACHINES_START : undefined);
    if (obstacle !== undefined) return obstacle;
  }
  // The node could not leave, or the membership has brought it back.
  if (present !== undefined && !present.leaving)
    return {
      answer: 'again',
      changes: [
        put.update(
          withRecords(update, [enter(record, watched(currentMachine(state, present), situation.now))]),
        ),
      ],
    };
  // The programs of a group start together, so a limit would keep all of them waiting.
  if (!runsProgram(slot) && inPhase(records, 'starting').length >= MAX_STARTING) return MACHINES_START;
  // Until it is gone, a slot keeps its name, and its machine counts against the quota.
  const leaving = state.slots.values().find((row) => row.leaving);
  if (leaving !== undefined) return `${leaving.slot} is leaving.`;
  const learner = state.ring.members.find(({ voter }) => !voter);
  if (roleOf(slot) === 'bootstrap' && learner !== undefined) return `${learner.slot} is joining the ring.`;
  return { ...save(state, update), answer: { slot, group } };
}

/** Grows the groups once the new version has proven itself. A program waits only for its own group and for Skep's nodes. */
export function growNext(situation: Situation): Step {
  const { state, update, records } = situation;
  const updating = inPhase(records, 'starting').filter((entry) => !isAdded(state, update, entry));
  const open = [...inPhase(records, 'pending'), ...updating];
  const openGroups = new Set(open.map((record) => groupNameOf(state, record)));
  const isBusy = updating.some(({ wasDown }) => !wasDown) || !slotsOf(open).every(runsProgram);
  const groups = new Set(inPhase(records, 'to-add').map(({ group }) => group));
  return firstStep(groups, (group) =>
    isBusy || openGroups.has(group) ? MACHINES_START : addNext(situation, group),
  );
}

/** Adds the slot that a step has asked for, unless the update has changed meanwhile. */
export function decideGrow(
  state: ClusterState,
  { slot, group }: Addition,
  addresses: SlotPlace,
  now: number,
): Decision<unknown> {
  const { update } = state;
  const record = inPhase(recordsOf(update), 'to-add').find((each) => each.slot === slot);
  if (update?.state !== 'running' || record === undefined || state.slots.has(slot))
    return { answer: undefined };
  const added = decideAddSlot(state, { slot, group, addresses, batch: update.batch! }, now);
  if ('refusal' in added) return added;
  const next = withRecords(update, [enter(record, watched(added.answer, now))]);
  return { ...added, changes: [...added.changes!, put.update({ ...next, changedAtMs: now })] };
}

/** This is the last step. Otherwise the rollback of a failed update would remove a node that the operator has added. */
export function adoptNext({ state, update, records }: Situation): Step {
  const record = records.find(({ toAdopt }) => toAdopt);
  if (record === undefined) return undefined;
  const changes = [put.update(withRecords(update, [{ ...record, toAdopt: undefined }]))];
  if (state.slots.has(record.slot)) {
    const { isAddedByHand: _, ...slot } = state.slots.get(record.slot)!;
    changes.push(put.slot(slot));
  }
  return { answer: 'again', changes };
}

/** Whether the node must pass `leave`. If all nodes of a group go, it only pauses, and keeps its members. */
function leavesGroup({ state, staying, stopped }: Situation, { slot }: JudgedNode): boolean {
  return mustLeave(state, slot) && [...staying, ...stopped].some((other) => other.slot.group === slot.group);
}

/** Removes a surplus node that the cluster cannot miss. */
export function removeUseless(situation: Situation): Step {
  const useless = situation.surplus.filter((node) => hasNothingToLose(node) && !leavesGroup(situation, node));
  return firstStep(useless, (node) => removeNode(situation, node));
}

/** Removes the surplus nodes in batches of `maxUnavailable`. Those that are not ready go first, then the newest, and a leader last. */
export function removeNext(situation: Situation): Step {
  const { state, update, records, nodes, surplus } = situation;
  const { shrinkingGroup } = update;
  const members = [...nodes.map(({ slot }) => slot), ...inPhase(records, 'removed')];
  const rankOf = (node: JudgedNode) => Number(isWell(node)) + Number(leads(node));
  const inOrder = surplus.toReversed().sort((one, other) => rankOf(one) - rankOf(other));
  const byGroup = Map.groupBy(inOrder, ({ slot }) => slot.group);
  const step = firstStep(byGroup, ([name, candidates]) => {
    const size = members.filter(({ group }) => group === name).length;
    const limit = limitOf(situation, groupOf(state, candidates[0]!.slot), size);
    if (typeof limit === 'string') return limit;
    if (
      (shrinkingGroup ?? name) !== name ||
      removalBatch(situation).length >= (leavesGroup(situation, candidates[0]!) ? 1 : limit)
    )
      return undefined;
    const inGroup = { ...situation, update: { ...update, shrinkingGroup: name } };
    return (
      troubleOfSurvivors(situation, name) ??
      firstStep(candidates, (node) => removeNode(inGroup, node, { inRemovalBatch: true }))
    );
  });
  if (step !== undefined || shrinkingGroup === undefined) return step;
  return troubleAfterRemoval(situation) ?? `The other nodes of ${shrinkingGroup} must serve for a while.`;
}

export const removalBatch = ({ records }: Situation) =>
  slotsOf(records.filter(({ inRemovalBatch }) => inRemovalBatch));

/** Ends a batch of removals once its nodes are gone. Programs must also show that they stay ready without those. */
export function withFinishedRemovals(situation: Situation): Situation {
  const { input, now } = situation;
  const { survivedSinceMs = now, ...update } = situation.update;
  const [slot] = removalBatch(situation);
  if (slot === undefined || troubleAfterRemoval(situation) !== undefined) return { ...situation, update };
  const survivors = runsProgram(slot) ? survivorsOf(situation, update.shrinkingGroup!) : [];
  const hasSurvived = (node: JudgedNode) => {
    // A check may need some seconds to notice a lost quorum, so a short `minReady` does not shorten this.
    const watchMs = Math.max(input.minReadyMs, policyOf(situation.state, node.slot).minReadyMs ?? 0);
    return now - survivedSinceMs >= watchMs && isWellSince(node, survivedSinceMs + watchMs / 2);
  };
  if (!survivors.every(hasSurvived)) return { ...situation, update: { ...update, survivedSinceMs } };
  const records = situation.records.map((record) => ({ ...record, inRemovalBatch: undefined }));
  return {
    ...situation,
    records,
    update: { ...withRecords(update, records), shrinkingGroup: undefined, changedAtMs: now },
  };
}

function troubleAfterRemoval(situation: Situation): string | undefined {
  const { state, update } = situation;
  const leaving = removalBatch(situation).find(
    (slot) => state.slots.get(slot)?.leaving || state.slots.get(slot)?.departure,
  );
  if (leaving !== undefined) return `${leaving} is leaving.`;
  return openStepIn(state, update.shrinkingGroup!) ?? troubleOfSurvivors(situation, update.shrinkingGroup!);
}

function troubleOfSurvivors(situation: Situation, group: string): string | undefined {
  const troubled = survivorsOf(situation, group).find(
    (node) => !isWellSince(node, situation.update.startedAtMs),
  );
  if (troubled && isWell(troubled)) return `The nodes of ${group} must pass their checks.`;
  return troubled && `The nodes that stay must be ready, but ${describeNode(troubled)}`;
}

/** An empty slot counts only if the spec counts it. */
export function survivorsOf({ state, staying }: Situation, group: string): JudgedNode[] {
  const counts = ({ slot, machine }: JudgedNode) => !slot.isAddedByHand || !staysEmpty(state, slot, machine);
  return staying.filter((node) => node.slot.group === group && counts(node));
}

function removeNode(situation: Situation, node: JudgedNode, facts: NodeFacts = {}): Step {
  const { state, update, copies, input, now } = situation;
  const { slot, group } = node.slot;
  const ringReports: RingReports = (member) => {
    const latest = input.reports.of(member);
    return latest?.isOverdue ? undefined : latest?.report.ring;
  };
  const removal: string | Decision<unknown> = leavesGroup(situation, node)
    ? { answer: undefined, changes: requestDeparture(state, node.slot, { kind: 'remove' }, now) }
    : (riskToTorrents(copies, node) ?? decideRemoveNode(state, slot, ringReports, input.drainMs, now));
  if (typeof removal === 'string') return removal;
  if ('refusal' in removal) return removal.refusal.detail;
  const record = enter({ ...recordOf(update, slot), ...facts }, { slot, phase: 'removed', group });
  const { message: _, ...next } = { ...withRecords(update, [record]), changedAtMs: now };
  return { ...removal, answer: 'again', changes: [...removal.changes!, put.update(next)] };
}
