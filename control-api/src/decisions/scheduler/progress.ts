/**
 * Moves the nodes of a rolling update between their phases, and notices if a new machine fails.
 *
 *                                     to-add
 *                                        | added*
 *          outdated          updated*    v      stays ready
 *   idle ----------> pending --------> starting -----------> done
 *        <----------         or healed          <-----------
 *         up to date                            fails or dies
 *
 *              removed*
 *   to-remove ---------> removed
 *
 * The scheduler makes the moves with a star. This file follows the changes that the update has
 * not made itself. A newer revision also sends a starting or done node back to pending. A node that an operator
 * removes or stops becomes idle.
 */

import {
  describeFailedPreStop,
  formatMachineId,
  formatTime,
  isUpdating,
  MAX_STARTING,
  type MachineId,
  MIN_READY_MS,
  prefixOf,
  runsProgram,
} from '@skep/contract';
import { explainFailure } from '@skep/contract/cluster/failure-reason';
import { defined } from '@skep/contract/unknown-values';
import { remedyOf, slotChanges, staysEmpty } from '../nodes/differences.ts';
import {
  isFailing,
  isOverdue,
  isUp,
  isWell,
  isWellSince,
  type JudgedNode,
  keepsData,
} from '../nodes/health.ts';
import { isInTransit } from '../nodes/membership.ts';
import type { Timing } from '../nodes/timing.ts';
import { isLate } from '../nodes/timing.ts';
import { type Change, type ClusterState, type DecidedEvent, put } from '../state/decision.ts';
import { policyOf, startTimeOf, stopGraceOf } from '../state/groups.ts';
import { isStop, wantsMachine } from '../state/intent.ts';
import type { MachineRow, NodeRecord, UpdateFailure, UpdateRow } from '../state/rows.ts';
import { machineKey } from '../state/rows.ts';
import {
  enter,
  inPhase,
  onlyRestarts,
  pack,
  type RecordIn,
  recordOf,
  recordsOf,
  watched,
  withRecords,
} from '../state/update-records.ts';
import { stopped } from './update-row.ts';

/** One instance in hundreds fails to boot, even with a good image. So a new machine gets a second attempt. */
const MAX_FAILED_STARTS = 2;

type Starting = RecordIn<'starting'>;

/** Returns the update with its records brought up to date. It is `stopping` if a new machine has failed. */
export function withProgress(
  state: ClusterState,
  update: UpdateRow,
  nodes: readonly JudgedNode[],
  timing: Timing,
): UpdateRow {
  const { now } = timing;
  const bySlot = new Map(nodes.map((node) => [node.slot.slot, node]));
  const absent = recordsOf(update).filter(({ slot }) => !bySlot.has(slot));
  const present = nodes.map((node) => nextRecord({ state, update, node, now }));
  // After an outage, healing may have replaced more machines than one row can hold. The update then judges a part of them.
  const starting = inPhase(present, 'starting').filter(
    ({ slot }) => !isInTransit(state, bySlot.get(slot)!.slot),
  );
  const unwatched = starting.splice(2 * MAX_STARTING).map(idle);
  const records = [...absent.map(nextOfAbsent), ...present, ...unwatched];
  const fail = (failure: UpdateFailure) => stopped({ ...update, nodes: pack(records) }, failure, now);

  // Otherwise the removal or the stop of a node with a bad version would let that version reach the next one.
  for (const entry of inPhase(recordsOf(update), 'starting').filter((each) => isSuspect(each, timing))) {
    const node = bySlot.get(entry.slot);
    const { desired } = node?.slot ?? {};
    if (node !== undefined && !(isStop(desired) && desired!.atMs > entry.sinceMs)) continue;
    if (node === undefined && state.memberships.get(prefixOf(entry.slot))?.step?.member === entry.slot)
      continue;
    const message = `${formatMachineId(entry)} was ${node ? 'stopped' : 'removed'} while it was not ready, so its version may be bad.`;
    return fail({ cause: 'removal', message });
  }
  const judged: NodeRecord[] = [];
  const warnings = new Set(update.warnings);
  // A program may lack its quorum because another machine has not come. That machine is then to blame, so it goes first.
  const hasCome = ({ slot }: Starting) => Number(isUp(bySlot.get(slot)!.machine));
  for (const before of starting.toSorted((one, other) => hasCome(one) - hasCome(other))) {
    const { slot, report } = bySlot.get(before.slot)!;
    const { specVersion, problem } = report?.program?.download ?? {};
    if (
      problem !== undefined &&
      specVersion === slot.specVersion &&
      report!.program!.specVersion !== specVersion
    )
      return fail({ cause: 'download', message: describeDownload(before.slot, problem) });
    const node = afterRestart(before, bySlot.get(before.slot)!);
    const entry = withSignsOfLife(before, node, timing);
    const next = judgeStarting(state, withTimeForOthers(state, entry, node, nodes, timing), node, timing);
    if ('cause' in next) return fail(next);
    judged.push(next);
    const warning = diskWarning(state, node);
    if (warning !== undefined && warnings.size < MAX_WARNINGS) warnings.add(warning);
  }
  const changedAtMs = inPhase(judged, 'done').length > 0 ? now : update.changedAtMs;
  const checked = [...records, ...judged].map((record) => {
    const node = bySlot.get(record.slot);
    const isOver = record.notReady && (node === undefined || isWellSince(node, update.startedAtMs));
    return isOver ? { ...record, notReady: undefined } : record;
  });
  return { ...update, nodes: pack(checked), warnings: [...warnings], changedAtMs };
}

