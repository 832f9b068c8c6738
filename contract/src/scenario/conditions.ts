/** Conditions compare a metric with bounds. Timeline entries wait for them, and expectations require them. */
import * as z from 'zod';
import {
  GROUP_METRIC_HINT,
  type GroupMetricName,
  groupMetricPattern,
  isOwnMetric,
  type MetricUnit,
  type OwnMetric,
  ownMetricPattern,
  type WindowedMetric,
  windowedName,
} from '../study/metric-format.ts';
import { isRunMetric, mayHaveWindow, runMetricNames, sampledMetricNames } from '../study/metrics.ts';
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
    error: `Use one of ${names.join(', ')}, or ${GROUP_METRIC_HINT}.`,
  });
}

export const Condition = z.strictObject({
  metric: z
    .union([z.enum(sampledMetricNames), matching(ownMetricPattern) as z.ZodType<OwnMetric>], {
      error: `Use one of ${sampledMetricNames.join(', ')}, or ${GROUP_METRIC_HINT}.`,
    })
    .describe('The metric to watch.'),
  of: NodeSelector.optional().describe(
    'The nodes to measure: a slot, a role, a group, `seeder`, `leech`, `leader` or a list of these. By default, all nodes.',
  ),
  atLeast: Bound.optional().describe('Lower bound in the unit of the metric, such as 3, 50%, 20s or 1 MB/s.'),
  atMost: Bound.optional().describe('Upper bound in the unit of the metric.'),
});
export type Condition = z.infer<typeof Condition>;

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
  missing: z
    .literal('ignore', { error: 'Write ignore, or remove this field.' })
    .optional()
    .describe(
      'Skips the nodes of a group that have no value, and accepts old values. By default, both fail.',
    ),
});
export type MetricExpectation = z.infer<typeof MetricExpectation>;

/** The fields of an expectation that need samples. */
export const windowFields = ['of', 'grows', 'holds', 'withinMs', 'fromMs', 'untilMs'] as const;

/** If an expectation judges the observations or the messages between `from` and `until`, the name of that value. */
export function windowOf(expectation: MetricExpectation): WindowedMetric | undefined {
  const { metric, fromMs, untilMs, of, grows, withinMs, holds = 'atEnd' } = expectation;
  const needsSamples = (of ?? grows ?? withinMs) !== undefined || holds !== 'atEnd' || fromMs === 'lastFault';
  if (needsSamples || (fromMs ?? untilMs) === undefined || !mayHaveWindow(metric)) return undefined;
  return windowedName({ metric, fromMs, untilMs }) as WindowedMetric;
}

/** Whether one value of the whole run decides. A program's metric has both such a value and samples. */
export function judgesWholeRun(expectation: MetricExpectation): boolean {
  const { metric } = expectation;
  return isOwnMetric(metric)
    ? windowFields.every((key) => expectation[key] === undefined)
    : isRunMetric(metric);
}
