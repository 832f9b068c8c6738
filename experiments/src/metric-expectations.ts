/** Judges the entries of `expect.metrics`. A metric without a value never passes. */
import {
  type ExpectationOutcome,
  formatMetric,
  formatTime,
  isOwnMetric,
  isRunMetric,
  judgesWholeRun,
  type MetricExpectation,
  metricNamed,
  type OwnMetric,
  parseOwnMetric,
  type RunMetricName,
  type Watches,
} from '@skep/contract';
import { boundsOf, describeCondition, isMet } from './conditions.ts';
import type { Expectation, Finding } from './expectations.ts';
import {
  countsFlags,
  type Judgement,
  judgeMoment,
  MetricHistory,
  type Reading,
  seesEveryValue,
} from './node-metrics.ts';
import {
  isStale,
  measure,
  type SampledCondition,
  type Sources,
  selectedBy,
} from './observe/sampled-metrics.ts';

/** Max time from the last sample to the end of a time window. Long windows allow a tenth of their length. */
const MAX_UNSEEN_MS = 3_000;

interface Point {
  readonly atMs: number;
  readonly value: number;
}

type OwnPlan = MetricExpectation & { readonly metric: OwnMetric };

export function metricExpectation(plan: MetricExpectation, reportIntervalMs: number): Expectation {
  const { metric, fromMs = 0 } = plan;
  const isOwn = isOwnMetric(metric);
  const history = isOwn ? new MetricHistory({ ...plan, metric }, reportIntervalMs) : undefined;
  if (fromMs === 'lastFault') return recovery(plan, history);
  if (isOwn) return ofNodes({ ...plan, metric }, fromMs, history!);
  return isRunMetric(metric) ? ofWholeRun(plan, metric) : overTime({ ...plan, metric }, fromMs);
}

/** The bounds whose crossings the agents must report. */
export function watchesOf(plans: readonly MetricExpectation[]): Watches {
  return plans.flatMap((plan) => {
    const { metric, holds, withinMs, untilMs } = plan;
    const hasDeadline = (withinMs ?? untilMs) !== undefined;
    if (!isOwnMetric(metric) || !(holds === 'always' || holds === 'never' || hasDeadline)) return [];
    const { group, name } = parseOwnMetric(metric);
    if (countsFlags({ ...plan, metric }))
      return [0, 1].map((flag) => ({ group, name, atLeast: flag, atMost: flag }));
    return seesEveryValue({ ...plan, metric }) ? { group, name, ...boundsOf(plan) } : [];
  });
}

/** The run metric `recoveryTime`, unless a metric did not recover. */
export function recoveryTimeOf(outcomes: readonly ExpectationOutcome[]): Record<string, number> {
  const recoveryTime = Math.max(
    ...outcomes.flatMap(({ recovery }) => (recovery ? (recovery.tookMs ?? Infinity) : [])),
  );
  return Number.isFinite(recoveryTime) ? { recoveryTime } : {};
}

function findingOf(
  plan: MetricExpectation,
  { text, ...rest }: Omit<Finding, 'detail'> & { text: string },
): Finding {
  const times = judgesWholeRun(plan) ? '' : ` ${describeTimes(plan)}`;
  return { ...rest, detail: `${text}, expected ${describeCondition(plan)}${times}` };
}

/** Returns a function that passes the new crossings and readings to `history`, and returns the readings. */
function follow(plan: OwnPlan, history: MetricHistory) {
  const { name } = parseOwnMetric(plan.metric);
  let taken = 0;
  return (atMs: number, sources: Sources, isInWindow: boolean): Reading[] => {
    const { crossings } = sources.nodeValues;
    const includes = selectedBy(plan, sources);
    const readings = sources.nodeValues.of(plan.metric).filter(({ slot }) => includes(slot));
    history.sample(
      readings,
      atMs,
      isInWindow,
      crossings.slice(taken).filter((each) => each.name === name),
    );
    taken = crossings.length;
    return readings;
  };
}

