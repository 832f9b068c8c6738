import { expect, it } from 'vitest';
import { LoadMeter } from './load.ts';

/** The load during 2 s on eight cores that are almost idle, under a full quota of half a core. */
function loadWith(throttledMs: number) {
  const meter = new LoadMeter();
  for (const step of [0, 1]) {
    const limits = [
      { cores: 8, usedMs: step * 1_000, allowedMs: step * 16_000, throttledMs: 0 },
      { cores: 0.5, usedMs: step * 1_000, allowedMs: step * 1_000, throttledMs: step * throttledMs },
    ];
    meter.add({ atMs: step * 2_000, computer: { computer: 'one', limits }, own: [], workload: [] });
  }
  return meter.load;
}

it('puts a quota in the place of the cores only while it throttles', () => {
  expect(loadWith(0)).toMatchObject({ cores: 8, busyCores: 0.5, waiting: 0 });
  expect(loadWith(12_000)).toMatchObject({ cores: 0.5, busyCores: 0.5, waiting: 0.75 });
});
