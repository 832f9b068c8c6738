/** Refuses the expectations that Skep could not judge as docs/reference/verdicts.md promises. */
import { isProgram } from '../cluster/kinds.ts';
import { isOwnMetric, parseOwnMetric } from '../study/metric-format.ts';
import { isRunMetric } from '../study/metrics.ts';
import { type MetricExpectation, windowFields } from './conditions.ts';
import { broken, type Contradiction } from './contradiction.ts';
import { fileField } from './file-form.ts';
import type { ScenarioPlan } from './scenario.ts';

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

export function windowProblems(
  { limitMs, timeline, hunt }: ScenarioPlan,
  expectation: MetricExpectation,
): Contradiction[] {
  const { metric, holds, withinMs, untilMs, missing } = expectation;
  const isRecovery = expectation.fromMs === 'lastFault';
  const fromMs = typeof expectation.fromMs === 'number' ? expectation.fromMs : 0;
  const [unusable] = broken(
    [
      missing !== undefined && !isOwnMetric(metric),
      'missing',
      'only the metric of a program or a strategy has this: remove it',
    ],
    [
      (isRecovery || fromMs > 0) && isOwnMetric(metric) && parseOwnMetric(metric).percent !== undefined,
      'from',
      'a percentile covers all observations since the start: remove this, or observe later ones under another name',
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
  if (isRunMetric(metric) && !isOwnMetric(metric)) {
    return windowFields
      .filter((key) => expectation[key] !== undefined)
      .map((key) => ({
        path: [fileField(key).name],
        message: `the metric ${metric} has one value for the whole run: remove this field`,
      }));
  }
  const endMs = untilMs ?? fromMs + (withinMs ?? 0);
  // The nodes' reports about the end of the window arrive after it.
  const judgedAtMs = endMs > 0 && isOwnMetric(metric) ? endMs + 3_000 : endMs;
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
