/**
 * The judge of `expect.metrics`: a pure function of the nodes' histories. It waits until the time window is over, makes
 * sure that the samples cover the window, and then looks at the part of the history that the expectation asks about.
 */
import { isOwnMetric, isTrafficMetric } from '@skep/contract';
import { combine, isPresent, partsOf, type Reading, valuesIn } from '../../evidence/readings.ts';
import {
  findBreach,
  findLack,
  findSilence,
  inBounds,
  judgeMoment,
  judgeNumber,
  withNotes,
} from '../moment.ts';
import { doubt, type Judgement, undecided } from '../reasons.ts';
import { lastEntryMs, replayBreaches, seesEveryValue } from './crossings.ts';
import type { History } from './history.ts';

/** Max time from the last sample to the end of a time window. Long windows allow a tenth of their length. */
const MAX_UNSEEN_MS = 3_000;
/** An agent reports a skipped crossing within this time. */
const SKIP_MS = 2_000;
/** An agent skips no crossing before it has reported this many. See node-agent/src/basics/metric-watch.ts. */
const MIN_CROSSINGS_TO_SKIP = 40;
/** A fault shows in the reports within this time. */
const FAULT_DELAY_MS = 2_000;

export interface RunProgress {
  readonly nowMs: number;
  /** True once the timeline will perform no more actions. */
  readonly timelineDone: boolean;
  /** True if the timeline, the downloads and the healing are all over, or the run has reached its limit. */
  readonly isSettled: boolean;
  /** The end of the last fault, and the time that its effects may need to show. */
  readonly healing: { readonly lastEndMs: number | undefined; readonly settleMs: number };
}

export function judge(history: History, run: RunProgress): Judgement {
  const { plan, firstPass } = history;
  if (plan.fromMs === 'lastFault') return judgeRecovery(history, run);
  // `within` needs only one good moment, so it does not wait for the end of its window.
  if (firstPass?.judgement.reason.kind === 'in-bounds') {
    const isLost = isOwnMetric(plan.metric) && history.now.outcome === 'failed';
    const reason = { ...firstPass.judgement.reason, reachedAtMs: firstPass.atMs, isLost };
    return { ...firstPass.judgement, reason };
  }
  const failure = firstFailure(history);
  if (!isWindowOver(history, run))
    return failure ? { ...failure, outcome: 'undecided' } : undecided('window-open');
  if (asksOnlyAboutEnd(history)) return findGap(history) ?? judgeEnd(history);
  // A failure stands even if other parts of the window are unknown.
  if (failure !== undefined) return withSkipped(failure, history);
  return findGap(history) ?? withSkipped(judgeWindow(history), history);
}

/** True for `atEnd`, and for `within`, whose last chance is the end of its window. */
const asksOnlyAboutEnd = ({ plan: { holds = 'atEnd' } }: History) => holds === 'atEnd';

/** A report arrives some time after it was made. So the window is over only when the nodes have reported past it. */
function isWindowOver(history: History, { nowMs, isSettled }: RunProgress): boolean {
  const { fromMs, untilMs, reportedUntilMs } = history;
  // A verdict about the end does not wait long for a silent node. `judgeEnd` names that node instead.
  const waitedUntilMs = untilMs === Infinity ? nowMs : nowMs - MAX_UNSEEN_MS;
  const knownUntilMs = asksOnlyAboutEnd(history) ? Math.max(reportedUntilMs, waitedUntilMs) : reportedUntilMs;
  if (untilMs === Infinity) return isSettled && knownUntilMs >= fromMs;
  return knownUntilMs >= untilMs + (history.changes.length >= MIN_CROSSINGS_TO_SKIP ? SKIP_MS : 0);
}

/** Whether an agent has left out crossings between these times, because they came too fast. */
function hasSkipped({ changes }: History, fromMs: number, untilMs: number): boolean {
  return changes.some(({ skipped, atMs }) => skipped && atMs >= fromMs && atMs <= untilMs + SKIP_MS);
}

/** The earliest failure that the changes or the samples show. */
function firstFailure(history: History): Judgement | undefined {
  const { plan, changes, sampledFailure } = history;
  const [breach] = replayBreaches(plan, changes, history);
  if (breach === undefined || sampledFailure === undefined) return breach ?? sampledFailure;
  return breach.violation!.atMs <= sampledFailure.violation!.atMs ? breach : sampledFailure;
}

