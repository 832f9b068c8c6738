/**
 * The Mann-Whitney test, with the estimate and the interval that belong to it (Hodges and Lehmann, 1963). All
 * three come from the differences between each pair of runs, so they cannot contradict each other. Ranks need no
 * normal distribution, and they allow `Infinity`.
 */
import type { Estimate } from './bootstrap.ts';
import { normalTail } from './distributions.ts';

/** Above this number of values, the test uses the normal approximation. */
const MAX_EXACT = 40;

export interface Shift {
  /** The median of the differences. It has no interval if the values are too few. */
  readonly estimate: Estimate;
  /**
   * The two-sided p-value for "the shift is further from 0 than `margin`". It is at most `level` exactly if the
   * whole interval is outside the margin. Ties count against a shift.
   */
  pBeyond(margin: number): number;
}

/** Estimates how much greater `values` are than `baseline`. `level` is the chance that the interval misses. */
export function shiftBetween(values: readonly number[], baseline: readonly number[], level: number): Shift {
  // Two unfinished times are a tie.
  const differences = Float64Array.from(
    values.flatMap((one) => baseline.map((other) => one - other || 0)),
  ).sort();
  const last = differences.length - 1;
  const p = pOfExceptions(values.length, baseline.length);
  let outside = -1;
  while (p(outside + 1) <= level) outside += 1;
  const value = (differences[last >> 1]! + differences[(last + 1) >> 1]!) / 2;
  return {
    estimate:
      outside < 0 ? { value } : { value, interval: [differences[outside]!, differences[last - outside]!] },
    pBeyond(margin) {
      const notAbove = differences.filter((each) => each <= margin).length;
      const notBelow = differences.filter((each) => each >= -margin).length;
      return p(Math.min(notAbove, notBelow));
    },
  };
}

/** For samples of these sizes, returns the two-sided p-value if all pairs except some differ in one direction. */
export function pOfExceptions(count: number, otherCount: number): (exceptions: number) => number {
  const pairs = count * otherCount;
  if (count + otherCount > MAX_EXACT) {
    const deviation = Math.sqrt((pairs * (count + otherCount + 1)) / 12);
    return (exceptions) => Math.min(1, 2 * normalTail((pairs / 2 - exceptions - 0.5) / deviation));
  }
  // ways[u] counts the orders of the values with u exceptions: the coefficients of the Gaussian binomial.
  const ways = Array.from({ length: pairs + 1 }, (_, index): number => (index === 0 ? 1 : 0));
  for (let step = 1; step <= count; step++) {
    for (let u = pairs; u >= otherCount + step; u--) ways[u]! -= ways[u - otherCount - step]!;
    for (let u = step; u <= pairs; u++) ways[u]! += ways[u - step]!;
  }
  const sum = (numbers: number[]) => numbers.reduce((total, each) => total + each, 0);
  return (exceptions) => Math.min(1, (2 * sum(ways.slice(0, exceptions + 1))) / sum(ways));
}
