/**
 * Takes the next step in a cluster: it follows the progress of the update, and then asks the scheduler of each group. A step
 * changes at most one machine, in the same commit as its record. So a control API that restarts simply goes on.
 */

import { formatTime, isUpdating, numberOf, programTimesOf } from '@skep/contract';
import { describeNode, judgeNodes } from '../nodes/health.ts';
import { AWAITS_SPEC, awaitsSpec } from '../nodes/later-records.ts';
import { describeWork, hasOpenStep, isInTransit, withinMsOf } from '../nodes/membership.ts';
import { isLate, timingOf } from '../nodes/timing.ts';
import type { ClusterState, Decided } from '../state/decision.ts';
import { put, storedSpecs, withChanges } from '../state/decision.ts';
import { currentGroups, declaredSpec } from '../state/groups.ts';
import { intentOf, isLeaving } from '../state/intent.ts';
import type { MembershipRow } from '../state/membership-row.ts';
import type { UpdateFailure, UpdateRow } from '../state/rows.ts';
import { openRecordOf, recordsOf } from '../state/update-records.ts';
import { adoptNext } from './additions.ts';
import { scheduleGroup } from './group.ts';
import { tidyMembers } from './members.ts';
import { describeDownload, withProgress } from './progress.ts';
import { withFinishedRemovals } from './removals.ts';
import type { Next, Situation, StepInput } from './situation.ts';
import { firstStep, groupsIn } from './situation.ts';
import { countCopies, lastCopyRefusal } from './torrent-copies.ts';
import { downloadsOf, unfinishedWork } from './turns.ts';
import { ended, openUpdateOf, save, stopped } from './update-row.ts';

/** Whether `decideStep` may have anything to do. */
export function hasSchedulerWork(state: ClusterState, unlisted: readonly string[], now: number): boolean {
  const hasMemberWork = (row: MembershipRow) =>
    describeWork(state, row.group) !== undefined || tidyMembers(state, row, now).length > 0;
  const isBusy =
    isUpdating(state.update) || unlisted.length > 0 || state.memberships.values().some(hasMemberWork);
  return isBusy && state.about.state === 'active';
}

export function decideStep(stored: ClusterState, input: StepInput, now: number): Decided<Next> {
  if (stored.about.state === 'deleting') return { answer: undefined };
  if (awaitsSpec(stored.about)) {
    const update = openUpdateOf(stored);
    return update ? save(stored, { ...update, message: AWAITS_SPEC }) : { answer: undefined };
  }
  const situation = observe(stored, input, now);
  const { update } = situation.state;
  if (update?.failure && !stored.update!.failure) return save(stored, update);
  const step = firstStep(groupsIn(situation), scheduleGroup);
  if (typeof step === 'object') return step;
  return openUpdateOf(situation.state) ? conclude(stored, situation, step) : { answer: undefined };
}

/** The situation in which the update's row is up to date. That row has a failure if the update must stop. */
export function observe(stored: ClusterState, input: StepInput, now: number): Situation {
  const timing = timingOf(stored, input, now);
  const judged = judgeNodes(stored, input.reports, now);
  const situationWith = (update: UpdateRow | undefined): Situation => {
    const state = update ? withChanges(stored, [put.update(update)]) : stored;
    const all = judged.map((node) => ({
      ...node,
      intent: intentOf(state, node.slot),
      record: openRecordOf(state, node.slot.slot),
    }));
    const copies = update && input.abilities?.losesDisks ? countCopies(state, all) : [];
    return { state, all, records: recordsOf(update), copies, input, timing, now };
  };
  const before = openUpdateOf(stored);
  if (before === undefined) return situationWith(undefined);
  const followed = withProgress(stored, before, judged, timing);
  const situation = situationWith(followed);
  if (followed.failure) return situation;
  const failure = memberFailure(situation.state, followed) ?? earlyFailure(situation, followed);
  const update = failure ? stopped(followed, failure, now) : withFinishedRemovals(situation, followed);
  return update === followed ? situation : situationWith(update);
}

