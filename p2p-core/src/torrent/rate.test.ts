import { TokenBucket } from '@skep/host/timing';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { byteRate, RateLimit, RateMeter } from './rate.ts';

describe('RateMeter', () => {
  test('measures a steady rate accurately from 600 ms on', () => {
    const meter = new RateMeter(0);
    for (let nowMs = 0; nowMs < 60_000; nowMs += 10) {
      meter.add(1_000, nowMs);
      if (nowMs >= 600) expect(meter.bytesPerSecond(nowMs)).toBeCloseTo(100_000, -4);
    }
    expect(meter.total).toBe(6_000_000);
  });

  test('lets an observer peek without changing later readings', () => {
    const [watched, alone] = [new RateMeter(0), new RateMeter(0)];
    for (const meter of [watched, alone]) meter.add(1_000, 0);
    expect(watched.peek(500)).toBe(2_000);
    expect(watched.bytesPerSecond(2_000)).toBe(alone.bytesPerSecond(2_000));
  });

  test('decays to zero without traffic', () => {
    const meter = new RateMeter(0);
    for (let nowMs = 0; nowMs < 5_000; nowMs += 10) meter.add(1_000, nowMs);
    expect(meter.bytesPerSecond(15_000)).toBeLessThan(20_000);
    expect(meter.bytesPerSecond(120_000)).toBe(0);
  });
});

describe('RateLimit', () => {
  test('keeps its long-term rate for any block size', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1_000, max: 10_000_000 }),
        fc.integer({ min: 1, max: 131_072 }),
        (rate, size) => {
          const limit = new RateLimit(new TokenBucket(byteRate(rate), 0));
          let nowMs = 0;
          let spent = 0;
          for (let i = 0; i < 300; i++) {
            nowMs += limit.waitMs(nowMs);
            limit.spend(size, nowMs);
            spent += size;
          }
          // Only the initial burst and the last block may exceed the rate.
          expect(spent).toBeLessThanOrEqual((rate * nowMs) / 1_000 + rate / 10 + size + 1);
          expect(spent).toBeGreaterThanOrEqual((rate * nowMs) / 1_000 - rate / 500 - 301);
        },
      ),
    );
  });
});

test('RateLimit spends from all buckets and waits for the slowest', () => {
  const [node, torrent] = [new TokenBucket(byteRate(1_000), 0), new TokenBucket(byteRate(100), 0)];
  const limit = new RateLimit(node, torrent);
  limit.spend(1_000, 0);
  expect(node.waitMs(1, 0)).toBe(901);
  expect(limit.waitMs(0)).toBe(9_910);
  expect(limit.isUnlimited).toBe(false);
});
