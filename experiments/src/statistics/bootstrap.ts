/**
 * Quantiles and differences with 95 % bootstrap intervals. Every value must come from a different run.
 * `Infinity` stands for a time that had not ended when its run did. See docs/how-to/run-a-study.md#what-the-intervals-mean.
 */
import { RandomStream } from '@skep/host';
import { interpolate, quantile } from '../basics/quantiles.ts';
import { normalTail, studentT975 } from './distributions.ts';

/** With fewer runs, even the range of all runs misses the true median at least one time in eight. */
export const MIN_RUNS = 5;
const RESAMPLES = 4_000;

export interface Estimate {
  readonly value: number;
  /** The 95 % confidence interval. Absent if the runs are too few. */
  readonly interval?: readonly [low: number, high: number];
  /** Says which nodes or runs had no value. Tables show it beside the value. */
  readonly note?: string | undefined;
}

/** Estimates a quantile, by default the median. `values` must not be empty. */
export function estimate(values: readonly number[], share = 0.5): Estimate {
  const value = quantile(values, share);
  const rangeMisses = share ** values.length + (1 - share) ** values.length;
  if (rangeMisses > 2 * 0.5 ** MIN_RUNS) return { value };
  return { value, interval: intervalOf(resample(values, share, 'first'), values.length) };
}

/** Estimates the median of `values` minus that of `baseline`. The value is NaN if both are infinite. */
export function difference(values: readonly number[], baseline: readonly number[]): Estimate {
  return contrast(values, baseline, (one, other) => one - other);
}

/** Estimates the median of `values` divided by that of `baseline`. The value is NaN if both are infinite. */
export function ratio(values: readonly number[], baseline: readonly number[]): Estimate {
  return contrast(values, baseline, (one, other) => (one === 0 && other === 0 ? 1 : one / other));
}

/** Whether a difference is clear: it has an interval, and zero is outside it. */
export function excludesZero({ interval }: Estimate): boolean {
  return interval !== undefined && (interval[0] > 0 || interval[1] < 0);
}

function contrast(
  values: readonly number[],
  baseline: readonly number[],
  combine: (one: number, other: number) => number,
): Estimate {
  const value = combine(quantile(values, 0.5), quantile(baseline, 0.5));
  const runs = Math.min(values.length, baseline.length);
  if (runs < MIN_RUNS) return { value };
  const others = resample(baseline, 0.5, 'second');
  const contrasts = resample(values, 0.5, 'first').map((median, index) => combine(median, others[index]!));
  return { value, interval: intervalOf(contrasts, runs) };
}

/**
 * The expanded percentile interval of Hesterberg, "What Teachers Should Know About the Bootstrap" (2015). The
 * plain percentile interval is too narrow for few runs. A NaN could be any number, so it counts in both tails.
 */
function intervalOf(statistics: Float64Array, runs: number): [number, number] {
  const tail = normalTail(Math.sqrt(runs / (runs - 1)) * studentT975(runs - 1));
  // The sort puts NaN last.
  const known = statistics.sort().findLastIndex((value) => !Number.isNaN(value)) + 1;
  const outside = Math.floor(tail * RESAMPLES) - (RESAMPLES - known);
  return outside < 0 ? [-Infinity, Infinity] : [statistics[outside]!, statistics[known - 1 - outside]!];
}

/** The quantile of each resample. Different streams give independent resamples. */
function resample(values: readonly number[], share: number, stream: string): Float64Array {
  const sorted = Float64Array.from(values).sort();
  const rank = share * (sorted.length - 1);
  const { below, above } = drawRanks(sorted.length, rank, stream);
  return new Float64Array(RESAMPLES).map((_, index) =>
    interpolate(sorted[below[index]!]!, sorted[above[index]!]!, rank % 1),
  );
}

/** For each resample, the indexes of the two sorted values next to its quantile. */
interface Ranks {
  readonly below: Uint32Array;
  readonly above: Uint32Array;
}

/** The draws do not depend on the values, so the hundreds of intervals in a report share them. */
const drawn = new Map<string, Ranks>();
const MAX_DRAWN = 64;

function drawRanks(count: number, rank: number, stream: string): Ranks {
  const key = `${stream}/${count}/${rank}`;
  const known = drawn.get(key);
  if (known !== undefined) return known;
  const random = new RandomStream('bootstrap', key);
  const ranks = { below: new Uint32Array(RESAMPLES), above: new Uint32Array(RESAMPLES) };
  const picks = new Uint32Array(count);
  for (let index = 0; index < RESAMPLES; index++) {
    for (let pick = 0; pick < count; pick++) picks[pick] = Math.floor(random.float() * count);
    picks.sort();
    ranks.below[index] = picks[Math.floor(rank)]!;
    ranks.above[index] = picks[Math.ceil(rank)]!;
  }
  if (drawn.size >= MAX_DRAWN) drawn.clear();
  drawn.set(key, ranks);
  return ranks;
}
