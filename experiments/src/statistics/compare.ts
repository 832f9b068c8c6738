/** Finds the metrics that became better or worse between two studies. See docs/explanation/statistics.md. */
import { formatMetric, type RunMetricName, runMetricNames, runMetrics, type Verdict } from '@skep/contract';
import type { StudyResults, VariantResults } from '../study/results.ts';
import { difference, type Estimate, MIN_RUNS, quantile } from './bootstrap.ts';
import { holm, pGreater, smallestP } from './rank-test.ts';
import { conclusiveRuns, gapsOf, valuesOf } from './values.ts';

/** The accepted chance that a comparison of equal systems reports any metric as better or worse. */
const FALSE_ALARMS = 0.05;

export interface CompareOptions {
  /** Changes up to this share of the earlier value do not count. From 0 to below 1. */
  readonly tolerance: number;
  /** By default, all of `comparableMetrics`. */
  readonly metrics?: readonly RunMetricName[];
}

/** The metrics that can become better or worse. */
export const comparableMetrics = runMetricNames.filter((name) => runMetrics[name].better !== 'neither');

export interface Change {
  readonly variant: string;
  readonly metric: RunMetricName;
  readonly runs: readonly [before: number, after: number];
  /** The medians. */
  readonly before: number;
  readonly after: number;
  readonly difference: Estimate;
  /** The p-value for a change beyond the tolerance, adjusted for the number of comparisons. */
  readonly p: number;
  /** `same`: within the tolerance. `unclear`: a change is neither shown nor ruled out. */
  readonly outcome: 'better' | 'worse' | 'same' | 'unclear' | 'too few runs';
}

export interface Comparison {
  /** `failed` means a regression. */
  readonly verdict: Verdict;
  readonly sentence: string;
  readonly changes: readonly Change[];
  /** Variants that have failed runs now, and had none before. */
  readonly newFailures: readonly string[];
  /** Reasons why the comparison could have missed a regression. Each prevents a pass. */
  readonly gaps: readonly string[];
}

interface Pair {
  readonly before: VariantResults;
  readonly after: VariantResults;
}

/** Compares the variants that have the same name. Two studies with one variant each always match. */
export function compare(before: StudyResults, after: StudyResults, options: CompareOptions): Comparison {
  const gaps = [...gapsOf(before).map((gap) => `A: ${gap}`), ...gapsOf(after).map((gap) => `B: ${gap}`)];
  const isPlain = before.variants.length === 1 && after.variants.length === 1;
  const pairs = before.variants.flatMap((variant) => {
    const match = after.variants.find(({ name }) => isPlain || name === variant.name);
    if (match === undefined) gaps.push(`B has no variant ${variant.name}.`);
    return match === undefined ? [] : [{ before: variant, after: match }];
  });
  const tests = pairs.flatMap((pair) =>
    [...new Set(options.metrics ?? comparableMetrics)].flatMap((metric) => {
      const [a, b] = [valuesOf(pair.before, metric), valuesOf(pair.after, metric)];
      const variant = pair.after.name;
      if (a.length > 0 && b.length > 0) return [{ variant, ...testMetric(metric, a, b, options.tolerance) }];
      if (a.length > 0 || options.metrics)
        gaps.push(`${a.length > 0 ? 'B' : 'A'} has no ${metric} for ${variant}.`);
      return [];
    }),
  );
  const changes = holm(tests.map(({ p }) => p)).map((p, index): Change => {
    const { direction, isSame, ...change } = tests[index]!;
    const otherwise = !canDetect(change.runs, tests.length) ? 'too few runs' : isSame ? 'same' : 'unclear';
    return { ...change, p, outcome: p <= FALSE_ALARMS ? direction : otherwise };
  });
  gaps.push(...powerGaps(changes));
  for (const { metric, variant, before, after } of changes) {
    if (options.metrics && before === Infinity && after === Infinity)
      gaps.push(`${metric} of ${variant} is unfinished in both A and B. Choose another metric.`);
  }
  const findings = { changes, newFailures: pairs.filter(isNewFailure).map((pair) => pair.after.name), gaps };
  return { ...conclude(findings, options.tolerance), ...findings };
}

function testMetric(metric: RunMetricName, a: readonly number[], b: readonly number[], tolerance: number) {
  const scaled = (factor: number) => a.map((value) => value * factor);
  const pRose = pGreater(b, scaled(1 + tolerance));
  const pFell = pGreater(scaled(1 - tolerance), b);
  const before = quantile(a, 0.5);
  const change = difference(b, a);
  const isIdentical = a.length === b.length && a.every((value, index) => value === b[index]);
  const isWithin = change.interval?.every((end) => Math.abs(end) <= before * tolerance);
  return {
    metric,
    runs: [a.length, b.length],
    before,
    after: quantile(b, 0.5),
    difference: change,
    p: Math.min(1, 2 * Math.min(pRose, pFell)),
    direction: runMetrics[metric].better === (pRose < pFell ? 'higher' : 'lower') ? 'better' : 'worse',
    isSame: Number.isFinite(before) && (isIdentical || isWithin),
  } as const;
}

/** Whether a change would be significant if every new run were worse than every old one. */
function canDetect(runs: Change['runs'], tests: number): boolean {
  return Math.min(...runs) >= MIN_RUNS && 2 * smallestP(...runs) * tests <= FALSE_ALARMS;
}

function powerGaps(changes: readonly Change[]): string[] {
  if (changes.length === 0) return ['A and B have no measurements in common.'];
  if (changes.every(({ outcome }) => outcome !== 'too few runs')) return [];
  let needed = MIN_RUNS;
  while (!canDetect([needed, needed], changes.length)) needed += 1;
  return [`The runs are too few to show a regression. Run both with --repeats ${needed} or more.`];
}

function isNewFailure({ before, after }: Pair): boolean {
  const fails = ({ runs }: VariantResults) => runs.some(({ verdict }) => verdict === 'failed');
  return conclusiveRuns(before).length > 0 && !fails(before) && fails(after);
}

function conclude(
  { changes, newFailures, gaps }: Omit<Comparison, 'verdict' | 'sentence'>,
  tolerance: number,
): Pick<Comparison, 'verdict' | 'sentence'> {
  const by = Object.groupBy(changes, ({ outcome }) => outcome);
  const counts = (['worse', 'better', 'same', 'unclear'] as const)
    .map((outcome) => `${by[outcome]?.length ?? 0} ${outcome}`)
    .join(', ');
  const tally = `With a tolerance of ${formatMetric(tolerance, 'share')}: ${counts}.`;
  if (newFailures.length > 0) {
    return {
      verdict: 'failed',
      sentence: `Regression: runs of ${newFailures.join('; ')} fail only in B. ${tally}`,
    };
  }
  if (by.worse) return { verdict: 'failed', sentence: `Regression. ${tally}` };
  if (gaps.length > 0)
    return { verdict: 'inconclusive', sentence: 'Inconclusive: these runs could hide a regression.' };
  const advice = by.unclear ? ' More repeats can decide the unclear ones.' : '';
  return { verdict: 'passed', sentence: `No regression found. ${tally}${advice}` };
}