/** Judges the metric of a program or a strategy by the rules of node-metrics.ts. */
function ofNodes(plan: OwnPlan, fromMs: number, history: MetricHistory): Expectation {
  const { withinMs, holds = 'atEnd' } = plan;
  const { untilMs } = history;
  const take = follow(plan, history);
  /** How long the verdict waits for reports that were made before the end of the window. */
  const maxWaitMs = holds !== 'atEnd' ? Infinity : untilMs === Infinity ? 0 : MAX_UNSEEN_MS;
  let sampledAtMs: number | undefined;
  let reached: Judgement | undefined;
  let isLost = false;
  return {
    name: plan.metric,
    sample(atMs, sources) {
      const isInWindow = atMs >= fromMs && atMs <= untilMs;
      const readings = take(atMs, sources, isInWindow && holds !== 'atEnd');
      if (reached) isLost = judgeMoment(plan, readings, atMs).outcome === 'failed';
      if (!isInWindow) return;
      sampledAtMs = atMs;
      const moment = withinMs === undefined || reached ? undefined : judgeMoment(plan, readings, atMs);
      if (moment?.outcome === 'passed')
        reached = { ...moment, text: `${moment.text} at ${formatMetric(atMs, 'ms')}` };
    },
    evaluate({ nowMs, isSettled }) {
      const warning = isLost ? ', but no longer at the end (`within` needs only one moment)' : '';
      if (reached) return findingOf(plan, { ...reached, text: reached.text + warning });
      const knownUntilMs = Math.max(history.reportedUntilMs, nowMs - maxWaitMs);
      if (!(untilMs === Infinity ? isSettled && knownUntilMs >= fromMs : knownUntilMs >= untilMs)) {
        const { text = 'the time window is still open', violation } =
          history.firstFailure(fromMs, untilMs) ?? {};
        return findingOf(plan, { outcome: 'undecided', text, ...(violation && { violation }) });
      }
      const gap = gapBefore(untilMs, fromMs, sampledAtMs);
      const endMs = untilMs === Infinity ? (sampledAtMs ?? nowMs) : untilMs;
      const judgement = holds === 'atEnd' ? history.judgeEnd(endMs) : history.judge(fromMs, untilMs);
      const isCertain = gap === undefined || (holds !== 'atEnd' && history.firstFailure(fromMs, untilMs));
      return findingOf(plan, isCertain ? judgement : { outcome: 'not-judged', text: gap });
    },
  };
}

/** Says why the samples do not show the end of a time window. */
function gapBefore(untilMs: number, fromMs: number, sampledAtMs: number | undefined): string | undefined {
  const isNear =
    untilMs === Infinity ||
    untilMs - (sampledAtMs ?? fromMs) <= Math.max(MAX_UNSEEN_MS, (untilMs - fromMs) / 10);
  if (isNear && sampledAtMs !== undefined) return undefined;
  return `no sample after ${formatMetric(sampledAtMs ?? fromMs, 'ms')} (decrease sampleInterval)`;
}

/** After the last fault, the metric must reach its bounds in time, and then stay inside them until the end. */
function recovery(plan: MetricExpectation, history: MetricHistory | undefined): Expectation {
  const take = history && follow(plan as OwnPlan, history);
  let now: Judgement = { outcome: 'not-judged', text: 'no sample' };
  /** The first of the samples that have all been inside the bounds since. */
  let goodSinceMs: number | undefined;
  return {
    name: plan.metric,
    sample(atMs, sources) {
      if (take) now = judgeMoment(plan as OwnPlan, take(atMs, sources, false), atMs);
      else {
        const value = isStale(plan as SampledCondition, sources)
          ? undefined
          : measure(plan as SampledCondition, sources);
        now = { outcome: isMet(plan, value) ? 'passed' : 'failed', text: show(plan, value) };
      }
      goodSinceMs = now.outcome === 'passed' ? (goodSinceMs ?? atMs) : undefined;
    },
    evaluate({ nowMs, timelineDone, isSettled, healing: { lastEndMs, settleMs } }) {
      const open = (text: string) => findingOf(plan, { outcome: 'undecided', text, recovery: {} });
      if (!timelineDone || lastEndMs === undefined) return open('the timeline has not finished');
      const dueMs = Math.round(lastEndMs + plan.withinMs!);
      if (goodSinceMs === undefined) {
        const violation = { ...now.violation, atMs: dueMs };
        return (history?.reportedUntilMs ?? nowMs) <= dueMs
          ? open(now.text)
          : findingOf(plan, { ...now, violation, recovery: {} });
      }
      const spike = [...(history?.breaches(Math.max(goodSinceMs, lastEndMs), Infinity) ?? [])].at(-1);
      const sinceMs = Math.max(lastEndMs, history?.lastReturnMs ?? goodSinceMs, spike?.violation?.atMs ?? 0);
      const tookMs = Math.round(sinceMs - lastEndMs);
      const text = `${spike ? `${spike.text}, so it ` : ''}recovered after ${formatMetric(tookMs, 'ms')}`;
      if (sinceMs > dueMs)
        return findingOf(plan, { outcome: 'failed', text, violation: { atMs: dueMs }, recovery: { tookMs } });
      // The values may look good only because the fault has not shown its effect yet.
      if (!isSettled || nowMs - sinceMs < settleMs)
        return open('the run ended too soon to confirm the recovery (increase limit)');
      return findingOf(plan, { outcome: 'passed', text: `${text}, with ${now.text}`, recovery: { tookMs } });
    },
  };
}

