/** Judges the entries of `expect.metrics`. A metric without a value never passes. */
import {
  type Condition,
  formatMetric,
  formatTime,
  isOwnMetric,
  judgesWholeRun,
  type MetricExpectation,
  metricNamed,
  type RunMetricName,
} from '@skep/contract';
import { describeCondition, isMet } from './conditions.ts';
import type { Expectation, Finding } from './expectations.ts';
import { isStale, measure } from './observe/sampled-metrics.ts';

/** Max time from the last sample to the end of a time window. Long windows allow a tenth of their length. */
const MAX_UNSEEN_MS = 3_000;

interface Point {
  readonly atMs: number;
  readonly value: number;
}

export function metricExpectation(plan: MetricExpectation): Expectation {
  return judgesWholeRun(plan)
    ? ofWholeRun(plan, plan.metric as RunMetricName)
    : overTime(plan as MetricExpectation & Condition);
}

function ofWholeRun(plan: MetricExpectation, metric: RunMetricName): Expectation {
  return {
    name: metric,
    evaluate({ isSettled, runMetrics }) {
      if (!isSettled) return { outcome: 'undecided', detail: 'the run has not finished' };
      const metrics = runMetrics();
      const value = metrics[metric];
      const recorded =
        value === undefined && isOwnMetric(metric) ? Object.keys(metrics).filter(isOwnMetric) : [];
      const hint = recorded.length > 0 ? ` (the run has ${recorded.join(', ')})` : '';
      return {
        outcome: isMet(plan, value) ? 'passed' : 'failed',
        detail: `${show(plan, value)}${hint}, expected ${describeCondition(plan)}`,
      };
    },
  };
}

function overTime(plan: MetricExpectation & Condition): Expectation {
  const { fromMs = 0, withinMs } = plan;
  const untilMs = withinMs === undefined ? plan.untilMs : fromMs + withinMs;
  const mode = withinMs === undefined ? (plan.holds ?? 'atEnd') : 'within';
  let [count, sum] = [0, 0];
  let last: number | undefined;
  let sampledAtMs = fromMs;
  let staleAtMs: number | undefined;
  let firstInside: Point | undefined;
  let firstOutside: Point | undefined;

  const finding = (outcome: Finding['outcome'], measured: string): Finding => ({
    outcome,
    detail: `${measured}, expected ${describeCondition(plan)} ${describeTimes(plan)}`,
  });
  const at = ({ atMs, value }: Point) => `${show(plan, value)} at ${formatMetric(atMs, 'ms')}`;
  const compare = (value: number | undefined) =>
    finding(isMet(plan, value) ? 'passed' : 'failed', show(plan, value));

  const gapInSamples = () => {
    const needsAllSamples = mode !== 'atEnd' && mode !== 'within';
    if (staleAtMs !== undefined && (needsAllSamples || staleAtMs === sampledAtMs))
      return `nodes did not report at ${formatMetric(staleAtMs, 'ms')} (leave them out with of, from or until)`;
    if (untilMs !== undefined && untilMs - sampledAtMs > Math.max(MAX_UNSEEN_MS, (untilMs - fromMs) / 10))
      return `no sample after ${formatMetric(sampledAtMs, 'ms')} (decrease sampleInterval)`;
    return count === 0 ? 'no sample had a value' : undefined;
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
      if (breach) return finding(isClosed ? 'failed' : 'undecided', at(breach));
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
  if (fromMs !== undefined) words.push(`from ${formatTime(fromMs)}`);
  if (untilMs !== undefined) words.push(`until ${formatTime(untilMs)}`);
  return words.join(' ');
}
