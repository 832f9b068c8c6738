import { expect, test } from 'vitest';
import { isOverload, jobsFor, LoadMeter } from './load.ts';

/** The processor's load after phases of 10 s each, given with the share for which the cores were busy. */
function busyShareAfter(phases: readonly (readonly [phase: string, busyShare: number])[]): number {
  const times = { idle: 0, total: 0 };
  const meter = new LoadMeter(() => ({ ...times }));
  for (const [phase, busyShare] of phases) {
    meter.observe(phase);
    times.total += 10_000;
    times.idle += 10_000 * (1 - busyShare);
  }
  return meter.load.busyShare;
}

test('the busy start and end of a cluster do not lower the number of jobs', () => {
  const busyShare = busyShareAfter([
    ['starting', 1],
    ['running', 0.1],
    ['running', 0.2],
    ['ending', 1],
  ]);
  expect(jobsFor({ busyShare, memoryShare: 0.01 })).toBe(4);
  expect(jobsFor({ busyShare, memoryShare: 0.3 })).toBe(2);
});

test('a run that fails during its start is judged by the load of that start', () => {
  const busyShare = busyShareAfter([
    ['starting', 1],
    ['ending', 0.9],
  ]);
  expect(isOverload({ busyShare, memoryShare: 0 })).toBe(true);
});
