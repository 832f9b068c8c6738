import { expect, it } from 'vitest';
import { type Demand, type Kind, Pace } from './workload-pace.ts';

/** The seconds at which a node starts operations in the first 40 s of a phase. `takesMs` gives the time of each. */
function startsOf(
  kind: Kind,
  demand: Partial<Demand>,
  takesMs: (index: number) => number,
  pace = new Pace(kind),
) {
  const starts: number[] = [];
  for (let nowMs = 0; nowMs < 40_000; nowMs += 100) {
    for (const [index, startMs] of starts.entries())
      if (startMs + takesMs(index) === nowMs) pace.end(startMs, nowMs, true);
    const all = {
      phase: 'final-reads',
      phaseSinceMs: 0,
      isNeeded: true,
      intervalMs: Infinity,
      ...demand,
    } as const;
    if (pace.dueAtMs(all) > nowMs) continue;
    pace.start(nowMs);
    starts.push(nowMs);
  }
  return starts.map((ms) => ms / 1_000);
}

it('repeats a slow final read one at a time, and leaves the store time between them', () => {
  expect(startsOf('read', {}, () => 4_000)).toEqual([0, 8, 16, 24, 32]);
});

it('starts more reads if none ends, but more and more rarely', () => {
  expect(startsOf('read', {}, () => Infinity)).toEqual([0, 5, 15, 35]);
});

it('does not let a read that hangs hide the recovery of a quick store', () => {
  const starts = startsOf('read', {}, (index) => (index === 1 ? Infinity : 100));
  expect(starts.slice(0, 3)).toEqual([0, 0.6, 1.6]);
  expect(starts.length).toBeGreaterThan(30);
});

it('starts a needed add at once, although older ones hang', () => {
  const pace = new Pace('add');
  for (const startMs of [-300, -200, -100]) pace.start(startMs);
  expect(startsOf('add', { phase: 'final-adds', intervalMs: 15_000 }, () => Infinity, pace)[0]).toBe(0);
});

it('keeps the rate during faults, until ten adds are open', () => {
  const demand = { phase: 'faults', isNeeded: false, intervalMs: 500 } as const;
  expect(startsOf('add', demand, () => Infinity)).toEqual([0, 0.5, 1, 2, 3, 4, 5, 6, 7, 8]);
});

it('keeps the rate during the recovery, even if the adds overlap', () => {
  expect(startsOf('add', { phase: 'recovery', isNeeded: false, intervalMs: 500 }, () => 1_200)).toHaveLength(
    80,
  );
});
