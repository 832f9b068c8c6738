/** Moves the machines of a rolling update between its lists, and notices if a new one fails. */
import { formatTime, MAX_STARTING } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { ClusterState } from '../decision.ts';
import type { MachineRow, StartingMachine, UpdateRow } from '../rows.ts';
import type { JudgedNode } from './health.ts';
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
  const starting: StartingMachine[] = [];
  const done = [...sorted.done];
  for (const before of sorted.starting) {
    const node = afterRestart(before, bySlot.get(slotOfMachine(before.name))!);
    const entry = withSignsOfLife(before, node, timing);
    const failure = failureOf(state, entry, node, timing);
    if (failure !== undefined) return stopped(sorted, failure, timing.now, entry.name);
    const readyMs = timing.now - (entry.readySinceMs ?? Infinity);
    if (node.health === 'ready' && readyMs >= timing.minReadyMs) done.push(entry.name);
    else starting.push(entry);
  }
  const changedAtMs = starting.length < sorted.starting.length ? timing.now : update.changedAtMs;
  return { ...sorted, starting, done, changedAtMs };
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
  const sort = ({ slot: row, machine, name }: JudgedNode): void => {
    const { slot } = row;
    const entry = wasStarting.get(slot);
    const old = wasPending.get(slot);
    const finished = wasDone.get(slot);
    // Healing keeps a slot's settings, so a healed machine may still need its replacement.
    const isDue = old === name || (old !== undefined && slotChanges(state, row).length > 0);
    const isSelected = isDue && (update.pools.length === 0 || staysEmpty(state, row, machine));
    if (isSelected || needsUpdate(machine)) {
      pending.push(name);
    } else if (entry !== undefined) {
      // The failure of an older revision says nothing about the current one.
      const isOfOldRevision = needsUpdate(state.machines.get(entry.name));
      starting.push(isOfOldRevision ? watched(machine, now) : entry);
    } else if (old !== undefined) {
      // Healing has replaced the old machine, or its revision is the current one again.
      if (old !== name || machine.state !== 'serving') starting.push(watched(machine, now));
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
  const { machine, slot, report } = node;
  const { name, isRestart } = entry;
  const subject = isRestart ? name : `The new machine ${name}`;
  if (node.name !== name || machine.state === 'dead') {
    const reason = state.machines.get(name)?.reason ?? state.redeployments.get(node.name)?.reason;
    return `${subject} has ended (${reason}).`;
  }
  if (slot.held) return `${subject} could not start (${machine.reason}).`;
  const { count = 0, reason } = machine.failedStarts ?? {};
  if (count - entry.failedStarts >= MAX_FAILED_STARTS) return `${subject} could not start (${reason}).`;
  if ((report?.program?.starts ?? 0) - (entry.firstProgramStart ?? Infinity) >= MAX_RESTARTS)
    return `The new program on ${name} keeps failing.`;
  if (node.health === 'ready' || !isLate(entry.sinceMs, timing)) return undefined;
  return `${subject} did not become healthy within ${formatTime(timing.deadlineMs)}. It ${node.status}.`;
}

/** Whether the deadline has passed for a wait that began at `fromMs`. */
export function isLate(fromMs: number, { deadlineMs, sinceMs, now }: Timing): boolean {
  return now - Math.max(fromMs, sinceMs) > deadlineMs;
}
