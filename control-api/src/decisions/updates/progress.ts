/** Moves the machines of a rolling update between its lists, and notices if a new one fails. */
import {
  formatMachineId,
  formatTime,
  isUpdating,
  MAX_STARTING,
  memberOf,
  programGroups,
  programTimesOf,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { firstLineOf } from '@skep/contract/words';
import {
  type Change,
  type ClusterState,
  type DecidedEvent,
  put,
  readyWithinOf,
  stopGraceOf,
} from '../decision.ts';
import type { MachineRow, SlotRow, StartingMachine, UpdateRow } from '../rows.ts';
import { isFailing, isWellSince, type JudgedNode, poolOf } from './health.ts';
import { remedyOf, slotChanges, slotOfMachine, staysEmpty, stopped, watched } from './update-row.ts';

export interface Timing {
  /** How long a new machine must be ready to count as healthy. */
  readonly minReadyMs: number;
  /** How long a new machine, or a waiting update, may make no progress. */
  readonly deadlineMs: number;
  /** When this control API started. The time before that does not count towards a deadline. */
  readonly sinceMs: number;
  readonly now: number;
}

/** One instance in hundreds fails to boot, even with a good image. So a new machine gets a second attempt. */
const MAX_FAILED_STARTS = 2;

/** Returns the update with its lists brought up to date. It is `stopping` if a new machine has failed. */
export function withProgress(
  state: ClusterState,
  update: UpdateRow,
  nodes: readonly JudgedNode[],
  timing: Timing,
): UpdateRow {
  const sorted = withCurrentMachines(state, update, nodes, timing.now);
  const bySlot = new Map(nodes.map((node) => [node.slot.slot, node]));
  // Otherwise the removal of a node with a bad version would let that version reach the next one.
  const lost = update.starting.find(
    (entry) => !bySlot.has(slotOfMachine(entry.name)) && isSuspect(entry, timing),
  );
  if (lost !== undefined)
    return stopped(
      sorted,
      `${lost.name} was removed while it was not ready, so its version may be bad.`,
      timing.now,
    );
  const starting: StartingMachine[] = [];
  const done = [...sorted.done];
  const warnings = new Set(sorted.warnings);
  for (const before of sorted.starting) {
    const node = afterRestart(before, bySlot.get(slotOfMachine(before.name))!);
    const entry = withSignsOfLife(before, node, timing);
    const failure = failureOf(state, entry, node, timing);
    if (failure !== undefined) {
      const isOfProgram = failure === programFailure(state, entry, node, timing);
      return stopped(sorted, failure, timing.now, { machine: entry.name, isOfProgram });
    }
    const { readySinceMs = Infinity } = entry;
    const minReadyMs = watchTimeOf(state, entry, timing);
    const hasServed =
      timing.now - readySinceMs >= minReadyMs && node.passedAtMs >= readySinceMs + minReadyMs / 2;
    if (node.health === 'ready' && hasServed) done.push(entry.name);
    else starting.push(entry);
    const warning = diskWarning(state, node);
    if (warning !== undefined && warnings.size < MAX_WARNINGS) warnings.add(warning);
  }
  const changedAtMs = starting.length < sorted.starting.length ? timing.now : update.changedAtMs;
  const notReady = update.notReady.filter(
    (slot) => bySlot.has(slot) && !isWellSince(bySlot.get(slot)!, update.startedAtMs),
  );
  return { ...sorted, starting, done, notReady, warnings: [...warnings], changedAtMs };
}

/** The update's row must stay small. */
const MAX_WARNINGS = 10;

function diskWarning({ disks }: ClusterState, { slot: { slot }, report }: JudgedNode): string | undefined {
  // Until the new machine reports, the row may still describe the launch of the old one.
  const problem = report && (disks.get(slot)?.volume?.problem ?? report.program?.disk?.problem);
  return problem && `The disk of ${slot} has kept its old size. ${problem}`;
}

/** How long a new node must stay ready. */
function watchTimeOf({ about }: ClusterState, entry: StartingMachine, timing: Timing): number {
  return Math.max(entry.minReadyMs ?? 0, about.spec.groups?.[poolOf(entry)]?.minReadyMs ?? timing.minReadyMs);
}

/** Whether a new program has had some time, and is not ready. */
function isSuspect({ name, sinceMs, readySinceMs }: StartingMachine, { now, minReadyMs }: Timing): boolean {
  return runsProgram(name) && readySinceMs === undefined && now - sinceMs > minReadyMs;
}

/** The longest time for which a program must prove itself again after a crash. */
const MAX_WATCH_MS = 600_000;

/** Notes the kills and the crashes among a machine's new events. Its state could hide a crash, because a restart is quick. */
export function followProgram(
  { update }: ClusterState,
  machine: MachineRow,
  events: readonly DecidedEvent[],
  now: number,
): Change[] {
  if (update === undefined || !isUpdating(update) || update.failure) return [];
  const name = formatMachineId(machine);
  let next = update;
  for (const { kind, data } of events) {
    if (kind === 'program-killed' && !next.killed.includes(name))
      next = { ...next, killed: [...next.killed, name] };
    if (kind === 'program-failed') next = afterCrash(next, machine, firstLineOf(data.message), now);
  }
  return next === update ? [] : [put.update(next)];
}

/** One crash of a healthy node may be an accident. The program must then run for longer than it has before that crash. */
function afterCrash(update: UpdateRow, machine: MachineRow, reason: string, now: number): UpdateRow {
  const name = formatMachineId(machine);
  const entry = update.starting.find((each) => each.name === name);
  if (entry?.minReadyMs !== undefined)
    return stopped(update, `The new program on ${name} keeps failing. ${reason}`, now, {
      machine: name,
      isOfProgram: true,
    });
  if (!update.done.includes(name) && !entry?.wasHealthy) return update;
  const minReadyMs = Math.min(MAX_WATCH_MS, 2 * (now - update.startedAtMs));
  const others = update.starting.filter((each) => each !== entry);
  return {
    ...update,
    done: update.done.filter((each) => each !== name),
    starting: [...others, { ...watched(machine, now), minReadyMs }],
  };
}

/** Until a program has restarted, its health says nothing about its new settings. */
function afterRestart({ isRestart }: StartingMachine, node: JudgedNode): JudgedNode {
  if (!isRestart || node.report?.program?.specVersion === node.slot.specVersion) return node;
  return { ...node, report: undefined, health: 'unknown', status: 'has not restarted its program' };
}

/** Follows the changes that the update has not made itself: healing, removed slots and a newer revision. */
function withCurrentMachines(
  state: ClusterState,
  update: UpdateRow,
  nodes: readonly JudgedNode[],
  now: number,
): UpdateRow {
  const wasPending = new Map(update.pending.map((name) => [slotOfMachine(name), name]));
  const wasStarting = new Map(update.starting.map((entry) => [slotOfMachine(entry.name), entry]));
  const wasDone = new Map(update.done.map((name) => [slotOfMachine(name), name]));
  const removed = new Set(update.toRemove);
  const needsUpdate = (machine: MachineRow | undefined) =>
    machine !== undefined && remedyOf(state, update, machine) !== undefined;
  const pending: string[] = [];
  const starting: StartingMachine[] = [];
  const done: string[] = [];
  const diedOnce = [...update.diedOnce];
  const sort = (node: JudgedNode): void => {
    const { slot: row, machine, name } = node;
    const { slot } = row;
    const entry = wasStarting.get(slot);
    const old = wasPending.get(slot);
    const finished = wasDone.get(slot);
    // Healing keeps a slot's settings, so a healed machine may still need its replacement.
    const isDue = old === name || (old !== undefined && slotChanges(state, row).length > 0);
    const isSelected = isDue && (!update.takesOutdated || staysEmpty(state, row, machine));
    if (isSelected || needsUpdate(machine)) {
      pending.push(name);
    } else if (entry !== undefined) {
      // The failure of an older revision says nothing about the current one.
      const isOfOldRevision = needsUpdate(state.machines.get(entry.name));
      starting.push(isOfOldRevision ? watched(machine, now) : entry);
    } else if (old !== undefined) {
      // Healing has replaced the old machine, or its revision is the current one again.
      if (old !== name || machine.state !== 'serving') starting.push(watched(machine, now));
    } else if (finished === name && runsProgram(slot) && isFailing(node)) {
      starting.push({ ...watched(machine, now), wasHealthy: true });
    } else if (finished === name) {
      done.push(name);
    } else if (finished !== undefined) {
      // One death may be an accident, so the next machine must only prove itself. After a second one, watching the dead
      // machine fails the update.
      starting.push({ ...watched(machine, now), name: diedOnce.includes(slot) ? finished : name });
      diedOnce.push(slot);
    }
  };
  for (const node of nodes) if (!removed.has(node.slot.slot)) sort(node);
  const toRemove = nodes.map(({ slot }) => slot.slot).filter((slot) => removed.has(slot));
  // After an outage, healing may have replaced more machines than one row can list. The update then judges a part of them.
  return { ...update, pending, starting: starting.slice(0, 2 * MAX_STARTING), done, diedOnce, toRemove };
}

function withSignsOfLife(
  entry: StartingMachine,
  { health, report }: JudgedNode,
  timing: Timing,
): StartingMachine {
  const firstProgramStart = entry.firstProgramStart ?? report?.program?.starts;
  const { readySinceMs = timing.now, ...notReady } = { ...entry, ...defined({ firstProgramStart }) };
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

/** A program may fail a few times until it has found the other nodes. */
const MAX_RESTARTS = 5;

function failureOf(
  state: ClusterState,
  entry: StartingMachine,
  node: JudgedNode,
  timing: Timing,
): string | undefined {
  const { machine, slot } = node;
  const { name, isRestart } = entry;
  const subject = isRestart || entry.wasHealthy ? name : `The new machine ${name}`;
  if (node.name !== name || machine.state === 'dead') {
    const reason = state.machines.get(name)?.reason ?? state.redeployments.get(node.name)?.reason;
    return `${subject} has ended (${reason}).`;
  }
  if (slot.held) return `${subject} could not start (${machine.reason}).`;
  const { count = 0, reason } = machine.failedStarts ?? {};
  if (count - entry.failedStarts >= MAX_FAILED_STARTS) return `${subject} could not start (${reason}).`;
  const ofProgram = programFailure(state, entry, node, timing);
  if (ofProgram !== undefined) return ofProgram;
  // The deadline is for the machine. The old program may also need time to stop, and the new one to become ready.
  const programMs = runsProgram(name)
    ? stopGraceOf(state, slot) + startTimeOf(state, slot) + watchTimeOf(state, entry, timing)
    : 0;
  const limit = { ...timing, deadlineMs: timing.deadlineMs + programMs };
  if (node.health === 'ready' || !isLate(entry.sinceMs, limit)) return undefined;
  return `${subject} did not become healthy within ${formatTime(limit.deadlineMs)}. It ${node.status}.`;
}

/** A group with `after` may have to wait for each other group. */
function startTimeOf(state: ClusterState, slot: SlotRow): number {
  const { spec } = state.about;
  if (!memberOf(spec, slot.slot)?.after?.length) return readyWithinOf(state, slot);
  return programGroups(spec).length * programTimesOf(spec).readyMs;
}

function programFailure(
  state: ClusterState,
  entry: StartingMachine,
  node: JudgedNode,
  { now }: Timing,
): string | undefined {
  const program = node.report?.program;
  if (program === undefined) return undefined;
  const subject = `The new program on ${entry.name}`;
  if (program.starts - (entry.firstProgramStart ?? Infinity) >= MAX_RESTARTS)
    return `${subject} keeps failing.`;
  if (program.state === 'failed' && state.about.spec.restart === 'never')
    return `${subject} has failed: ${program.waitsFor}.`;
  if (program.state === 'exited' && node.health === 'unhealthy')
    return `${subject} has exited with 0, but the old one kept running. If you want that, redeploy the group with --force.`;
  // The program may have waited for something that only this update brings, so the time before it does not count.
  const withinMs = readyWithinOf(state, node.slot);
  if (Math.min(program.waitedMs ?? 0, now - entry.sinceMs) <= withinMs) return undefined;
  return `${subject} did not become ready within ${formatTime(withinMs)}, and keeps running. It ${node.status}.`;
}

/** Whether the deadline has passed for a wait that began at `fromMs`. */
export function isLate(fromMs: number, { deadlineMs, sinceMs, now }: Timing): boolean {
  return now - Math.max(fromMs, sinceMs) > deadlineMs;
}
