import { expect, it } from 'vitest';
import { compactSamples, type Sample, thinSamples } from './samples.ts';

const HOUR_MS = 3_600_000;
/** One sample per second for each slot. */
const everySecond = (seconds: number, slots: readonly string[]): Sample[] =>
  Array.from({ length: seconds }, (_, second) =>
    slots.map((slot) => ({
      slot,
      infoHash: 'ab',
      sinceMs: second * 1_000 - 1_000,
      atMs: second * 1_000,
      haveBytes: second,
      downloadedBytes: second,
      uploadedBytes: 0,
    })),
  ).flat();

it('keeps the last sample of each step, and the time at which its change began', () => {
  const kept = thinSamples(everySecond(10, ['peer-1', 'peer-2']), () => 5_000);
  expect(kept.map(({ slot, sinceMs, atMs }) => [slot, sinceMs, atMs])).toEqual([
    ['peer-1', -1_000, 4_000],
    ['peer-2', -1_000, 4_000],
    ['peer-1', 4_000, 9_000],
    ['peer-2', 4_000, 9_000],
  ]);
});

it('keeps seconds for an hour, minutes for a week, and then one sample', () => {
  const samples = everySecond(7_200, ['peer-1']);
  expect(compactSamples(samples, 2 * HOUR_MS, Infinity)).toHaveLength(3_600 + 60);
  expect(compactSamples(samples, 200 * HOUR_MS, Infinity)).toEqual([{ ...samples.at(-1), sinceMs: -1_000 }]);
});

it('thins old samples first when there are too many', () => {
  const samples = everySecond(3_600, ['peer-1', 'peer-2']);
  const kept = compactSamples(samples, HOUR_MS, 500);
  expect(kept.length).toBeLessThanOrEqual(500);
  expect(kept.length).toBeGreaterThan(200);
  expect(kept.slice(-20)).toEqual(samples.slice(-20));
});
