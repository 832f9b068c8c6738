import { OBSERVATION_SCALE } from '@skep/contract';
import { build, encodeIntoCompressedBase64 } from 'hdr-histogram-js';
import { expect, test } from 'vitest';
import { combine, distributionOf, type Reading, summaryOf, valuesIn } from '../evidence/readings.ts';
import { findBreach, inBounds, judgeMoment } from '../judge/moment.ts';
import { describeFinding } from '../judge/reasons.ts';

function nodeWith(...observations: number[]): Reading {
  const histogram = build({ numberOfSignificantValueDigits: 2 });
  for (const value of observations) histogram.recordValue(value * OBSERVATION_SCALE);
  const sum = observations.reduce((total, value) => total + value);
  const observed = {
    hops: `${histogram.maxValue} ${sum * OBSERVATION_SCALE} ${encodeIntoCompressedBase64(histogram)}`,
  };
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

test('the mean of observations is exact, and includes the nodes that are down', () => {
  const all = [nodeWith(1, 1, 1), { ...nodeWith(0), slot: 'app-2', life: 'down' } as const];
  expect(summaryOf('app.hops.mean', all).value).toBe(0.75);
  expect(summaryOf('app.hops.count', all).value).toBe(4);
});

const withValues = (name: string, ...entries: [Reading['life'], number][]): Reading[] =>
  entries.map(([life, value], at) => ({
    ...nodeWith(1),
    slot: `app-${at + 1}`,
    life,
    values: { [name]: value },
  }));

test.each([
  ['cpuMs', 7],
  ['sentBytes', 7],
  ['receivedBytes', 7],
  ['memoryBytes', 1],
])('the sum of %s over a running, a crashed and a departed node is %i', (name, value) => {
  const readings = withValues(name, ['running', 1], ['down', 2], ['left', 4]);
  const atMost = name === 'cpuMs' ? '0ms' : 0;
  expect(judgeMoment({ metric: `app.${name}.sum`, atMost }, readings, 0).reason).toMatchObject({ value });
});

test('a failed .distinct names the values and their nodes', () => {
  const metric = 'app.height.distinct';
  const readings = withValues('height', ['running', 40], ['running', 41], ['running', 41]);
  expect(describeFinding(metric, judgeMoment({ metric, atMost: 1 }, readings, 9_000))).toBe(
    '2 at 9 s (41 on app-2, app-3; 40 on app-1)',
  );
});
