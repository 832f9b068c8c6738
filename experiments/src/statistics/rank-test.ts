/** The Mann-Whitney test and Holm's correction. Ranks need no normal distribution, and they allow `Infinity`. */
import { normalTail } from './distributions.ts';

/** Above this number of values, the test uses the normal approximation. */
const MAX_EXACT = 40;

/** The one-sided p-value for "`values` tend to be greater than `baseline`". Allows ties. */
export function pGreater(values: readonly number[], baseline: readonly number[]): number {
  const all = Float64Array.from([...values, ...baseline]).sort();
  if (all[0] === all.at(-1)) return 1;
  // Twice the mid-rank is a whole number even with ties.
  const rankOf = (value: number) => all.indexOf(value) + all.lastIndexOf(value);
  const tail = all.length <= MAX_EXACT ? exactTail : approximateTail;
  return tail(Array.from(all, rankOf), values.length, sum(values.map(rankOf)));
}

/** The smallest result of `pGreater` for samples of these sizes. */
export function smallestP(count: number, otherCount: number): number {
  let p = 1;
  for (let index = 1; index <= count; index++) p *= index / (otherCount + index);
  return p;
}

/** Adjusts p-values so that they limit the chance of any false alarm among all tests (Holm, 1979). */
export function holm(pValues: readonly number[]): number[] {
  const adjusted = [...pValues];
  const ascending = [...pValues.entries()].sort(([, one], [, other]) => one - other);
  let floor = 0;
  for (const [place, [index, p]] of ascending.entries()) {
    floor = Math.max(floor, Math.min(1, p * (pValues.length - place)));
    adjusted[index] = floor;
  }
  return adjusted;
}

/** The share of all choices of `count` ranks that add up to `observed` or more. */
function exactTail(ranks: readonly number[], count: number, observed: number): number {
  // ways[k][s] is the number of ways to choose k ranks with the sum s.
  const ways = Array.from({ length: count + 1 }, () => new Float64Array(sum(ranks) + 1));
  ways[0]![0] = 1;
  for (const rank of ranks) {
    for (let chosen = count; chosen > 0; chosen--) {
      const [row, previous] = [ways[chosen]!, ways[chosen - 1]!];
      for (let total = rank; total < row.length; total++) row[total]! += previous[total - rank]!;
    }
  }
  return sum(ways[count]!.subarray(observed)) / sum(ways[count]!);
}

function approximateTail(ranks: readonly number[], count: number, observed: number): number {
  const { length } = ranks;
  const mean = length - 1;
  const squares = sum(ranks.map((rank) => (rank - mean) ** 2));
  const variance = (squares * count * (length - count)) / (length * (length - 1));
  const continuityCorrection = 1;
  return normalTail((observed - count * mean - continuityCorrection) / Math.sqrt(variance));
}

function sum(values: Iterable<number>): number {
  let total = 0;
  for (const value of values) total += value;
  return total;
}
