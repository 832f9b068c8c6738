/** The scenario fields that apply to a whole study. Single runs ignore them. */
import * as z from 'zod';
import { metricNamed, nameOfEntry, type RunMetricName } from '../study/metric-names.ts';
import { runMetricNames } from '../study/metrics.ts';
import { Bound, boundSchemas, Missing, metricNameAmong, TimeMs } from './conditions.ts';

const RunMetric = metricNameAmong(runMetricNames);
const VariantName = z.string().min(1).max(200);
const Factor = z.number({ error: 'With times, write a factor without a unit.' }).positive();

const figureFields = {
  fromMs: TimeMs.optional().describe('For observations and messages: only those from this time on count.'),
  untilMs: TimeMs.optional().describe('For observations and messages: only those before this time count.'),
  missing: Missing.describe(
    'Lets a study compare a variant although some of its nodes have no value, or an old one.',
  ),
};

const MeasureEntry = z.strictObject({
  metric: RunMetric.describe('The metric of a whole run.'),
  ...figureFields,
  label: z.string().min(1).max(80).optional().describe('Its name in summaries and plots.'),
});
export type MeasureEntry = z.infer<typeof MeasureEntry>;

export const Measure = z
  .array(z.union([RunMetric, MeasureEntry]))
  .min(1)
  .max(6)
  .optional()
  .describe(
    'Metrics that answer the question, most important first. An entry is a name, or an object with a window or a ' +
      'label. The summary covers the first three, and the report plots each of them. By default, ' +
      'the download times and the metrics in `expect`. If the first of two parameters in `vary` sets ' +
      'this field, the report starts with one table of all variants.',
  );

type WithMeasure = { readonly measure?: z.infer<typeof Measure> };

/** The entries of `measure`, each in its long form. */
export function measureEntries({ measure = [] }: WithMeasure): MeasureEntry[] {
  return measure.map((entry) => (typeof entry === 'string' ? { metric: entry } : entry));
}

/** The names under which records have the metrics of `measure`. */
export const measuredNames = (plan: WithMeasure): RunMetricName[] => measureEntries(plan).map(nameOfEntry);

/** The labels in `measure`, by the names of their metrics. */
export function labelsOf(plan: WithMeasure): Record<string, string> {
  const entries = measureEntries(plan).filter(({ label }) => label !== undefined);
  return Object.fromEntries(entries.map((entry) => [nameOfEntry(entry), entry.label!]));
}

/** Parses `atLeast` or `atMost` of an entry in `expect.variants`. */
export function limitSchema({ metric, times }: { metric: z.infer<typeof RunMetric>; times?: string }) {
  return (times === undefined ? boundSchemas[metricNamed(metric).unit] : Factor).optional();
}

export const VariantExpectation = z
  .strictObject({
    metric: RunMetric.describe(
      'The metric of a whole run to compare. Each variant counts with the median of its runs.',
    ),
    ...figureFields,
    of: VariantName.describe('Name of the variant to judge, such as `seeders=4`.'),
    atLeast: Bound.optional().describe(
      'Min value: a factor with `times`, or else in the unit of the metric.',
    ),
    atMost: Bound.optional().describe('Max value: a factor with `times`, or else in the unit of the metric.'),
    times: VariantName.optional().describe(
      'Name of another variant. The limits are then multiples of its value.',
    ),
  })
  .superRefine((entry, context) => {
    const { of, times, atLeast, atMost } = entry;
    const problem = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
    if (atLeast === undefined && atMost === undefined)
      problem([], 'there is no limit: set atLeast or atMost');
    const [low = 0, high = Infinity] = (['atLeast', 'atMost'] as const).map((key) => {
      const { data, error } = limitSchema(entry).safeParse(entry[key]);
      if (error !== undefined) problem([key], error.issues[0]!.message);
      return data;
    });
    if (low > high) problem(['atLeast'], 'this is more than atMost: lower it');
    if (of === times) problem(['times'], 'this compares a variant with itself: name another one');
  });
export type VariantExpectation = z.infer<typeof VariantExpectation>;

export const VariantExpectations = z
  .array(VariantExpectation)
  .min(1)
  .max(100)
  .optional()
  .describe(
    'Judges variants of a study. An entry passes if the whole 95 % interval of the median or ratio is within the ' +
      'limits, and fails if it is outside. Otherwise the study is inconclusive. Needs at least 5 repeats.',
  );
