import type { Abilities } from '@skep/contract';
import { expect, test } from 'vitest';
import { isOverload, Jobs, jobsFor, LoadMeter } from './load.ts';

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

test('the number of jobs rises after two light runs in a row, and falls after an overload', () => {
  const jobs = new Jobs({ isLocal: true } as Abilities, undefined);
  const counts = [0.95, 0.1, 0.6, 0.2, 0.2, 0.6, 0.9].map((busyShare, index) => {
    jobs.adapt({ busyShare, memoryShare: 0.01, runs: jobs.count }, index === 0, jobs.count);
    return jobs.count;
  });
  expect(counts).toEqual([1, 1, 1, 1, 3, 3, 2]);
});
