import { expect, it } from 'vitest';
import { Series } from './series.ts';

function seriesOf(...points: [sinceMs: number, atMs: number, bytes: number][]): Series {
  const series = new Series();
  for (const [sinceMs, atMs, bytes] of points)
    series.add({
      slot: 'peer-1',
      infoHash: '',
      sinceMs,
      atMs,
      haveBytes: bytes,
      downloadedBytes: bytes,
      uploadedBytes: 0,
    });
  return series;
}

it('stands still between changes, and rises evenly during one', () => {
  const series = seriesOf([0, 1_000, 100], [9_000, 10_000, 300]);
  expect([-1, 500, 5_000, 9_500, 99_000].map((ms) => series.at('haveBytes', ms))).toEqual([
    undefined,
    50,
    100,
    200,
    300,
  ]);
  expect(series.lastReceivedMs(8_000)).toBe(1_000);
});

it('has no negative rate when a new machine counts from 0', () => {
  const series = seriesOf([0, 1_000, 500], [1_000, 2_000, 0], [2_000, 3_000, 40]);
  expect([2_000, 3_000].map((ms) => series.rate('downloadedBytes', ms - 1_000, ms))).toEqual([0, 40]);
});

it('does not count earlier bytes as a burst after a restart of the control API', () => {
  expect(seriesOf([5_000, 5_000, 1e9]).rate('downloadedBytes', 4_000, 6_000)).toBe(0);
});

it('keeps its values when it drops points', () => {
  const series = seriesOf(
    ...Array.from({ length: 100 }, (_, at): [number, number, number] => [at, at + 1, at + 1]),
  );
  series.thin();
  expect(series.points.length).toBeLessThan(80);
  expect([10, 11, 100].map((ms) => series.at('haveBytes', ms))).toEqual([10, 11, 100]);
});

it('knows when the node did not hold the torrent', () => {
  const series = seriesOf([0, 1_000, 100]);
  const sample = { slot: 'peer-1', infoHash: '', haveBytes: 100, downloadedBytes: 100, uploadedBytes: 0 };
  series.add({ ...sample, sinceMs: 1_000, atMs: 2_000, dropped: true });
  series.add({ ...sample, sinceMs: 4_000, atMs: 5_000 });
  expect([1_500, 3_000, 6_000].map((ms) => series.isHeldAt(ms))).toEqual([true, false, true]);
});