export const describeDownload = (slot: string, problem: string): string =>
  `${slot} could not download the new version. ${problem.replace(/\.?$/, '.')}`;

interface Observation {
  readonly state: ClusterState;
  readonly update: UpdateRow;
  readonly node: JudgedNode;
  readonly now: number;
}

function nextRecord(seen: Observation): NodeRecord {
  const { state, update, node } = seen;
  const { record } = node;
  if (record.phase === 'to-remove') return record;
  // The membership has its own limits, so the time of a new machine begins when that is done with it.
  if (isInTransit(state, node.slot))
    return record.phase === 'starting' ? { ...record, sinceMs: seen.now } : record;
  // The node could not leave.
  if (record.phase === 'removed') return enter(record, { slot: record.slot, phase: 'to-remove' });
  if (record.phase === 'starting' && record.generation > node.slot.generation) return pending(seen);
  if (node.intent.stoppedBy === 'operator') return record.phase === 'done' ? record : idle(record);
  if (remedyOf(state, update, node.machine) !== undefined) return pending(seen);
  if (record.phase === 'pending') return nextOfPending(record, seen);
  if (record.phase === 'starting') return nextOfStarting(record, seen);
  if (record.phase === 'done') return nextOfDone(record, seen);
  return record;
}

/** The machine is not outdated, but an operator may have selected it, or its slot may be empty. */
function nextOfPending(record: RecordIn<'pending'>, seen: Observation): NodeRecord {
  const { state, update, node, now } = seen;
  const { slot, machine } = node;
  const isHealed = machine.generation !== record.generation;
  // Healing keeps a slot's settings, so a healed machine may still need its replacement.
  const isDue = !isHealed || (!onlyRestarts(update) && slotChanges(state, slot).length > 0);
  const isSelected = !update.takesOutdated || onlyRestarts(update);
  if (isDue && (isSelected || staysEmpty(state, slot, machine))) return pending(seen);
  return isHealed || machine.state !== 'serving' ? enter(record, watched(machine, now)) : idle(record);
}

/** Whether the platform, an operator or Skep itself has ended the machine. Its end then says nothing about its version. */
function wasTakenAway({ machines, redeployments }: ClusterState, { slot, generation }: MachineId): boolean {
  const { wasEvicted, wasKilled } = machines.get(machineKey(slot, generation)) ?? {};
  return wasEvicted ?? wasKilled ?? redeployments.get(machineKey(slot, generation + 1))?.cause === 'operator';
}