/** A change that an earlier update has begun counts only if it keeps a node that this spec does not want. */
function memberFailure(state: ClusterState, { startedAtMs }: UpdateRow): UpdateFailure | undefined {
  for (const { group, failure, step } of state.memberships.values()) {
    if (failure === undefined || failure.atMs < startedAtMs) continue;
    const slot = state.slots.get(failure.member);
    const isThere = slot !== undefined && !isLeaving(slot);
    const isWanted = numberOf(failure.member) <= (currentGroups(state.about).get(group)?.count ?? 0);
    if (failure.begunAtMs < startedAtMs && (step !== undefined || isWanted || !isThere)) continue;
    const generation = (slot ?? state.removedSlots.get(failure.member))?.generation ?? 1;
    return { cause: 'program', message: failure.message, machine: `${failure.member}@${generation}` };
  }
  return undefined;
}

/** Stops an update that could not finish, before it takes more nodes down. */
function earlyFailure(situation: Situation, update: UpdateRow): UpdateFailure | undefined {
  if (update.state !== 'running' || update.undoing !== undefined) return undefined;
  const refusal = lastCopyRefusal(situation.copies);
  if (refusal !== undefined) return { cause: 'data', message: refusal };
  const failed = downloadsOf(situation).find(({ result }) => result?.problem !== undefined);
  if (failed === undefined) return undefined;
  const message = `${describeDownload(failed.slot, failed.result!.problem!)} Its program keeps running.`;
  return { cause: 'download', message };
}

/** No group can act. Stores why the update waits, or ends it. */
function conclude(stored: ClusterState, situation: Situation, ofGroups: string | undefined): Decided<Next> {
  const { state, all, timing, now } = situation;
  const update = state.update!;
  // A new machine has its own deadline. A node in transit has none, so only an open step limits the wait for it.
  const awaited = all.find(
    ({ slot, record }) =>
      record.phase === 'starting' && (!isInTransit(state, slot) || hasOpenStep(state, slot.group)),
  );
  if (awaited !== undefined) {
    const isHeldUp = awaited.intent.stoppedBy === 'update' || update.undoing !== undefined;
    const message = (isHeldUp ? ofGroups : describeWork(state, awaited.slot.group)) ?? describeNode(awaited);
    return save(stored, { ...update, message });
  }
  const isRunning = update.state === 'running';
  const reason = ofGroups ?? (isRunning ? unfinishedWork(situation) : undefined);
  if (reason === undefined)
    return (isRunning && adoptNext(situation)) || ended(update, isRunning ? 'complete' : 'cancelled', now);
  // The update may be waiting for a program that stops, or for one that catches up after healing.
  const { readyMs } = programTimesOf(declaredSpec(state.about.spec));
  const stopMs = Math.max(...storedSpecs(state).map((spec) => programTimesOf(declaredSpec(spec)).stopMs));
  const changing = [...state.memberships.values()].filter(({ members }) => members);
  const commandMs = Math.max(0, ...changing.map(({ group }) => 2 * withinMsOf(state, group)));
  const deadlineMs = timing.deadlineMs + readyMs + stopMs + commandMs;
  const changedAtMs = Math.max(
    update.changedAtMs,
    ...changing.map((row) => row.step?.sinceMs ?? row.version),
  );
  if (!isLate(changedAtMs, { ...timing, deadlineMs })) return save(stored, { ...update, message: reason });
  const message = `The update could not go on for ${formatTime(deadlineMs)}. ${reason}`;
  return save(stored, stopped(update, { cause: 'deadline', message }, now));
}

/** Ends the update with this id as failed, unless another one has taken over. */
export function decideFailUpdate(
  { update }: ClusterState,
  failure: Pick<UpdateRow, 'id' | 'message' | 'log'>,
  now: number,
): Decided<undefined> {
  return update?.id === failure.id && isUpdating(update)
    ? ended({ ...update, ...failure }, 'failed', now)
    : { answer: undefined };
}