/** Says why the samples do not cover the window. */
function findGap(history: History): Judgement | undefined {
  const { plan, fromMs, untilMs, last, lastSilentMs } = history;
  const atMs = last?.atMs ?? fromMs;
  const endsUnseen =
    untilMs !== Infinity && untilMs - atMs > Math.max(MAX_UNSEEN_MS, (untilMs - fromMs) / 10);
  if (isOwnMetric(plan.metric))
    return endsUnseen || last === undefined ? doubt('no-sample', { atMs }) : undefined;
  // Skep computes a metric of the whole cluster itself. If that has no value, the nodes have not failed.
  if (lastSilentMs !== undefined && (lastSilentMs === atMs || !asksOnlyAboutEnd(history)))
    return doubt('silent-cluster', { atMs: lastSilentMs });
  if (endsUnseen) return doubt('no-sample', { atMs });
  return history.samplesWithValue === 0 ? doubt('empty-samples') : undefined;
}

/**
 * Rule 4: judges the end of the window. Unless the changes show it, a node's value at that time is unknown. Its
 * reports before and after the end must then give the same outcome.
 */
function judgeEnd(history: History): Judgement {
  const { plan, untilMs, expiry } = history;
  const ends = [...history.nodes.values()].flatMap(({ beforeEnd, afterEnd }) =>
    beforeEnd === undefined ? [] : possibleEnds(history, beforeEnd, afterEnd),
  );
  const [before, after] = [ends.map((each) => each.before), ends.map((each) => each.after)];
  const endMs = untilMs === Infinity ? history.last!.atMs : untilMs;
  const judgement = judgeMoment(plan, before, endMs);
  if (judgement.outcome === 'not-judged') return judgement;
  const expired = expiry.judge(before, endMs);
  // A broken bound says more than the age of a value.
  if (expired !== undefined && (judgement.outcome === 'passed' || expired.outcome === 'undecided'))
    return judgement.outcome === 'passed' ? expired : { ...judgement, outcome: 'undecided' };
  // A later report cannot undo a pass of `within`, if that pass has values from after the last fault.
  const isCurrent = !before.some((each) => isPresent(each) && expiry.predatesFault(each, endMs));
  if (plan.withinMs !== undefined && judgement.outcome === 'passed' && isCurrent) return judgement;
  return judgement.outcome === judgeMoment(plan, after, endMs).outcome ? judgement : doubt('near-deadline');
}

/** The two states that a node can have had at the end of the window. They are the same if its state is known. */
function possibleEnds(history: History, beforeEnd: Reading, afterEnd: Reading | undefined) {
  const { plan, changes, faults, untilMs, expiry } = history;
  const { slot } = beforeEnd;
  const { name } = partsOf(plan.metric);
  const change = changes.findLast(
    (each) => each.slot === slot && each.atMs > beforeEnd.atMs && each.atMs <= untilMs,
  );
  const before: Reading =
    change?.value === undefined
      ? beforeEnd
      : { ...beforeEnd, life: 'running', values: { [name]: change.value } };
  // A metric of the whole cluster exists only at samples, so its last sample is exact.
  if (afterEnd === undefined || !isOwnMetric(plan.metric)) return { before, after: before };
  const hasLateFault = faults.some(
    ({ nodes, atMs }) => nodes.includes(slot) && atMs > beforeEnd.atMs - FAULT_DELAY_MS && atMs < untilMs,
  );
  if (!isPresent(afterEnd)) return { before, after: hasLateFault ? afterEnd : before };
  const hasAllChanges =
    seesEveryValue(plan, changes) && !isTrafficMetric(name) && !hasSkipped(history, beforeEnd.atMs, untilMs);
  const hasValue =
    change === undefined ? !expiry.predatesFault(beforeEnd, untilMs) : change.value !== undefined;
  return { before, after: hasAllChanges && hasValue ? before : afterEnd };
}

/** Judges `always`, `never` and `onAverage` if no single value has failed. A pass still needs evidence from all nodes. */
function judgeWindow(history: History): Judgement {
  const { plan, changes, fromMs, untilMs } = history;
  const { readings, atMs } = history.last!;
  const averages = [...history.totals].map(([slot, { sum, count }]) => ({ slot, value: sum / count }));
  const isAverage = plan.holds === 'onAverage';
  const counted = readings.filter(isPresent);
  // Values from before the window give no average.
  const lacking =
    isAverage && averages.length === 0 ? counted : counted.filter((each) => !history.hasHadValue(each));
  const problem =
    history.sampledSilence ??
    findSilence(readings, atMs) ??
    findLack(plan, { counted, lacking, all: readings }, atMs) ??
    history.expiry.judge(readings, untilMs === Infinity ? atMs : untilMs) ??
    findFinishedSupport(history);
  if (problem !== undefined) return problem;
  if (!isOwnMetric(plan.metric)) {
    if (isAverage) return judgeNumber(plan, averages[0]!.value);
    return { outcome: 'passed', reason: { kind: 'held', every: 'sample', count: history.samplesWithValue } };
  }
  if (isAverage) return findBreach(plan, averages, atMs) ?? inBounds(averages);
  if (!seesEveryValue(plan, changes)) return doubt('sampled-sum');
  return hasSkipped(history, fromMs, untilMs)
    ? doubt('too-many-crossings')
    : { outcome: 'passed', reason: { kind: 'held', every: 'value' } };
}