/** The failure of an older revision says nothing about the current one. */
function nextOfStarting(record: Starting, { state, update, node, now }: Observation): NodeRecord {
  const machine = state.machines.get(formatMachineId(record));
  const isOfOldRevision = machine !== undefined && remedyOf(state, update, machine) !== undefined;
  const hasMoved = node.machine.generation !== record.generation && wasTakenAway(state, record);
  return isOfOldRevision || hasMoved ? enter(record, watched(node.machine, now)) : record;
}

function nextOfDone(record: RecordIn<'done'>, { state, node, now }: Observation): NodeRecord {
  const isAlive = node.machine.generation === record.generation;
  if (isAlive && !(runsProgram(record.slot) && isFailing(node))) return record;
  const next = enter(record, watched(node.machine, now));
  if (isAlive) return { ...next, wasHealthy: true };
  if (wasTakenAway(state, record)) return next;
  // One death may be an accident, so the next machine must only prove itself. After a second one, watching the dead
  // machine fails the update.
  return record.diedOnce ? { ...next, generation: record.generation } : { ...next, diedOnce: true };
}

/** The slot does not exist, or is leaving. */
function nextOfAbsent(record: NodeRecord): NodeRecord {
  return record.phase === 'to-add' || record.phase === 'removed' ? record : idle(record);
}

const idle = (record: NodeRecord): NodeRecord => enter(record, { slot: record.slot, phase: 'idle' });

function pending({ state, update, node: { slot, record, machine } }: Observation): NodeRecord {
  const isRestart = onlyRestarts(update) || remedyOf(state, update, machine) === 'restart';
  const keepsMachine = (isRestart && machine.state !== 'dead' && wantsMachine(slot)) || undefined;
  return enter(record, { slot: slot.slot, phase: 'pending', generation: machine.generation, keepsMachine });
}

/**
 * In a group without a ready node, a program may lack its quorum until more of the others have their update. So its time begins
 * again while one of those has yet to get its own. That happens early, so that time is left when the quorum returns.
 */
function withTimeForOthers(
  state: ClusterState,
  entry: Starting,
  node: JudgedNode,
  all: readonly JudgedNode[],
  timing: Timing,
): Starting {
  const withinMs = policyOf(state, node.slot).readyWithinMs;
  if (!isOverdue(state, node) || timing.now - entry.sinceMs < withinMs / 2) return entry;
  const others = all.filter((other) => other !== node && other.slot.group === node.slot.group);
  const isStuck = isLate(state.update!.changedAtMs, { ...timing, deadlineMs: timing.deadlineMs + withinMs });
  const isAwaited = (other: JudgedNode) =>
    other.record.phase === 'pending'
      ? other.record.notReady && keepsData(state, other) && !isStuck
      : other.record.phase === 'starting' && !isOverdue(state, other);
  return others.some(isAwaited) && !others.some(isWell) ? { ...entry, sinceMs: timing.now } : entry;
}

function judgeStarting(
  state: ClusterState,
  entry: Starting,
  node: JudgedNode,
  timing: Timing,
): NodeRecord | UpdateFailure {
  const failure = failureOf(state, entry, node, timing);
  if (failure !== undefined) return { ...failure, machine: formatMachineId(entry) };
  const { slot, generation, readySinceMs = Infinity } = entry;
  const minReadyMs = watchTimeOf(state, entry, timing);
  const hasServed =
    timing.now - readySinceMs >= minReadyMs && node.passedAtMs >= readySinceMs + minReadyMs / 2;
  return node.health === 'ready' && hasServed ? enter(entry, { slot, phase: 'done', generation }) : entry;
}

/** The update's row must stay small. */
const MAX_WARNINGS = 10;

