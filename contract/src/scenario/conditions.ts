/** Conditions compare a metric with bounds. Timeline entries wait for them, and expectations require them. */
import * as z from 'zod';
import type { MetricUnit } from '../study/metric-format.ts';
import {
  type GroupMetricName,
  groupMetricPattern,
  mayHaveWindow,
  metricAdvice,
  metricOfEntry,
  type OwnMetric,
  ownMetricPattern,
  type ParsedMetric,
  parseMetric,
} from '../study/metric-names.ts';
import { runMetricNames, sampledMetricNames } from '../study/metrics.ts';
import { Duration, Rate, Share, Size } from './quantities.ts';
import { NodeSelector } from './selectors.ts';

/** A time in a scenario: at most 30 days. */
export const TimeMs = z
  .number()
  .min(0)
  .max(30 * 86_400_000);

/** A bound stays as it was written, because its unit depends on the metric. `boundSchemas` parses it. */
export const Bound = z.union([z.number(), z.string().max(40)]);
const Plain = z.number({ error: 'Write a number without a unit.' });

export const boundSchemas: Readonly<Record<MetricUnit, z.ZodType<number>>> = {
  ms: Duration,
  bytes: Size,
  bytesPerSecond: Rate,
  share: Share,
  ratio: Plain,
  count: Plain,
};

/** Without `abort`, a union reports the regular expression instead of its own message. */
const matching = (pattern: RegExp) => z.string().regex(pattern, { abort: true });

/** A schema for the name of one of these metrics, or of a group's metric. */
export function metricNameAmong<const Name extends string>(names: readonly Name[]) {
  const ofGroup = matching(groupMetricPattern) as z.ZodType<GroupMetricName>;
  return z.union([z.enum(names), ofGroup], {
    error: ({ input }) => metricAdvice(input, names),
  });
}

export const Condition = z.strictObject({
  metric: z
    .union([z.enum(sampledMetricNames), matching(ownMetricPattern) as z.ZodType<OwnMetric>], {
      error: ({ input }) => metricAdvice(input, sampledMetricNames),
    })
    .describe('The metric to watch.'),
  of: NodeSelector.optional().describe(
    'The nodes to measure: a slot, a role, a group, `seeder`, `leech`, `leader` or a list of these. By default, all nodes.',
  ),
  atLeast: Bound.optional().describe('Lower bound in the unit of the metric, such as 3, 50%, 20s or 1 MB/s.'),
  atMost: Bound.optional().describe('Upper bound in the unit of the metric.'),
});
export type Condition = z.infer<typeof Condition>;

export const Missing = z.literal('ignore', { error: 'Write ignore, or remove this field.' }).optional();

export const MetricExpectation = Condition.extend({
  metric: metricNameAmong([...sampledMetricNames, ...runMetricNames]).describe(
    'The metric to judge, by its name in metrics.md. A metric of a whole run takes only `atLeast` and `atMost`. Those of messages also take `from` and `until`.',
  ),
  grows: z
    .literal(true, { error: 'Write true, or remove this field.' })
    .optional()
    .describe('Instead of bounds: the counter must have risen in the last 5 s, and after the last fault.'),
  withinMs: TimeMs.optional().describe('The metric must reach the bounds within this time after `from`.'),
  holds: z
    .enum(['always', 'never', 'atEnd', 'onAverage'])
    .optional()
    .describe('When the metric must be inside the bounds. Without `within`, the default is `atEnd`.'),
  fromMs: z
    .union([TimeMs, z.literal('lastFault')], { error: 'Write a time such as 10s, or lastFault.' })
    .optional()
    .describe(
      'Start of the time window. By default, when the cluster is ready. With `lastFault`, `within` counts from ' +
        'the end of the last fault, and the metric must then stay inside the bounds.',
    ),
  untilMs: TimeMs.optional().describe('End of the time window. By default, the end of the run.'),
  missing: Missing.describe(
    'Skips the nodes of a group that have no value, and accepts old values. By default, both fail.',
  ),
});
export type MetricExpectation = z.infer<typeof MetricExpectation>;

/** Whether an expectation is about the course of a value. Any other one judges a single figure at the end of its window. */
export function followsSamples({ grows, withinMs, holds = 'atEnd', fromMs }: MetricExpectation): boolean {
  return grows !== undefined || withinMs !== undefined || holds !== 'atEnd' || fromMs === 'lastFault';
}

/** The metric of an expectation. It has a window if `from` and `until` select the events behind it. */
export function metricOfExpectation(expectation: MetricExpectation): ParsedMetric {
  const { metric, fromMs, untilMs } = expectation;
  const parsed = parseMetric(metric);
  if (fromMs === 'lastFault' || followsSamples(expectation) || !mayHaveWindow(parsed)) return parsed;
  return metricOfEntry({ metric, fromMs, untilMs });
}

/** The figure that an expectation judges, if a run's record can have the same one. */
export function recordedMetricOf(expectation: MetricExpectation): ParsedMetric | undefined {
  const metric = metricOfExpectation(expectation);
  if (metric.source === 'cluster' || followsSamples(expectation) || expectation.of !== undefined)
    return undefined;
  const hasDeadline = expectation.untilMs !== undefined && metric.window === undefined;
  return hasDeadline ? undefined : metric;
}
