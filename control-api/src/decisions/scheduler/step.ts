/**
 * Takes the next step of a rolling update. Each step adds, updates or removes at most one machine, in the same commit as the
 * update's row. So a control API that restarts simply goes on.
 *
 * 1. New groups start, removed programs return, and old machines that are not healthy get their update.
 * 2. When all healthy programs have downloaded their new version, the other machines follow group by group: the bootstrap nodes
 *    with the leader last, the index nodes, the groups of peers, and the groups of programs from their highest numbers down.
 *    The first machine of a group goes alone, unless together.ts applies. All of them wait while the cluster heals.
 * 3. The groups grow.
 * 4. Surplus nodes leave when all other work has succeeded, because a rollback could not bring their data back.
 */

import {
  clusterKindOf,
  formatTime,
  isUpdating,
  MAX_STARTING,
  programTimesOf,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { shortList } from '@skep/contract/words';
import { nextDownload } from '../agents/programs.ts';
import { isHeld } from '../healing/lease.ts';
import { replace } from '../healing/redeployment.ts';
import { requestDeparture } from '../nodes/departures.ts';
import { remedyOf, staysEmpty, withCurrentSpec } from '../nodes/differences.ts';
import {
  describeNode,
  hasNothingToLose,
  isFailing,
  isRunningProgram,
  isUp,
  isWell,
  isWellSince,
  type JudgedNode,
  judgeNodes,
} from '../nodes/health.ts';
import { describeWork, isChanging, isInTransit, withinMsOf } from '../nodes/membership.ts';
import { formatActor } from '../state/actor.ts';
import { type ClusterState, type Decided, put, storedSpecs } from '../state/decision.ts';
import { type CurrentGroup, declaredSpec, groupOf } from '../state/groups.ts';
import type { UpdateRow } from '../state/rows.ts';
import {
  enter,
  inPhase,
  type RecordIn,
  recordOf,
  recordsOf,
  watched,
  withRecords,
} from '../state/update-records.ts';
import { awaitMembers, followersAmong, leads, memberFailure, openStepIn, resumeStalled } from './members.ts';
import { describeDownload, isLate, type Timing, timingOf, withProgress } from './progress.ts';
import { addNext, adoptNext, growNext, removeNext, removeUseless, withFinishedRemovals } from './resize.ts';
import { countCopies, lastCopyRefusal, riskToRing, riskToTorrents } from './safety.ts';
import {
  firstStep,
  limitOf,
  MACHINES_START,
  type Next,
  type Situation,
  type Step,
  type StepInput,
} from './situation.ts';
import { goTogether, hold, nextOfHeld } from './together.ts';
import { undoRemovals } from './undo.ts';
import { ended, groupNameOf, isAdded, save, stopped } from './update-row.ts';

export function decideUpdateStep(state: ClusterState, input: StepInput, now: number): Decided<Next> {
  const stored = state.update;
  if (stored === undefined || !isUpdating(stored) || stored.failure || state.about.state === 'deleting')
    return { answer: undefined };
  const timing = timingOf(state, input, now);
  const nodes = judgeNodes(state, input.reports, now);
  const sorted = withProgress(state, stored, nodes, timing);
  if (sorted.failure) return save(state, sorted);
  const ofMembers = memberFailure(state, sorted);
  if (ofMembers !== undefined) return save(state, stopped(sorted, ofMembers, now));
  const copies = input.abilities?.losesDisks ? countCopies(state, nodes, sorted) : [];
  const facts = { state, nodes, ...partsOf(state, sorted, nodes), copies, input, now };
  const situation = withFinishedRemovals({ ...facts, update: sorted, records: recordsOf(sorted) });
  const { update, records } = situation;
  const undoing = undoRemovals(situation, timing);
  if (undoing !== undefined) return undoing;
  const isRunning = update.state === 'running';
  const refusal = isRunning ? lastCopyRefusal(copies, update) : undefined;
  if (refusal !== undefined) return save(state, stopped(update, { cause: 'data', message: refusal }, now));
  const failedDownload = isRunning ? downloadFailure(situation) : undefined;
  if (failedDownload !== undefined)
    return save(state, stopped(update, { cause: 'download', message: failedDownload }, now));

  // A group that has begun to stop together goes on even after a cancellation, or it would start with mixed versions.
  const ofHeld = nextOfHeld(situation, (node) => updateNode(situation, node));
  const step = ofHeld ?? (isRunning ? nextStep(situation) : finishSteps(state));
  if (typeof step === 'object') return step;
  // A node in transit has no deadline of its own, so only an open step limits the wait for it.
  const awaited = inPhase(records, 'starting')
    .flatMap((record) => nodes.find(({ slot }) => slot.slot === record.slot) ?? [])
    .find(({ slot }) => !isInTransit(state, slot) || openStepIn(state, slot.group));
  if (awaited !== undefined)
    return save(state, {
      ...update,
      message:
        ofHeld === undefined ? (describeWork(state, awaited.slot.group) ?? describeNode(awaited)) : step!,
    });
  if (step === undefined) return ended(update, isRunning ? 'complete' : 'cancelled', now);
  return waitFor(situation, step, timing);
}

function partsOf(state: ClusterState, update: UpdateRow, nodes: readonly JudgedNode[]) {
  const {
    surplus = [],
    stopped = [],
    staying = [],
  } = Object.groupBy(nodes, ({ slot }) => {
    if (isChanging(state, slot)) return 'changing';
    if (recordOf(update, slot.slot).phase === 'to-remove') return 'surplus';
    if (isInTransit(state, slot)) return 'changing';
    return slot.desired?.isStopped ? 'stopped' : 'staying';
  });
  return { surplus, stopped, staying };
}

/** A cancelled update ends only when no member is half in or half out. */
const finishSteps = (state: ClusterState): Step =>
  firstStep(state.memberships.keys(), (group) => openStepIn(state, group));

/** Stores why the update waits, or stops it after its deadline. */
function waitFor({ state, update, input, now }: Situation, reason: string, timing: Timing): Decided<Next> {
  // The update may be waiting for a program that stops, or for one that catches up after healing.
  const { readyMs } = programTimesOf(declaredSpec(state.about.spec));
  const stopMs = Math.max(...storedSpecs(state).map((spec) => programTimesOf(declaredSpec(spec)).stopMs));
  const changing = [...state.memberships.values()].filter(({ members }) => members);
  const commandMs = Math.max(0, ...changing.map(({ group }) => 2 * withinMsOf(state, group)));
  const deadlineMs = input.deadlineMs + readyMs + stopMs + commandMs;
  const changedAtMs = Math.max(update.changedAtMs, ...changing.map(({ version }) => version));
  if (!isLate(changedAtMs, { ...timing, deadlineMs })) return save(state, { ...update, message: reason });
  const message = `The update could not go on for ${formatTime(deadlineMs)}. ${reason}`;
  return save(state, stopped(update, { cause: 'deadline', message }, now));
}

/** The healthy programs that must download their new version before the first one stops, each with its result so far. */
function downloadsOf({ state, update, staying }: Situation) {
  return staying
    .filter((node) => recordOf(update, node.slot.slot).phase === 'pending' && !isFailing(node))
    .filter(({ slot }) => !recordOf(update, slot.slot).isHeld && nextDownload(state, slot))
    .map(({ slot: { slot }, report }) => {
      const { download } = report?.program ?? {};
      return { slot, result: download?.update === update.id ? download : undefined };
    });
}

function downloadFailure(situation: Situation): string | undefined {
  const failed = downloadsOf(situation).find(({ result }) => result?.problem !== undefined);
  return failed && `${describeDownload(failed.slot, failed.result!.problem!)} Its program keeps running.`;
}

function nextStep(situation: Situation): Step {
  const { update } = situation;
  const startGroups = () => firstStep(update.firstGroups, (group) => addFirst(situation, group));
  const changeOthers = () => firstStep([updateNext, growNext], (step) => step(situation));
  const removal = removeUseless(situation);
  if (typeof removal === 'object') return removal;
  const work = startGroups() ?? changeOthers() ?? awaitLastMachines(situation);
  if (typeof work === 'string') return resumeStalled(situation) ?? work;
  const members = () =>
    firstStep(situation.state.memberships.keys(), (group) => awaitMembers(situation, group));
  return work ?? members() ?? removeNext(situation) ?? adoptNext(situation);
}

/** New nodes can take the quorum from the old ones. Those must not then count as broken from the start, or they would all get the new version. */
function addFirst(situation: Situation, group: string): Step {
  const pending = situation.staying.filter(
    ({ slot }) => slot.group === group && recordOf(situation.update, slot.slot).phase === 'pending',
  );
  // A node that returns has the new version, so it must not meet the old one.
  if (pending.length > 0 && goTogether(situation, pending)) return undefined;
  const mustWait = pending.some((node) => hasOpenCheck(situation, node));
  return mustWait ? `The nodes of ${group} must pass their checks.` : addNext(situation, group);
}

/** Whether a program has neither passed nor failed its check since the update began. */
function hasOpenCheck({ update }: Situation, node: JudgedNode): boolean {
  const { phase, notReady } = recordOf(update, node.slot.slot);
  return phase === 'pending' && notReady === true && !isFailing(node) && node.silentMs === undefined;
}

function updateNext(situation: Situation): Step {
  const { update, records, nodes } = situation;
  const isPending = ({ slot }: JudgedNode) =>
    recordOf(update, slot.slot).phase === 'pending' && !isInTransit(situation.state, slot);
  // The groups of peers alternate in the slots. Their order must not change with each node that the update takes.
  const groups = [...Map.groupBy(nodes, ({ slot }) => slot.group).values()]
    .map((members) => members.filter(isPending))
    .filter((pending) => pending.length > 0)
    // As in a StatefulSet. The first node is often the primary, which must not be newer than its replicas.
    .map((pending) => (pending[0]!.slot.role === 'program' ? pending.toReversed() : pending));
  for (const pending of inPhase(records, 'starting').length < MAX_STARTING ? groups : []) {
    const repair = repairIn(situation, pending);
    if (typeof repair === 'object') return repair;
  }
  const downloading = downloadsOf(situation).flatMap(({ slot, result }) => (result ? [] : slot));
  if (downloading.length > 0) return `These nodes download the new version first: ${shortList(downloading)}.`;
  // Skep's own groups keep their order. A group of programs that must wait lets the next one pass.
  const hasOnlyPrograms = groups.every(([first]) => first!.slot.role === 'program');
  return firstStep(hasOnlyPrograms ? groups : groups.slice(0, 1), (pending) =>
    updateInGroup(situation, pending),
  );
}

/** Updates the unhealthy nodes of a group before its turn. */
function repairIn(situation: Situation, pending: readonly JudgedNode[]): Step {
  if (goTogether(situation, pending)) return pending.every(isFailing) ? hold(situation, pending) : undefined;
  const failing = nextFailing(situation, pending);
  return failing && updateNode(situation, failing);
}

/**
 * The next unhealthy one among the pending nodes of a group that need not wait for its turn. Programs that were not ready from the start go together, because none may
 * become ready without a quorum. If many fail later, the new version may be the cause, so it must not reach them.
 */
function nextFailing(situation: Situation, pending: readonly JudgedNode[]): JudgedNode | undefined {
  const { state, update, staying } = situation;
  const group = groupOf(state, pending[0]!.slot);
  const hasRoom = roomIn(situation, group) > 0;
  const failing = pending.filter((node) => isFailing(node) && !riskOf(situation, node));
  if (group.role !== 'program') return failing.find((node) => hasRoom || hasNothingToLose(node));
  const hasNotBeenReady = ({ slot }: JudgedNode) => recordOf(update, slot.slot).notReady;
  // Wait for the open checks. Afterwards, nobody could tell whether a node has failed before the new version or because of it.
  if (pending.some((node) => hasOpenCheck(situation, node))) return undefined;
  const members = staying.filter(({ slot }) => slot.group === group.name);
  const isUntouched = members.length === pending.length;
  const isMostlyWell = members.filter(isWell).length * 2 > members.length;
  return failing.find((node) => {
    if (hasNothingToLose(node)) return true;
    if (!hasNotBeenReady(node)) return hasRoom && (isUntouched || isMostlyWell);
    const keepsData =
      state.disks.has(node.slot.slot) ||
      !isUp(node.machine) ||
      remedyOf(state, update, node.machine) === 'restart';
    return keepsData || hasRoom;
  });
}

function updateInGroup(situation: Situation, candidates: readonly JudgedNode[]): Step {
  const { state, update, records } = situation;
  const group = groupOf(state, candidates[0]!.slot);
  const mustWait = inPhase(records, 'starting').some((entry) =>
    groupNameOf(state, entry) === group.name ? isAdded(state, update, entry) : !entry.wasDown,
  );
  if (goTogether(situation, candidates)) return mustWait ? MACHINES_START : hold(situation, candidates);
  const limit = limitIn(situation, group);
  if (typeof limit === 'string') return limit;
  if (mustWait || roomIn(situation, group) < 1) return MACHINES_START;
  const trouble = openStepIn(state, group.name) ?? troubleOf(situation, group.name);
  if (trouble !== undefined) return trouble;
  const ofProgram = followersAmong(situation, candidates);
  if (typeof ofProgram === 'string') return ofProgram;
  // The leader goes alone, so that its successor has all others.
  if (
    candidates.every(leads) &&
    inPhase(records, 'starting').some((entry) => groupNameOf(state, entry) === group.name)
  )
    return MACHINES_START;
  const followers = ofProgram.filter(({ name }) => name !== formatActor(state.lease.holder));
  const inTurn = followers.length > 0 ? followers : candidates;
  const next = inTurn.find((node) => riskOf(situation, node) === undefined);
  return next === undefined ? riskOf(situation, inTurn[0]!) : updateNode(situation, next);
}

function limitIn(situation: Situation, group: CurrentGroup): number | string {
  return limitOf(situation, group, situation.nodes.filter(({ slot }) => slot.group === group.name).length);
}

/** How many more machines of a group the update may replace now. */
function roomIn(situation: Situation, group: CurrentGroup): number {
  const { state, update, records } = situation;
  const limit = limitIn(situation, group);
  if (typeof limit === 'string') return 0;
  // A node that the update has added was never available, and it may need the old nodes to become ready.
  const counts = (record: { slot: string }) =>
    groupNameOf(state, record) === group.name && !isAdded(state, update, record);
  const isProven = inPhase(records, 'done').some(counts);
  return (isProven ? limit : 1) - inPhase(records, 'starting').filter(counts).length;
}

/** Explains why the healthy machines of a group must wait. They do not wait for one of Skep's slots that is empty on purpose. */
function troubleOf(
  { state, update, records, nodes, staying, now }: Situation,
  group: string,
): string | undefined {
  const { spec } = state.about;
  const leaving = state.slots.values().find((row) => row.leaving && row.group === group);
  if (leaving !== undefined) return `${leaving.slot} is leaving.`;
  const troubled = staying.find((node) => {
    if (isWellSince(node, update.startedAtMs)) return false;
    if (recordOf(update, node.slot.slot).phase === 'starting') return false;
    return runsProgram(node.name) ? node.slot.group === group : !staysEmpty(state, node.slot, node.machine);
  });
  if (troubled !== undefined && isWell(troubled)) return `The nodes of ${group} must pass their checks.`;
  if (troubled !== undefined && runsProgram(troubled.name)) {
    const next = inPhase(records, 'pending').findLast((record) => groupNameOf(state, record) === group)!.slot;
    return `The group must heal first: ${describeNode(troubled)} To go on anyway, redeploy ${next} with --force.`;
  }
  if (troubled !== undefined) return `The cluster must heal first: ${describeNode(troubled)}`;
  const hasLeader =
    isHeld(state.lease, now) && nodes.some(({ name }) => name === formatActor(state.lease.holder));
  return hasLeader || !clusterKindOf(spec).electsLeader ? undefined : 'The ring has no leader.';
}

function riskOf({ state, nodes, copies }: Situation, node: JudgedNode): string | undefined {
  return riskToRing(state, nodes, node) ?? riskToTorrents(copies, node);
}

/** Gives the node the current spec. The agent restarts its program when it sees the new version. */
function updateNode(situation: Situation, node: JudgedNode): Decided<Next> {
  const { state, update, now } = situation;
  const { machine } = node;
  const slot = withCurrentSpec(state, node.slot);
  const oldDisks = update.oldDisks?.[slot.slot];
  const isRestart = machine.state !== 'dead' && remedyOf(state, update, machine) === 'restart';
  const { changes = [], events } = isRestart
    ? { changes: [put.slot(slot)], events: [] }
    : replaceNode(situation, { ...node, slot }, oldDisks);
  const entry: RecordIn<'starting'> = {
    ...watched(isRestart ? machine : { slot: slot.slot, generation: slot.generation + 1 }, now),
    ...(isRestart && { isRestart }),
    ...(runsProgram(slot.slot) &&
      isFailing(node) &&
      !recordOf(update, slot.slot).isHeld && { wasDown: true }),
  };
  const record = {
    ...enter(recordOf(update, slot.slot), entry),
    ...(isRunningProgram(node) && { isServer: true as const }),
  };
  const next = defined({ ...withRecords(update, [record]), message: undefined, changedAtMs: now });
  return { answer: 'again', changes: [...changes, put.update(next)], guards: ['lease', 'ring'], events };
}

/** With `oldDisks`, the member first leaves its group, and keeps its settings until then. */
function replaceNode(
  { state, update, input, now }: Situation,
  node: JudgedNode,
  oldDisks?: readonly string[],
): Decided<unknown> {
  if (oldDisks !== undefined) {
    const changes = requestDeparture(
      state,
      state.slots.get(node.slot.slot)!,
      { kind: 'renew', oldDisks },
      now,
    );
    return { answer: undefined, changes, events: [] };
  }
  const replacement = {
    by: { kind: 'operator' },
    cause: 'operator',
    reason: `rolling update ${update.id}`,
    term: state.lease.term,
    heard: node.silentMs === undefined,
    drainMs: input.drainMs,
    reportedTerm: input.reportedTerm,
  } as const;
  return replace(state, node.slot, node.machine, replacement, now);
}

/**
 * An update is not complete while one of its new machines is unhealthy again. It also waits for open launches, because those may
 * still return a machine of an old revision.
 */
function awaitLastMachines({ update, records, staying }: Situation): Step {
  if (inPhase(records, 'starting').length > 0) return MACHINES_START;
  const awaited = staying.find((node) => {
    const { slot, machine } = node;
    if (recordOf(update, slot.slot).phase === 'done' || slot.batch === update.batch) return !isWell(node);
    const isLaunching = machine.name === undefined && machine.state !== 'dead' && !slot.held;
    return isLaunching && update.takesOutdated;
  });
  return awaited && describeNode(awaited);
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
