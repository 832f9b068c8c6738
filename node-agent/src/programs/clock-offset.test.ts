import fc from 'fast-check';
import { expect, it } from 'vitest';
import { ClockOffset } from './clock-offset.ts';

type Measurement = [sentMs: number, answeredMs: number, remoteMs: number];
const quick: Measurement = [0, 10, 5_005];

it.each<[string, Measurement[], number, { remoteMs: number; errorMs: number }]>([
  ['allows for half of the round trip, and for rounding', [quick], 10, { remoteMs: 5_010, errorMs: 6 }],
  ['allows for drift after the measurement', [quick], 100_010, { remoteMs: 105_010, errorMs: 16 }],
  ['allows for drift before the measurement', [quick], -9_990, { remoteMs: -4_990, errorMs: 7 }],
  ['ignores a slower measurement', [quick, [20, 220, 5_200]], 10, { remoteMs: 5_010, errorMs: 6 }],
  ['prefers a faster measurement', [quick, [20, 22, 5_023]], 22, { remoteMs: 5_024, errorMs: 2 }],
  [
    'replaces an old measurement',
    [quick, [900_000, 900_040, 905_030]],
    900_040,
    { remoteMs: 905_050, errorMs: 21 },
  ],
])('%s', (_, measurements, localMs, expected) => {
  const offset = new ClockOffset();
  for (const measurement of measurements) offset.measure(...measurement);
  expect({ remoteMs: offset.convert(localMs), errorMs: offset.errorAt(localMs) }).toEqual(expected);
});

it('keeps the true time within the stated errors, however slow and uneven the probes are', () => {
  const probes = fc.array(fc.tuple(fc.nat(500), fc.nat(500)), { minLength: 1 });
  fc.assert(
    fc.property(probes, fc.integer({ min: -3_000, max: 3_000 }), (trips, skewMs) => {
      const offset = new ClockOffset();
      let trueMs = 0;
      for (const [thereMs, backMs] of trips) {
        offset.measure(trueMs, trueMs + thereMs + backMs, trueMs + thereMs);
        trueMs += thereMs + backMs;
      }
      // The workload's checks rely on this bound.
      expect(Math.abs(offset.convert(trueMs) - trueMs)).toBeLessThanOrEqual(offset.errorAt(trueMs));
      const { timeMs, errorMs } = offset.correct(trueMs, trueMs + skewMs);
      expect(Math.abs(timeMs - trueMs)).toBeLessThanOrEqual(Math.min(errorMs, Math.abs(skewMs)));
    }),
  );
});
