import { expect, test } from 'vitest';
import type { ExperimentProgress } from '../run/experiment.ts';
import { LoadMeter } from './load-meter.ts';

/** The load after phases of 10 s each. Processes wait for half of the time for which the cores are busy. */
function loadAfter(...phases: [phase: ExperimentProgress['phase'], busyShare: number][]) {
  const times = { busyMs: 0, totalMs: 0 };
  const meter = new LoadMeter(() => ({
    atMs: times.totalMs,
    limits: [
      { usedMs: 0, allowedMs: times.totalMs },
      { usedMs: times.busyMs, allowedMs: times.totalMs },
    ],
    waitMs: times.busyMs / 2,
  }));
  for (const [phase, busyShare] of phases) {
    meter.update(phase);
    times.totalMs += 10_000;
    times.busyMs += 10_000 * busyShare;
  }
  return meter.load;
}

test('the busy start and end of a cluster do not count', () => {
  const load = loadAfter(['starting', 1], ['running', 0.1], ['running', 0.2], ['ending', 1]);
  expect(load).toMatchObject({ busyShare: 0.15, waitShare: 0.075 });
});

test('a run that fails during its start has the load of that start', () => {
  expect(loadAfter(['starting', 1], ['ending', 0.9]).busyShare).toBe(0.95);
});
