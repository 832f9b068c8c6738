/** The scenario fields that apply to a whole study. Single runs ignore them. */
import * as z from 'zod';
import { runMetricNames } from './metrics.ts';

const RunMetric = z.enum(runMetricNames);
const VariantName = z.string().min(1).max(200);
const Factor = z.number().positive();

export const Measure = z
  .array(RunMetric)
  .min(1)
  .max(6)
  .optional()
  .describe(
    'Metrics that answer the question, most important first. The report plots each of them. By default, ' +
      'the download times and the metrics in `expect`.',
  );

export const VariantExpectation = z
  .strictObject({
    metric: RunMetric.describe('The metric to compare. Each variant counts with the median of its runs.'),
    of: VariantName.describe('Name of the variant to judge, such as `seeders=4`.'),
    atLeast: Factor.optional().describe('Min value, as a multiple of the other variant’s.'),
    atMost: Factor.optional().describe('Max value, as a multiple of the other variant’s.'),
    times: VariantName.describe('Name of the other variant.'),
  })
  .superRefine(({ of, times, atLeast, atMost }, context) => {
    const problem = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
    if (atLeast === undefined && atMost === undefined)
      problem([], 'there is no limit: set atLeast or atMost');
    if ((atLeast ?? 0) > (atMost ?? Infinity)) problem(['atLeast'], 'this is more than atMost: lower it');
    if (of === times) problem(['times'], 'this compares a variant with itself: name another one');
  });
export type VariantExpectation = z.infer<typeof VariantExpectation>;

export const VariantExpectations = z
  .array(VariantExpectation)
  .min(1)
  .max(100)
  .optional()
  .describe(
    'Compares variants of a study. An entry passes if the whole 95 % interval of the ratio is within the ' +
      'limits, and fails if it is outside. Otherwise the study is inconclusive. Needs at least 5 repeats.',
  );
