/** Refuses the expectations that Skep could not judge as docs/reference/verdicts.md promises. */
import { isProgram } from '../cluster/kinds.ts';
import { isOwnMetric, parseOwnMetric } from '../study/metric-format.ts';
import { isMessageMetric, isRunMetric, mayHaveWindow, mayUseObservations } from '../study/metrics.ts';
import type { MeasureEntry } from './answers.ts';
import { type MetricExpectation, windowFields, windowOf } from './conditions.ts';
import { broken, type Contradiction } from './contradiction.ts';
import { fileField } from './file-form.ts';
import type { ScenarioPlan } from './scenario.ts';

/** The nodes' reports about the end of a window arrive up to this long after it. */
const REPORT_DELAY_MS = 3_000;

/** `always` and `never` promise to see every value. The agents can report that only for some combinations. */
export function samplingProblems({ metric, holds }: MetricExpectation): Contradiction[] {
  if (!isOwnMetric(metric) || (holds !== 'always' && holds !== 'never')) return [];
  const { group, name, combination = 'max' } = parseOwnMetric(metric);
  return broken([
    !['min', 'max', 'sum'].includes(combination),
    'holds',
    `Skep only samples .${combination}, so it could miss a violation: remove this field to judge the end, or ` +
      `print ${name} as a metric and put the bound on each node, as in metric: ${group}.${name}`,
  ]);
}

/** Skep sees a rise by comparing two samples, so the deadline must leave time for both. */
export function growthProblems({ sampleIntervalMs }: ScenarioPlan, plan: MetricExpectation): Contradiction[] {
  const { metric, grows, atLeast, atMost, holds = 'atEnd', withinMs = Infinity } = plan;
  if (!grows) return [];
  const isCounter = isOwnMetric(metric) && (parseOwnMetric(metric).combination ?? 'sum') === 'sum';
  return broken(
    [!isCounter, 'metric', 'grows needs a counter of a group, such as client.writes or client.writes.sum'],
    [
      (atLeast ?? atMost) !== undefined,
      'grows',
      'this replaces the bounds: put them into another expectation',
    ],
    [holds !== 'atEnd', 'holds', 'grows judges the end or a deadline: remove this field'],
    [withinMs < 5_000, 'within', 'Skep needs at least 5s to see a counter rise'],
    [sampleIntervalMs > 2_000, 'grows', 'this needs frequent samples: set sampleInterval to at most 2s'],
  );
}

export function waitProblems({ waitFor = [], cluster }: ScenarioPlan): Contradiction[] {
  return waitFor.flatMap((name) => {
    const group = cluster.groups?.[name];
    const ready = group?.ready;
    return broken(
      [!isProgram(group ?? {}), 'waitFor', `there is no group of programs with the name ${name}`],
      [
        !!(ready?.tcp ?? ready?.http),
        'waitFor',
        `${name} is ready by a port, so it is a server and must not end`,
      ],
    );
  });
}

/** The problems of `from` and `until` for a value that Skep computes from observations or messages. */
export function eventWindowProblems(
  { limitMs, messages }: ScenarioPlan,
  { metric, fromMs, untilMs }: MeasureEntry,
): Contradiction[] {
  if ((fromMs ?? untilMs) === undefined) return [];
  const waitMs = isMessageMetric(metric) ? (messages?.withinMs ?? 0) : 0;
  return broken(
    [
      !mayHaveWindow(metric),
      fromMs === undefined ? 'until' : 'from',
      'only messages and observations have windows: use a metric such as reach, app.hops.p95, .mean or .count',
    ],
    [untilMs !== undefined && untilMs <= (fromMs ?? 0), 'until', 'the time window is empty: increase until'],
    [
      (untilMs ?? fromMs!) + waitMs + REPORT_DELAY_MS > limitMs,
      '',
      'the run ends before it can judge this time window: increase limit',
    ],
  );
}

export function windowProblems(plan: ScenarioPlan, expectation: MetricExpectation): Contradiction[] {
  const { limitMs, timeline, hunt } = plan;
  const { metric, holds, withinMs, untilMs, missing } = expectation;
  const isRecovery = expectation.fromMs === 'lastFault';
  const fromMs = typeof expectation.fromMs === 'number' ? expectation.fromMs : 0;
  const hasEventWindow = windowOf(expectation) !== undefined;
  const isObserved = mayUseObservations(metric) && !metric.endsWith('.mean');
  const [unusable] = broken(
    [
      missing !== undefined && !isOwnMetric(metric),
      'missing',
      'only the metric of a program or a strategy has this: remove it',
    ],
    [
      (isRecovery || fromMs > 0) && isObserved && !hasEventWindow,
      'from',
      'for observations, this must be a time, and the entry can have no within, holds or of: remove one of them',
    ],
    [
      metric === 'recoveryTime',
      'metric',
      'to limit this time, give another metric within and from: lastFault',
    ],
    [
      isRecovery && withinMs === undefined,
      'from',
      'add the time that the recovery may take, such as within: 20s',
    ],
    [
      isRecovery &&
        !hunt &&
        !timeline.some(({ fault, upgrade, churn }) => fault ?? upgrade ?? churn?.returnAfterMs),
      'from',
      'there is no fault: add one to the timeline',
    ],
  );
  if (unusable !== undefined) return [unusable];
  if (hasEventWindow) return eventWindowProblems(plan, expectation as MeasureEntry);
  if (isRunMetric(metric) && !isOwnMetric(metric)) {
    const isAllowed = (key: string) =>
      isMessageMetric(metric) && (key === 'untilMs' || (key === 'fromMs' && !isRecovery));
    return windowFields
      .filter((key) => expectation[key] !== undefined && !isAllowed(key))
      .map((key) => ({
        path: [fileField(key).name],
        message: `the metric ${metric} has one value for the whole run: remove this field`,
      }));
  }
  const endMs = untilMs ?? fromMs + (withinMs ?? 0);
  const judgedAtMs = endMs > 0 && isOwnMetric(metric) ? endMs + REPORT_DELAY_MS : endMs;
  return broken(
    [
      withinMs !== undefined && (holds ?? untilMs) !== undefined,
      'within',
      'use within without holds and until',
    ],
    [untilMs !== undefined && untilMs <= fromMs, 'until', 'the time window is empty: increase until'],
    [judgedAtMs > limitMs, '', 'the run ends before it can judge this time window: increase limit'],
  );
}
