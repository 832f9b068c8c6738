/**
 * Load slows all nodes of a computer down. So it cannot explain why one node does nothing for long, while its peers work. See
 * docs/reference/verdicts.md#was-the-run-disturbed.
 */
import { type ExpectationOutcome, formatMetric, prefixOf, type TimeWindow } from '@skep/contract';
import { named } from '../basics/node-names.ts';
import { acknowledgedIn, type History, replay } from '../evidence/workload/checks.ts';
import { usualMs, type WorkloadEvidence } from '../evidence/workload/evidence.ts';
import type { RunEvidence } from './judge.ts';

/** A node is stuck after this time, and after this many times the time that its program has needed for the same work. */
const MIN_STUCK_MS = 30_000;
const USUAL_TIMES = 10;

/** The time in which a node did not do its work. */
interface Standstill extends TimeWindow {
  readonly words: string;
  readonly usualMs: number;
}

/** Whether a failure says that its node has not come back. */
export function isStandstill({ reason }: ExpectationOutcome): boolean {
  if (reason?.kind === 'program') return reason.cause === 'not-ready';
  return reason?.kind === 'workload' && Object.hasOwn(workOfProblem, reason.problem);
}

interface Work {
  readonly kind: 'add' | 'read';
  readonly words: string;
  /** The operations that show progress. */
  doneIn(history: History): History;
}

const catchingUp: Work = {
  kind: 'read',
  words: 'had read no new value',
  doneIn: (history) => [...replay(history).flatMap(({ read, added }) => (added.length > 0 ? [read] : []))],
};

const workOfProblem: Readonly<Record<string, Work>> = {
  'node-refuses': { kind: 'add', words: 'had acknowledged no add', doneIn: acknowledgedIn },
  'no-read': {
    kind: 'read',
    words: 'had answered no read',
    doneIn: (history) => [...replay(history).map(({ read }) => read)],
  },
  missing: catchingUp,
  diverged: catchingUp,
  'older-missing': catchingUp,
};

/** Adds the length of a node's standstill to a failure that was decided at `atMs`. If the node is stuck, load is no excuse. */
export function withStandstill(
  failure: ExpectationOutcome,
  atMs: number,
  evidence: RunEvidence,
): ExpectationOutcome {
  const slot = failure.violation?.slot;
  if (slot === undefined || !isStandstill(failure)) return failure;
  const standstill = standstillOf(failure, slot, atMs, evidence);
  if (standstill === undefined) return failure;
  const { fromMs, untilMs, words } = standstill;
  const period = { fromMs: untilMs - Math.max(MIN_STUCK_MS, USUAL_TIMES * standstill.usualMs), untilMs };
  // A fault may have kept the node from its work.
  const hadFault = evidence.nodes.faults.some(
    (fault) => fault.atMs < untilMs && fault.atMs + fault.forMs > period.fromMs,
  );
  const peers = fromMs > period.fromMs || hadFault ? [] : workingPeers(slot, period, evidence);
  const line = `${slot} ${words} for ${formatMetric(untilMs - fromMs, 'ms')}`;
  if (peers.length > 0)
    return {
      ...failure,
      detail: `${failure.detail}\n${line}, while ${named(peers)} worked`,
      holdsUnderLoad: true,
    };
  // The sentence of a workload already has its times.
  return failure.reason?.kind === 'program' ? { ...failure, detail: `${failure.detail}\n${line}` } : failure;
}

function standstillOf(
  { reason, violation }: ExpectationOutcome,
  slot: string,
  atMs: number,
  { programs, workload }: RunEvidence,
): Standstill | undefined {
  if (reason?.kind !== 'workload') {
    const fromMs = programs?.notReadySinceMs.get(slot);
    if (fromMs === undefined || fromMs > atMs) return undefined;
    const usualMs = programs!.longestStartMs.get(prefixOf(slot)) ?? 0;
    return { fromMs, untilMs: atMs, words: 'had not been ready', usualMs };
  }
  const { kind, words, doneIn } = workOfProblem[reason.problem]!;
  const { history } = workload!;
  const last = doneIn(history).findLast((each) => each.slot === slot);
  if (last === undefined) return undefined;
  // The adds end before the reads.
  const untilMs = kind === 'add' ? violation!.atMs : atMs;
  return { fromMs: last.endedMs, untilMs, words, usualMs: usualMs(history, kind) };
}

/** The other nodes of the group that worked in this period, under the same load. Empty unless those are most of them. */
function workingPeers(slot: string, period: TimeWindow, evidence: RunEvidence): string[] {
  const { nodes, programs, workload, crowdedUntilMs, stageOf } = evidence;
  const { fromMs, untilMs } = period;
  const wasCrowded = (node: string) => (crowdedUntilMs.get(node) ?? -Infinity) >= fromMs;
  const peers = nodes.histories.filter(
    (peer) => peer.slot !== slot && peer.group === prefixOf(slot) && stageOf(peer.slot) === 'present',
  );
  const working = peers.filter(({ slot: peer, states }) => {
    const during = states.filter((each) => each.untilMs >= fromMs && each.fromMs <= untilMs);
    const wasReady = during.every(({ state }) => state === 'ready') && !programs?.notReadySinceMs.has(peer);
    const hadSameLoad = wasCrowded(peer) || !wasCrowded(slot);
    return wasReady && hadSameLoad && (workload === undefined || hasServed(peer, period, workload));
  });
  return 2 * working.length > peers.length ? working.map((peer) => peer.slot) : [];
}

/** Whether a node has answered in both halves of the period, and has read the last value from before it. Separate clients speak for all nodes. */
function hasServed(
  slot: string,
  { fromMs, untilMs }: TimeWindow,
  { history, plan }: WorkloadEvidence,
): boolean {
  const own = prefixOf(slot) === plan.nodes ? history.filter((each) => each.slot === slot) : history;
  const answers = own.filter((each) => each.kind !== 'stop' && each.code === 0);
  const hasAnswered = (sinceMs: number, endMs: number) =>
    answers.some(({ endedMs }) => sinceMs <= endedMs && endedMs <= endMs);
  const middleMs = (fromMs + untilMs) / 2;
  const newest = acknowledgedIn(history).findLast(({ endedMs }) => endedMs <= fromMs);
  const hasCaughtUp = newest === undefined || replay(own).some(({ added }) => added.includes(newest.value));
  return hasAnswered(fromMs, middleMs) && hasAnswered(middleMs, untilMs) && hasCaughtUp;
}
