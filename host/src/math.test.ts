import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ceilLog2, cosOfTurns, exp, log } from './math.ts';

const between = (min: number, max: number) =>
  fc.oneof(
    fc.double({ min, max, noNaN: true }),
    fc.integer({ min: 0, max: 1e9 }).map((step) => min + (max - min) * (step / 1e9)),
  );

test.each([
  ['exp', exp, Math.exp, between(-700, 700)],
  ['exp near 0', exp, Math.exp, between(-3, 3)],
  ['log', log, Math.log, between(1e-300, 1e300)],
  ['log near 1', log, Math.log, between(0.01, 3)],
])("%s differs from the engine's by at most the last bit", (_, ours, theirs, values) => {
  const isClose = (x: number) => Math.abs(ours(x) - theirs(x)) <= Number.EPSILON * Math.abs(theirs(x));
  fc.assert(fc.property(values, isClose), { numRuns: 5_000, seed: 1 });
});

test('cosOfTurns is exact to 14 digits', () => {
  for (let turns = 0; turns <= 1; turns += 0.001)
    expect(cosOfTurns(turns)).toBeCloseTo(Math.cos(2 * Math.PI * turns), 14);
});

test('handles the ends of its ranges', () => {
  expect([exp(0), exp(-1_000), exp(1_000), exp(Number.NaN)]).toEqual([1, 0, Infinity, Number.NaN]);
  expect([log(1), log(0)]).toEqual([0, -Infinity]);
  expect([1, 2, 3, 4, 5, 2 ** 32].map(ceilLog2)).toEqual([0, 1, 2, 2, 3, 32]);
});