function diskWarning({ disks }: ClusterState, { slot: { slot }, report }: JudgedNode): string | undefined {
  // Until the new machine reports, the row may still describe the launch of the old one.
  const problem = report && (disks.get(slot)?.volume?.problem ?? report.program?.disk?.problem);
  return problem && `The disk of ${slot} has kept its old size. ${problem}`;
}

/** How long a new node must stay ready. */
function watchTimeOf(state: ClusterState, entry: Starting, timing: Timing): number {
  const usualMs = entry.isRestart ? Math.min(MIN_READY_MS, timing.minReadyMs) : timing.minReadyMs;
  const { minReadyMs = usualMs } = policyOf(state, state.slots.get(entry.slot)!);
  return Math.max(entry.minReadyMs ?? 0, minReadyMs);
}

/** Whether a new program has had some time, and is not ready. */
function isSuspect({ slot, sinceMs, readySinceMs }: Starting, { now, minReadyMs }: Timing): boolean {
  return runsProgram(slot) && readySinceMs === undefined && now - sinceMs > minReadyMs;
}

/** The longest time for which a program must prove itself again after a crash. */
const MAX_WATCH_MS = 600_000;

/** Notes the troubled stops and the crashes among a machine's new events. Its state could hide a crash, because a restart is quick. */
export function followProgram(
  { update }: ClusterState,
  machine: MachineRow,
  events: readonly DecidedEvent[],
  now: number,
): Change[] {
  if (update === undefined || !isUpdating(update) || update.failure) return [];
  let next = update;
  for (const { kind, data } of events) {
    if (kind === 'program-killed') next = afterKill(next, machine);
    if (kind === 'pre-stop-failed' && next.warnings.length < MAX_WARNINGS)
      next = { ...next, warnings: [...next.warnings, describeFailedPreStop(machine.slot, data.message)] };
    if (kind === 'program-failed') next = afterCrash(next, machine, explainFailure(data), now);
  }
  return next === update ? [] : [put.update(next)];
}

function afterKill(update: UpdateRow, { slot, generation }: MachineRow): UpdateRow {
  const { killed = [], ...record } = recordOf(update, slot);
  if (killed.includes(generation)) return update;
  return withRecords(update, [{ ...record, killed: [...killed, generation] }]);
}

/** One crash of a healthy node may be an accident. The program must then run for longer than it has before that crash. */
function afterCrash(
  update: UpdateRow,
  machine: MachineRow,
  failure: MachineRow['lastFailure'],
  now: number,
): UpdateRow {
  const record = recordOf(update, machine.slot);
  if (record.phase !== 'starting' && record.phase !== 'done') return update;
  if (record.generation !== machine.generation) return update;
  if (record.phase === 'starting' && record.minReadyMs !== undefined) {
    const name = formatMachineId(machine);
    return stopped(
      update,
      { ...withReason(`The new program on ${name} keeps failing.`, failure), machine: name },
      now,
    );
  }
  if (record.phase === 'starting' && !record.wasHealthy) return update;
  const minReadyMs = Math.min(MAX_WATCH_MS, 2 * (now - update.startedAtMs));
  return withRecords(update, [enter(record, { ...watched(machine, now), minReadyMs })]);
}

function withReason(problem: string, failure: MachineRow['lastFailure']): UpdateFailure {
  if (failure === undefined) return { cause: 'program', message: problem };
  return { cause: 'program', message: `${problem} ${failure.reason}`, log: failure.log };
}

/** Until a program has restarted, its health says nothing about its new settings. */
function afterRestart({ isRestart }: Starting, node: JudgedNode): JudgedNode {
  const hasRestarted = !node.intent.stoppedBy && node.report?.program?.specVersion === node.slot.specVersion;
  if (!isRestart || hasRestarted) return node;
  return { ...node, report: undefined, health: 'unknown', status: 'has not restarted its program' };
}