/**
 * A leader that has exited keeps `isLeader: 1`, and a shell can hide that it crashed. So a lasting lower bound on a sum
 * must also hold for the nodes that still run.
 */
function findFinishedSupport({ plan, last }: History): Judgement | undefined {
  if (partsOf(plan.metric).combination !== 'sum' || plan.holds === 'never' || plan.missing === 'ignore')
    return undefined;
  const withLife = (wanted: Reading['life']) => last!.readings.filter(({ life }) => life === wanted);
  const [running, finished] = [withLife('running'), withLife('finished')];
  const sum = combine(plan.metric, valuesIn(plan.metric, running));
  if (finished.length === 0 || findBreach({ ...plan, atMost: undefined }, sum) === undefined)
    return undefined;
  return doubt('finished-nodes', { slots: finished.map(({ slot }) => slot) });
}

function withSkipped(judgement: Judgement, { skipped, last }: History): Judgement {
  const { notes } = withNotes(judgement, [...skipped], last?.readings ?? []);
  return { ...judgement, notes: { ...notes!, isSkippedAtTimes: true } };
}

/** After the last fault, the metric must reach its bounds in time, and then stay inside them until the end. */
function judgeRecovery(
  history: History,
  { nowMs, timelineDone, isSettled, healing }: RunProgress,
): Judgement {
  const { plan, changes, now, passingSinceMs, reportedUntilMs } = history;
  const { lastEndMs, settleMs } = healing;
  if (!timelineDone || lastEndMs === undefined) return { ...undecided('timeline-open'), recovery: {} };
  const dueMs = Math.round(lastEndMs + plan.withinMs!);
  if (passingSinceMs === undefined || now.reason.kind !== 'in-bounds') {
    if (reportedUntilMs <= dueMs) return { ...now, outcome: 'undecided', violation: undefined, recovery: {} };
    return { ...now, violation: { ...now.violation, atMs: dueMs }, recovery: {} };
  }
  // The value may have left its bounds between two samples that passed. The recovery then counts from the end of that spike.
  const window = { fromMs: Math.max(passingSinceMs, lastEndMs), untilMs: Infinity, reportedUntilMs };
  const breach = [...replayBreaches(plan, changes, window)].at(-1)?.reason;
  const spike = breach?.kind === 'wrong-value' ? breach : undefined;
  const spikeEndMs = spike && (changes.find(({ atMs }) => atMs > spike.atMs!) ?? spike).atMs;
  const recoveredAtMs = Math.max(lastEndMs, lastEntryMs(plan, changes) ?? passingSinceMs, spikeEndMs ?? 0);
  const recovery = { tookMs: Math.round(recoveredAtMs - lastEndMs) };
  const reason = { kind: 'recovery', ...recovery, spike } as const;
  if (recoveredAtMs > dueMs) return { outcome: 'failed', reason, violation: { atMs: dueMs }, recovery };
  const { readings, atMs } = history.last!;
  const expiredAtDeadline = dueMs < atMs ? history.expiry.judge(readings, dueMs) : undefined;
  if (expiredAtDeadline !== undefined) return { ...expiredAtDeadline, recovery: {} };
  // The values may look good only because the fault has not shown its effect yet.
  if (!isSettled || nowMs - recoveredAtMs < settleMs)
    return { ...undecided('recovery-unconfirmed'), recovery: {} };
  const expired = history.expiry.judge(readings, atMs);
  // The node may still print in time for the deadline.
  if (expired !== undefined)
    return { ...expired, ...(atMs < dueMs && { outcome: 'undecided' }), recovery: {} };
  const support = findFinishedSupport(history);
  if (support !== undefined) return { ...support, recovery: {} };
  if (hasSkipped(history, dueMs, Infinity)) return { ...doubt('too-many-crossings'), recovery: {} };
  return { ...now, reason: { ...reason, range: now.reason.range }, recovery };
}
