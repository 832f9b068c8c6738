/** The steps that remove surplus nodes, and that notice if the rest of their group cannot do without them. */

import { runsProgram } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { decideRemoveNode, ringReportsIn } from '../healing/ring-change.ts';
import { mustLeave, requestDeparture } from '../nodes/departures.ts';
import { slotsOf, staysEmpty } from '../nodes/differences.ts';
import type { JudgedNode } from '../nodes/health.ts';
import { describeNode, hasNothingToLose, isFailing, isWell, isWellSince, leads } from '../nodes/health.ts';
import { commandsOf, describeWork, hasOpenStep, isInTransit } from '../nodes/membership.ts';
import { isLate } from '../nodes/timing.ts';
import { isCounted, policyOf } from '../state/groups.ts';
import { intentOf, isLeaving } from '../state/intent.ts';
import type { UpdateRow } from '../state/rows.ts';
import { enter, inPhase, withRecords } from '../state/update-records.ts';
import { addNext } from './additions.ts';
import { batchLimitOf, obstaclesIn, obstacleToLeave } from './safety.ts';
import type { GroupSituation, InUpdate, Situation, Step } from './situation.ts';
import { firstStep, groupSituation, progressed } from './situation.ts';
import { unfinishedWork } from './turns.ts';
import { save, stopped } from './update-row.ts';

/** Whether the node must pass `leave`. If all nodes of a group go, it only pauses, and keeps its members. */
export function leavesGroup({ state, nodes }: GroupSituation, { slot }: JudgedNode): boolean {
  const remains = (other: JudgedNode) =>
    other.intent.kind !== 'remove' && (!isInTransit(state, other.slot) || isCounted(state, other.slot.slot));
  return mustLeave(state, slot) && nodes.some(remains);
}

/** Removes a surplus node that the cluster cannot miss. */
export function removeUseless(group: InUpdate): Step {
  const useless = group.surplus.filter((node) => hasNothingToLose(node) && !leavesGroup(group, node));
  return firstStep(useless, (node) => removeNode(group, node));
}

/** A surplus member that has failed uses up `maxUnavailable`. So it leaves before the others get their update. */
export function removeFailedMember(group: InUpdate, memberWork: string | undefined): Step {
  const failed = group.surplus.find((node) => isFailing(node) && leavesGroup(group, node));
  return failed && (memberWork ?? removeNode(group, failed));
}

/** Removes the surplus nodes in batches of `maxUnavailable`. Those that are not ready go first, then the newest, and a leader last. */
export function removeNext(group: InUpdate, memberWork: string | undefined): Step {
  const { update, name, surplus } = group;
  const isShrinking = update.shrinkingGroup === name;
  if (!isShrinking && (surplus.length === 0 || update.shrinkingGroup !== undefined)) return undefined;
  if (memberWork !== undefined || unfinishedWork(group) !== undefined) return undefined;
  const batch = removalBatch(group);
  if (surplus.length === 0 || batch.length >= (leavesGroup(group, surplus[0]!) ? 1 : batchLimitOf(group)))
    return troubleAfterRemoval(group) ?? `The other nodes of ${name} must serve for a while.`;
  const rankOf = (node: JudgedNode) => Number(isWell(node)) + Number(leads(node));
  const inOrder = surplus.toReversed().sort((one, other) => rankOf(one) - rankOf(other));
  const shrinking = { ...group, update: { ...update, shrinkingGroup: name } };
  return troubleOfSurvivors(group) ?? firstStep(inOrder, (node) => removeNode(shrinking, node, batch));
}

/** With `batch`, the node becomes part of the latest removals. Those count as down until the group has stayed ready. */
function removeNode(group: InUpdate, node: JudgedNode, batch?: readonly string[]): Step {
  const { state, nodes, input, now } = group;
  const { slot } = node.slot;
  const leaves = leavesGroup(group, node);
  const obstacle = leaves ? obstacleToLeave(state, nodes, node) : batch && obstaclesIn(group)(node, batch);
  if (obstacle) return obstacle.describe();
  const removal = leaves
    ? { changes: requestDeparture(state, node.slot, { kind: 'remove' }, now) }
    : decideRemoveNode(state, slot, ringReportsIn(input.reports), input.drainMs, now);
  if ('refusal' in removal) return removal.refusal.detail;
  const facts = { ...node.record, ...(batch && { inRemovalBatch: true as const }) };
  return progressed(group, [enter(facts, { slot, phase: 'removed', group: group.name })], removal);
}

const removalBatch = ({ records }: Situation) =>
  slotsOf(records.filter(({ inRemovalBatch }) => inRemovalBatch));