function withSignsOfLife(entry: Starting, { health, report }: JudgedNode, timing: Timing): Starting {
  const earlierFailures = entry.earlierFailures ?? (report?.program && (report.program.failures?.count ?? 0));
  const { readySinceMs = timing.now, ...notReady } = { ...entry, ...defined({ earlierFailures }) };
  if (health === 'ready') {
    const programStarts = report!.program?.starts ?? 0;
    const hasRestarted = programStarts !== entry.programStarts;
    return { ...notReady, programStarts, readySinceMs: hasRestarted ? timing.now : readySinceMs };
  }
  // A large download may take any time, as long as it advances.
  const haveBytes = (report?.torrents ?? []).reduce((sum, holding) => sum + holding.haveBytes, 0);
  const getsMoreTime = isLate(entry.sinceMs, timing) && haveBytes > (entry.haveBytes ?? 0);
  const waiting = health === 'unknown' ? entry : notReady;
  return getsMoreTime ? { ...waiting, haveBytes, sinceMs: timing.now } : waiting;
}

/** A program may fail a few times until it has found the other nodes. A restart by a fault is no failure. */
export const MAX_FAILURES = 5;

function failureOf(
  state: ClusterState,
  entry: Starting,
  node: JudgedNode,
  timing: Timing,
): UpdateFailure | undefined {
  const { machine, slot } = node;
  const name = formatMachineId(entry);
  const subject = entry.isRestart || entry.wasHealthy ? name : `The new machine ${name}`;
  const ofMachine = (problem: string) => ({ cause: 'machine', message: `${subject} ${problem}` }) as const;
  if (node.name !== name || (machine.state === 'dead' && !wasTakenAway(state, machine))) {
    const reason = state.machines.get(name)?.reason ?? state.redeployments.get(node.name)?.reason;
    return ofMachine(`has ended (${reason}).`);
  }
  if (node.intent.isVacant) return ofMachine(`could not start (${machine.reason}).`);
  const { count = 0, reason } = machine.failedStarts ?? {};
  if (count - entry.failedStarts >= MAX_FAILED_STARTS) return ofMachine(`could not start (${reason}).`);
  const ofProgram = programFailure(state, entry, node, timing);
  if (ofProgram !== undefined) return ofProgram;
  // The deadline is for the machine. The old program may also need time to stop, and the new one to become ready.
  const programMs = runsProgram(name)
    ? stopGraceOf(state, slot) + startTimeOf(state, slot) + watchTimeOf(state, entry, timing)
    : 0;
  const limit = { ...timing, deadlineMs: timing.deadlineMs + programMs };
  if (node.health === 'ready' || !isLate(entry.sinceMs, limit)) return undefined;
  return ofMachine(`did not become healthy within ${formatTime(limit.deadlineMs)}. It ${node.status}.`);
}

function programFailure(
  state: ClusterState,
  entry: Starting,
  node: JudgedNode,
  { now }: Timing,
): UpdateFailure | undefined {
  const program = node.report?.program;
  if (program === undefined) return undefined;
  const { restartsOnFailure, readyWithinMs: withinMs } = policyOf(state, node.slot);
  const subject = `The new program on ${formatMachineId(entry)}`;
  const { lastFailure } = node.machine;
  if ((program.failures?.count ?? 0) - (entry.earlierFailures ?? Infinity) >= MAX_FAILURES)
    return withReason(`${subject} keeps failing.`, lastFailure);
  if (program.state === 'failed' && !restartsOnFailure)
    return withReason(
      lastFailure ? `${subject} has failed.` : `${subject} has failed: ${program.waitsFor}.`,
      lastFailure,
    );
  if (program.state === 'exited' && node.health === 'unhealthy')
    return {
      cause: 'program',
      message: `${subject} has exited with 0, but the old one kept running. If you want that, redeploy the group with --force.`,
    };
  // The program may have waited for something that only this update brings, so the time before it does not count.
  if (Math.min(program.waitedMs ?? 0, now - entry.sinceMs) <= withinMs) return undefined;
  const message = `${subject} did not become ready within ${formatTime(withinMs)}, and keeps running. It ${node.status}.`;
  return { cause: 'program', message };
}
