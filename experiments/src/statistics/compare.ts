/** Finds the metrics that became better or worse between two studies. See docs/how-to/run-a-study.md#what-the-intervals-mean. */
import {
  formatMetric,
  isOwnMetric,
  metricNamed,
  parseMetric,
  type RunMetricName,
  recordedName,
  runMetricNames,
  type Verdict,
} from '@skep/contract';
import { quantile } from '../basics/quantiles.ts';
import { defaultProgramMetrics, isHealingMetric, namedMetrics } from '../plan/named-metrics.ts';
import { type Estimate, MIN_RUNS } from './bootstrap.ts';
import { formatValue } from './format.ts';
import { pOfExceptions, shiftBetween } from './rank-test.ts';
import type { StudyResults, VariantResults } from './results.ts';
import { overSharedTime } from './run-lengths.ts';
import { buildsOf, countedRuns, gapsOf, lackOf, valuesOf } from './values.ts';

/** The accepted chance that a comparison of equal systems reports any metric of a variant as changed. */
const FALSE_ALARMS = 0.05;
/** Skep advises no more repeats than this. */
const MAX_ADVISED = 1_000;

export interface CompareOptions {
  /** Changes up to this share of the earlier value do not count. From 0 to below 1. */
  readonly tolerance: number;
  /** By default, the metrics that the scenarios name. */
  readonly metrics?: readonly RunMetricName[];
  /** The better direction of metrics that have none by themselves, such as those of programs. */
  readonly better?: Readonly<Record<string, 'lower' | 'higher' | undefined>>;
}

/** The metrics of the catalogue that can become better or worse. */
export const comparableMetrics = runMetricNames.filter((name) => metricNamed(name).better !== 'neither');

export interface Change {
  readonly variant: string;
  readonly metric: RunMetricName;
  readonly runs: readonly [before: number, after: number];
  /** The medians. */
  readonly before: number;
  readonly after: number;
  /** The typical difference between a run of B and a run of A, with its interval. */
  readonly difference: Estimate;
  /** The p-value for a change beyond the tolerance. Like the interval, it allows for the number of metrics. */
  readonly p: number;
  /** The interval is beyond the tolerance, within it (`same`), across its edge (`unclear`), or missing. */
  readonly outcome: 'better' | 'worse' | 'same' | 'unclear' | 'too few runs';
  /** For an undecided change, about how many repeats would decide it. Absent if no sensible number would. */
  readonly repeats?: number;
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
  /** The builds of Skep that have performed the runs. */
  readonly builds: readonly [before: readonly string[], after: readonly string[]];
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
  const notes: string[] = [];
  const changes = pairs.flatMap((pair) => {
    const variant = pair.after.name;
    const metrics = [...new Set(options.metrics ?? metricsOf(pair))];
    const shared = overSharedTime([pair.before, pair.after], metrics, (side) => 'AB'[side]!);
    const times = shared.describe(metrics);
    if (times !== '') notes.push(isPlain ? times : `${variant}: ${times}`);
    const measured = metrics.flatMap((metric) => {
      const lacks = shared.variants.map((each) => lackOf(each, metric));
      for (const [side, { note, isComparable }] of lacks.entries())
        if (note) (isComparable ? notes : gaps).push(`${'AB'[side]}: for ${metric} of ${variant}, ${note}.`);
      if (lacks.some(({ isComparable }) => !isComparable)) return [];
      const [a = [], b = []] = shared.variants.map((each) => valuesOf(each, metric));
      if (a.length > 0 && b.length > 0) return [{ variant, metric, a, b }];
      if (a.length > 0 || options.metrics)
        gaps.push(`${a.length > 0 ? 'B' : 'A'} has no ${metric} for ${variant}.`);
      return [];
    });
    return measured.map((each) => testMetric(each, measured.length, options));
  });
  gaps.push(...powerGaps(changes));
  const recorded = before.variants
    .flatMap(({ plan }) => namedMetrics(plan))
    .filter(isOwnMetric)
    .map(recordedName)
    .at(0);
  if (
    recorded !== undefined &&
    options.metrics === undefined &&
    changes.every(({ metric }) => isHealingMetric(parseMetric(metric)))
  )
    gaps.push(
      `Skep cannot know whether a lower ${recorded} is better. Add --metric ${recorded}:lower or :higher.`,
    );
  for (const { metric, variant, before, after } of changes) {
    if (options.metrics && before === Infinity && after === Infinity)
      gaps.push(
        `${metric} of ${variant} is ${formatValue(Infinity, metricNamed(metric))} in both A and B. Choose another metric.`,
      );
  }
  const findings = { changes, newFailures: pairs.filter(isNewFailure).map((pair) => pair.after.name), gaps };
  const { verdict, sentence } = conclude(findings, options.tolerance);
  const [runsOfA = [], runsOfB = []] = [before, after].map(({ variants }) =>
    variants.flatMap(({ runs }) => runs),
  );
  const builds = [buildsOf(runsOfA), buildsOf(runsOfB)] as const;
  const caveats = [
    ...caveatOf('on', runsOfA[0]?.runner, runsOfB[0]?.runner),
    ...caveatOf('with Skep', builds[0].join(' and '), builds[1].join(' and ')),
  ];
  return { verdict, sentence: [sentence, ...caveats, ...notes].join(' '), ...findings, builds };
}