/** Ends a batch of removals once its nodes are gone. Programs must also show that they stay ready without those. */
export function withFinishedRemovals(situation: Situation, before: UpdateRow): UpdateRow {
  const { state, records, input, now } = situation;
  const [slot] = removalBatch(situation);
  if (slot === undefined) return before;
  const { survivedSinceMs = now, ...update } = before;
  const group = { ...groupSituation(situation, update.shrinkingGroup!), update };
  if (troubleAfterRemoval(group) !== undefined) return update;
  const hasSurvived = (node: JudgedNode) => {
    // A check may need some seconds to notice a lost quorum, so a short `minReady` does not shorten this.
    const watchMs = Math.max(input.minReadyMs, policyOf(state, node.slot).minReadyMs ?? 0);
    return now - survivedSinceMs >= watchMs && isWellSince(node, survivedSinceMs + watchMs / 2);
  };
  if (runsProgram(slot) && !survivorsOf(group).every(hasSurvived)) return { ...update, survivedSinceMs };
  const finished = records.map((record) => ({ ...record, inRemovalBatch: undefined }));
  return { ...withRecords(update, finished), shrinkingGroup: undefined, changedAtMs: now };
}

function troubleAfterRemoval(group: InUpdate): string | undefined {
  const { state, name } = group;
  const slots = removalBatch(group).flatMap((slot) => state.slots.get(slot) ?? []);
  const going = slots.find((slot) => isLeaving(slot) || intentOf(state, slot).leave);
  if (going !== undefined) return `${going.slot} is leaving.`;
  return hasOpenStep(state, name) ? describeWork(state, name) : troubleOfSurvivors(group);
}

function troubleOfSurvivors(group: InUpdate): string | undefined {
  const troubled = survivorsOf(group).find((node) => !isWellSince(node, group.update.startedAtMs));
  if (troubled && isWell(troubled)) return `The nodes of ${group.name} must pass their checks.`;
  return troubled && `The nodes that stay must be ready, but ${describeNode(troubled)}`;
}

/** An empty slot counts only if the spec counts it. */
function survivorsOf({ state, staying }: GroupSituation): JudgedNode[] {
  return staying.filter(({ slot, machine }) => !slot.isAddedByHand || !staysEmpty(state, slot, machine));
}

/**
 * If a removal has made the rest of its group unready, the removed nodes return with their disks, and the update fails. A member
 * that has passed `leave` cannot return like that, so its update only fails.
 */
export function undoRemovals(group: InUpdate): Step {
  const { state, update, name, records, timing, now } = group;
  if (update.shrinkingGroup !== name) return undefined;
  if (update.undoing !== undefined) return bringBack(group);
  const removed = inPhase(records, 'removed').filter(
    ({ slot, inRemovalBatch }) => inRemovalBatch && runsProgram(slot) && !state.slots.has(slot),
  );
  const survivors = survivorsOf(group);
  const harmed = survivors.find(({ health, silentMs }) => health === 'unhealthy' && silentMs === undefined);
  // A fault or a dead machine would explain that too, and the update waits for its end.
  const isExplained =
    !isLate(-Infinity, { ...timing, deadlineMs: timing.minReadyMs }) ||
    survivors.some(({ health, report }) => health === 'down' || report?.program?.state === 'stopped');
  if (removed.length === 0 || harmed === undefined || isExplained || hasOpenStep(state, name))
    return undefined;
  const names = shortList(slotsOf(removed));
  const problem = `Without ${names}, ${describeNode(harmed)}`;
  if (commandsOf(state, name)) {
    const message = `${problem} \`leave\` has exited with 0, but may not have removed it. To bring it back with its disk, run \`skep nodes add ${names} --force\`.`;
    return save(state, stopped(update, { cause: 'program', message, machine: harmed.name }, now));
  }
  const undoing = `${problem} So Skep has brought ${names} back. If ${name} has a quorum, give it \`members\`: see docs/how-to/change-members.md.`;
  return progressed(
    { update: { ...update, state: 'running', undoing, batch: state.about.lastBatch + 1 }, now },
    removed.map(({ slot }) => ({ slot, phase: 'to-add', group: name, inRemovalBatch: true })),
  );
}

function bringBack(group: InUpdate): Step {
  const { state, update, timing, now } = group;
  const step = addNext(group);
  if (typeof step === 'object') return step;
  const running = group.nodes.filter(({ intent }) => intent.stoppedBy !== 'operator');
  const returned = removalBatch(group);
  const deadlineMs = timing.deadlineMs + (running[0] ? policyOf(state, running[0].slot).readyWithinMs : 0);
  const isBack = step === undefined && running.every(isWell);
  if (!isBack && !isLate(update.changedAtMs, { ...timing, deadlineMs }))
    return `The group needs ${shortList(returned)}, so Skep brings it back.`;
  const surplus = withRecords(
    update,
    returned.map((slot) => ({ slot, phase: 'to-remove' })),
  );
  const machine = running.find(({ slot }) => !returned.includes(slot.slot))?.name;
  const failure = { cause: 'program', message: update.undoing!, machine } as const;
  return save(state, stopped({ ...surplus, shrinkingGroup: undefined }, failure, now));
}