function ofWholeRun(plan: MetricExpectation, metric: RunMetricName): Expectation {
  return {
    name: metric,
    evaluate({ isSettled, runMetrics }) {
      if (!isSettled) return { outcome: 'undecided', detail: 'the run has not finished' };
      const value = runMetrics()[metric];
      return findingOf(plan, { outcome: isMet(plan, value) ? 'passed' : 'failed', text: show(plan, value) });
    },
  };
}

function overTime(plan: MetricExpectation & SampledCondition, fromMs: number): Expectation {
  const { withinMs } = plan;
  const untilMs = withinMs === undefined ? plan.untilMs : fromMs + withinMs;
  const mode = withinMs === undefined ? (plan.holds ?? 'atEnd') : 'within';
  let [count, sum] = [0, 0];
  let last: number | undefined;
  let sampledAtMs = fromMs;
  let staleAtMs: number | undefined;
  let firstInside: Point | undefined;
  let firstOutside: Point | undefined;

  const finding = (outcome: Finding['outcome'], text: string) => findingOf(plan, { outcome, text });
  const at = ({ atMs, value }: Point) => `${show(plan, value)} at ${formatMetric(atMs, 'ms')}`;
  const compare = (value: number | undefined) =>
    finding(isMet(plan, value) ? 'passed' : 'failed', show(plan, value));

  const gapInSamples = () => {
    const needsAllSamples = mode !== 'atEnd' && mode !== 'within';
    if (staleAtMs !== undefined && (needsAllSamples || staleAtMs === sampledAtMs))
      return `nodes did not report at ${formatMetric(staleAtMs, 'ms')} (leave them out with of, from or until)`;
    return (
      gapBefore(untilMs ?? Infinity, fromMs, sampledAtMs) ??
      (count === 0 ? 'no sample had a value' : undefined)
    );
  };

  return {
    name: plan.metric,
    sample(atMs, sources) {
      if (atMs < fromMs || atMs > (untilMs ?? Infinity)) return;
      sampledAtMs = atMs;
      if (isStale(plan, sources)) {
        staleAtMs = atMs;
        return;
      }
      last = measure(plan, sources);
      if (last === undefined) return;
      count += 1;
      sum += last;
      if (isMet(plan, last)) firstInside ??= { atMs, value: last };
      else firstOutside ??= { atMs, value: last };
    },
    evaluate({ nowMs, isSettled }) {
      if (mode === 'within' && firstInside) return finding('passed', at(firstInside));
      const isClosed = untilMs === undefined ? isSettled && nowMs >= fromMs : nowMs >= untilMs;
      const breach = mode === 'never' ? firstInside : mode === 'always' ? firstOutside : undefined;
      if (breach)
        return {
          ...finding(isClosed ? 'failed' : 'undecided', at(breach)),
          violation: { atMs: breach.atMs },
        };
      if (!isClosed) return finding('undecided', 'the time window is still open');
      const gap = gapInSamples();
      if (gap !== undefined) return finding('not-judged', gap);
      if (mode === 'always' || mode === 'never') return finding('passed', `true in ${count} samples`);
      return compare(mode === 'onAverage' ? sum / count : last);
    },
  };
}

function show({ metric }: MetricExpectation, value: number | undefined): string {
  return value === undefined ? 'no value' : formatMetric(value, metricNamed(metric).unit);
}

const phrases = { always: 'at all times', never: 'at no time', atEnd: 'at the end', onAverage: 'on average' };

export function describeTimes({ withinMs, holds = 'atEnd', fromMs, untilMs }: MetricExpectation): string {
  const words = [withinMs === undefined ? phrases[holds] : `within ${formatTime(withinMs)}`];
  if (fromMs !== undefined)
    words.push(fromMs === 'lastFault' ? 'of the last fault’s end' : `from ${formatTime(fromMs)}`);
  if (untilMs !== undefined) words.push(`until ${formatTime(untilMs)}`);
  return words.join(' ');
}