function caveatOf(words: string, a: string | undefined, b: string | undefined): string[] {
  return a && b && a !== b
    ? [`A ran ${words} ${a}, and B ${words} ${b}. That alone can cause differences.`]
    : [];
}

/** The metrics that either scenario names or shows by default. If there are none, the main results of a swarm. */
function metricsOf({ before, after }: Pair): RunMetricName[] {
  const named = [before.plan, after.plan]
    .flatMap((plan) => [
      ...namedMetrics(plan).map(recordedName),
      ...(plan.measure ? [] : defaultProgramMetrics(plan)),
    ])
    .filter((name) => metricNamed(name).better !== 'neither');
  return named.length > 0 ? named : ['downloadMedian', 'downloadLast', 'healingTime'];
}

/** `tests` is the number of metrics that share the chance of a false alarm (Bonferroni's correction). */
function testMetric(
  { variant, metric, a, b }: Pick<Change, 'variant' | 'metric'> & Record<'a' | 'b', readonly number[]>,
  tests: number,
  { tolerance, better }: CompareOptions,
): Change {
  const level = FALSE_ALARMS / tests;
  const [before, after] = [quantile(a, 0.5), quantile(b, 0.5)];
  const margin = Number.isFinite(before) ? Math.abs(before) * tolerance : 0;
  const facts = { variant, metric, runs: [a.length, b.length], before, after } as const;
  const { estimate, pBeyond } = shiftBetween(b, a, level);
  const p = Math.min(1, pBeyond(margin) * tests);
  const runs = Math.min(a.length, b.length);
  if (estimate.interval === undefined || runs < MIN_RUNS) {
    let repeats = MIN_RUNS;
    while (pOfExceptions(repeats, repeats)(0) > level) repeats += 1;
    return {
      ...facts,
      difference: { value: estimate.value },
      p: Number.NaN,
      outcome: 'too few runs',
      repeats,
    };
  }
  // A simulated study repeats exactly, and then the spread between its seeds is no sign of a change.
  if (Number.isFinite(before) && a.join() === b.join())
    return { ...facts, difference: { value: 0, interval: [0, 0] }, p, outcome: 'same' };
  const change = { ...facts, difference: estimate, p };
  const [low, high] = estimate.interval;
  if (low > margin || high < -margin) {
    const direction = low > margin ? 'higher' : 'lower';
    return {
      ...change,
      outcome: (better?.[metric] ?? metricNamed(metric).better) === direction ? 'better' : 'worse',
    };
  }
  if (Number.isFinite(before) && low >= -margin && high <= margin) return { ...change, outcome: 'same' };
  // An interval shrinks with the square root of the runs. It must no longer reach the edge of the tolerance.
  const distance = Math.abs(Math.abs(estimate.value) - margin);
  const repeats = Math.max(runs + 1, Math.ceil(runs * ((high - low) / 2 / distance) ** 2));
  return { ...change, outcome: 'unclear', ...(repeats <= MAX_ADVISED && { repeats }) };
}

function powerGaps(changes: readonly Change[]): string[] {
  if (changes.length === 0) return ['A and B have no measurements in common.'];
  const needed = changes.flatMap(({ outcome, repeats }) => (outcome === 'too few runs' ? repeats! : []));
  if (needed.length === 0) return [];
  return [
    `The runs are too few to show a regression. Run both with --repeats ${Math.max(...needed)} or more.`,
  ];
}

function isNewFailure({ before, after }: Pair): boolean {
  const fails = ({ runs }: VariantResults) => runs.some(({ verdict }) => verdict === 'failed');
  return countedRuns(before).length > 0 && !fails(before) && fails(after);
}

function conclude(
  { changes, newFailures, gaps }: Pick<Comparison, 'changes' | 'newFailures' | 'gaps'>,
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
      // The tally counts only metrics, so its "0 worse" would seem to contradict the verdict.
      sentence: `Regression: runs of ${newFailures.join('; ')} fail only in B.${by.worse ? ` ${tally}` : ''}`,
    };
  }
  if (by.worse) return { verdict: 'failed', sentence: `Regression. ${tally}` };
  if (gaps.length > 0)
    return { verdict: 'inconclusive', sentence: 'Inconclusive: these runs could hide a regression.' };
  const advice = by.unclear ? ' An unclear row may still hide one.' : '';
  return { verdict: 'passed', sentence: `No regression found. ${tally}${advice}` };
}
