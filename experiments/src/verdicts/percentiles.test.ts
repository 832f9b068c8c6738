import { OBSERVATION_SCALE } from '@skep/contract';
import { build, encodeIntoCompressedBase64 } from 'hdr-histogram-js';
import { expect, test } from 'vitest';
import { findBreach, inBounds } from './moment.ts';
import { combine, distributionOf, type Reading, valuesIn } from './readings.ts';
import { describeFinding } from './reasons.ts';

function nodeWith(...observations: number[]): Reading {
  const histogram = build({ numberOfSignificantValueDigits: 2 });
  for (const value of observations) histogram.recordValue(value * OBSERVATION_SCALE);
  const observed = { hops: `${histogram.maxValue} ${encodeIntoCompressedBase64(histogram)}` };
  return { slot: 'app-1', life: 'running', start: 1, atMs: 0, isSilent: false, values: {}, observed };
}
const nodes = [nodeWith(1, 3), nodeWith(1, 2)];

test('no percentile is outside the observations', () => {
  const { percentiles } = distributionOf('app.hops', nodes);
  expect(Math.max(...percentiles)).toBe(3);
  expect(Math.min(...percentiles)).toBeGreaterThanOrEqual(1);
});

test('the verdict of a percentile has the number of observations', () => {
  const metric = 'app.hops.p95';
  const values = combine(metric, valuesIn(metric, nodes));
  expect(describeFinding(metric, inBounds(values))).toBe('3 from 4 observations');
  expect(describeFinding(metric, findBreach({ metric, atMost: 2 }, values)!)).toBe('3 from 4 observations');
});
