/** Refuses the expectations that Skep could not judge as docs/reference/verdicts.md promises. */
import { isProgram } from '../cluster/layout.ts';
import {
  isOwnMetric,
  mayHaveWindow,
  metricOfEntry,
  type ParsedMetric,
  parseMetric,
} from '../study/metric-names.ts';
import type { MeasureEntry } from './answers.ts';
import { type MetricExpectation, metricOfExpectation } from './conditions.ts';
import { broken, type Contradiction } from './contradiction.ts';
import type { ScenarioPlan } from './scenario.ts';

/** The nodes' reports about the end of a window arrive up to this long after it. */
const REPORT_DELAY_MS = 3_000;

/** `always` and `never` promise to see every value. The agents can report that only for some combinations. */
export function samplingProblems({ metric, holds }: MetricExpectation): Contradiction[] {
  if (holds !== 'always' && holds !== 'never') return [];
  const { source, group, name, statistic = 'max' } = parseMetric(metric);
  return broken([
    source === 'nodes' && !['min', 'max', 'sum'].includes(statistic),
    'holds',
    `Skep only samples .${statistic}, so it could miss a violation: remove this field to judge the end, or ` +
      `put the bound on each node, as in metric: ${group}.${name}`,
  ]);
}

/** Skep sees a rise by comparing two samples, so the deadline must leave time for both. */
export function growthProblems({ sampleIntervalMs }: ScenarioPlan, plan: MetricExpectation): Contradiction[] {
  const { metric, grows, atLeast, atMost, holds = 'atEnd', withinMs = Infinity } = plan;
  if (!grows) return [];
  const { source, statistic = 'sum' } = parseMetric(metric);
  const isCounter = source === 'nodes' && statistic === 'sum';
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

/** The problems of an entry that asks for one figure, as those of `measure` do. */
export function figureProblems({ limitMs, messages }: ScenarioPlan, entry: MeasureEntry): Contradiction[] {
  const metric = metricOfEntry(entry);
  if (metric.window === undefined) return missingProblems(entry);
  const { fromMs, untilMs } = metric.window;
  const lastMs = untilMs === Infinity ? fromMs : untilMs;
  const waitMs = metric.source === 'messages' ? (messages?.withinMs ?? 0) : 0;
  return [
    ...missingProblems(entry),
    ...broken(
      [
        !mayHaveWindow(metric),
        entry.fromMs === undefined ? 'until' : 'from',
        'only messages and observations have windows: use a metric such as reach, app.hops.p95, .mean or .count',
      ],
      [untilMs <= fromMs, 'until', 'the time window is empty: increase until'],
      [
        lastMs + waitMs + REPORT_DELAY_MS > limitMs,
        '',
        'the run ends before it can judge this time window: increase limit',
      ],
    ),
  ];
}

function missingProblems({
  metric,
  missing,
}: Pick<MetricExpectation, 'metric' | 'missing'>): Contradiction[] {
  return broken([
    missing !== undefined && !isOwnMetric(parseMetric(metric)),
    'missing',
    'only the metric of a program or a strategy has this: remove it',
  ]);
}

/** The fields that an expectation cannot have, because its metric has no value at each sample. */
function sampleProblems(expectation: MetricExpectation, metric: ParsedMetric): Contradiction[] {
  const { source, text } = metric;
  const { of, grows, holds = 'atEnd', withinMs, fromMs, untilMs } = expectation;
  if (source === 'nodes' || source === 'cluster') return [];
  const hasWindows = mayHaveWindow(metric);
  const message = hasWindows
    ? `${text} has one value for a window: remove this field, and give the window with the times from and until`
    : `the metric ${text} has one value for the whole run: remove this field`;
  return broken(
    [of !== undefined && source !== 'observations', 'of', `${text} covers all nodes: remove this field`],
    [grows !== undefined, 'grows', message],
    [holds !== 'atEnd', 'holds', message],
    [withinMs !== undefined, 'within', message],
    [fromMs === 'lastFault' || (fromMs !== undefined && !hasWindows), 'from', message],
    [untilMs !== undefined && !hasWindows, 'until', message],
  );
}

export function windowProblems(plan: ScenarioPlan, expectation: MetricExpectation): Contradiction[] {
  const { limitMs, timeline, hunt } = plan;
  const { holds, withinMs, untilMs } = expectation;
  const metric = metricOfExpectation(expectation);
  const isRecovery = expectation.fromMs === 'lastFault';
  const fromMs = typeof expectation.fromMs === 'number' ? expectation.fromMs : 0;
  if (metric.text === 'recoveryTime')
    return [
      { path: ['metric'], message: 'to limit this time, give another metric within and from: lastFault' },
    ];
  const unusable = [...missingProblems(expectation), ...sampleProblems(expectation, metric)];
  if (unusable.length > 0) return unusable;
  if (metric.window !== undefined) return figureProblems(plan, expectation as MeasureEntry);
  if (isRecovery && withinMs === undefined)
    return [{ path: ['from'], message: 'add the time that the recovery may take, such as within: 20s' }];
  const hasFault =
    plan.update !== undefined || timeline.some(({ fault, churn }) => fault ?? churn?.returnAfterMs);
  if (isRecovery && !hunt && !hasFault)
    return [{ path: ['from'], message: 'there is no fault: add one to the timeline' }];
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
