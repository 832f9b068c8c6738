import { RandomStream } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { quantile } from '../basics/quantiles.ts';
import { difference, type Estimate, estimate, ratio } from './bootstrap.ts';
import { normalTail, studentT975 } from './distributions.ts';
import { pOfExceptions, shiftBetween } from './rank-test.ts';

// The mouse data of Efron and Tibshirani, "An Introduction to the Bootstrap" (1993), table 2.1.
const treated = [94, 197, 16, 38, 99, 141, 23];
const control = [52, 104, 146, 10, 51, 30, 40, 27, 46];
const many = Array.from({ length: 60 }, (_, index) => (index * index * 7) % 101);
const others = Array.from({ length: 60 }, (_, index) => (index * index * 11) % 83);

describe('results equal those of SciPy 1.17', () => {
  test('t.ppf, norm.sf and quantile', () => {
    expect(studentT975(4)).toBeCloseTo(2.77645, 2);
    expect(studentT975(9)).toBeCloseTo(2.26216, 4);
    expect(normalTail(-1)).toBeCloseTo(0.8413447, 6);
    expect(normalTail(1.96)).toBeCloseTo(0.0249979, 6);
    expect(quantile(control, 0.25)).toBe(30);
    expect(quantile(control, 0.9)).toBeCloseTo(112.4);
  });

  test("bootstrap with method='percentile' at the expanded level", () => {
    expect(estimate(treated)).toEqual({ value: 94, interval: [16, 197] });
    expect(estimate(control)).toEqual({ value: 46, interval: [27, 104] });
    expect(difference(treated, control).value).toBe(48);
    const error = ({ interval }: Estimate, low: number, high: number) =>
      Math.max(Math.abs(interval![0] - low), Math.abs(interval![1] - high));
    // SciPy draws other resamples.
    expect(error(estimate(many), 35, 59)).toBeLessThanOrEqual(1);
    expect(error(estimate(many, 0.9), 72.1, 94)).toBeLessThanOrEqual(1);
    expect(error(difference(many, others), -4.5, 25.5)).toBeLessThanOrEqual(1);
  });

  test('mannwhitneyu: exact and asymptotic', () => {
    expect(shiftBetween(treated, control, 0.05).pBeyond(0)).toBeCloseTo(2 * 0.3402972028, 9);
    // SciPy also corrects the variance for the few ties in `many` and `others`.
    expect(pOfExceptions(60, 60)(1_493)).toBeCloseTo(2 * 0.0538145, 3);
  });
});

test('separate samples give the smallest p-value', () => {
  expect(shiftBetween([4, 5, Infinity], [0, 1, 2, 3], 0.05).pBeyond(0)).toBeCloseTo(2 / 35);
});

test.each([5, 7, 10, 30])(
  'intervals from %i skewed values contain the true value',
  { tags: ['slow'] },
  (runs) => {
    const random = new RandomStream(runs, 'coverage');
    const draw = (median: number) =>
      Array.from({ length: runs }, () => -median * Math.log2(1 - random.float()));
    const coverage = (truth: number, make: () => Estimate) =>
      Array.from({ length: 300 }, () => make().interval!).filter(
        ([low, high]) => low <= truth && truth <= high,
      ).length / 300;
    const ofMedian = coverage(10, () => estimate(draw(10)));
    expect(ofMedian).toBeGreaterThan(0.91);
    expect(ofMedian).toBeLessThan(1);
    expect(coverage(5, () => difference(draw(15), draw(10)))).toBeGreaterThan(0.93);
    const shifted = () => draw(10).map((value) => value + 5);
    expect(coverage(5, () => shiftBetween(shifted(), draw(10), 0.05).estimate)).toBeGreaterThan(0.93);
  },
);

test('too few runs give no interval', () => {
  expect(estimate([1, 2, 3, 4])).toEqual({ value: 2.5 });
  expect(estimate(control, 0.9).interval).toBeUndefined();
  expect(difference([1], control).interval).toBeUndefined();
});

test('unfinished runs count as the slowest', () => {
  expect(estimate([1, 2, 3, Infinity, Infinity])).toEqual({ value: 3, interval: [1, Infinity] });
  const stuck = [1, 2, Infinity, Infinity, Infinity];
  expect(estimate(stuck).value).toBe(Infinity);
  expect(ratio(stuck, stuck)).toEqual({ value: Number.NaN, interval: [-Infinity, Infinity] });
});
