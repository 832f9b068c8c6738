import type { NodeView } from '@skep/contract';
import { expect, test } from 'vitest';
import { LatenessWatch } from '../record/packet-lateness.ts';
import { loadWarnings } from './load-warnings.ts';

function node(generation: number, counts: Record<number, number>): NodeView {
  const lateness = Array.from({ length: 30 }, (_, step) => counts[step] ?? 0);
  return { slot: 'app-1', generation, traffic: { lateness } } as NodeView;
}

const busy = (busyShare: number, forMs = 10_000) => ({
  load: { forMs, busyShare, waitShare: 0.6, memoryShare: 0 },
});
const late = (packets: number, medianMs: number, p99Ms: number) => ({
  lateness: { packets, medianMs, p99Ms },
});

test('lateness leaves out the start, and counts a machine and its replacement', () => {
  const watch = new LatenessWatch([node(1, { 28: 500 })]);
  watch.update([node(1, { 28: 500 })]);
  expect(watch.summary).toBeUndefined();
  watch.update([node(1, { 4: 90, 28: 500 })]);
  watch.update([node(2, { 4: 8, 20: 2 })]);
  expect(watch.summary).toEqual({ packets: 100, medianMs: 1, p99Ms: 31 });
});

test('light runs, very short runs and a few late packets get no warning', () => {
  expect(loadWarnings([{}, busy(0.5), busy(1, 2_000), late(9_000, 0.2, 4), late(20, 0.2, 50)])).toEqual([]);
});

test('a study gets each warning once, with the figures of the worst run', () => {
  expect(loadWarnings([busy(0.9), busy(0.97), late(20, 15, 31), late(9_000, 1, 63)])).toEqual([
    expect.stringMatching(/overloaded in 2 of 4 runs.* 97% busy/),
    expect.stringMatching(/in 2 of 4 runs.* 1 ms late at the median, and 63 ms at p99/),
  ]);
});

test.each([
  ['process', false, true],
  ['process', true, false],
  ['docker', false, false],
])('late packets on %s, with isRoot %s, lead to the advice to be root: %s', (runner, isRoot, isAdvised) => {
  const run = {
    ...late(20, 15, 31),
    runner,
    load: { forMs: 10_000, busyShare: 0.5, memoryShare: 0, isRoot },
  };
  expect(loadWarnings([run])[0]!.includes('root')).toBe(isAdvised);
});

test('a run that never started gets the warning too, and a run on pods gets that of its nodes', () => {
  expect(loadWarnings([busy(1, 60_000)])).toEqual([expect.stringContaining('was overloaded')]);
  const starved = [{ fromMs: 2_000, untilMs: 9_000 }];
  expect(loadWarnings([{ starved }])).toEqual([expect.stringContaining('waited for 7 s')]);
});
