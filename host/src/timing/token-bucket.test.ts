import { expect, test } from 'vitest';
import { TokenBucket } from './token-bucket.ts';

test('allows a burst, then refills at its rate and no further than the burst', () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 3 }, 0);
  expect([0, 0, 0, 0, 99, 101].map((nowMs) => bucket.trySpend(1, nowMs))).toEqual([
    ...[true, true, true, false],
    ...[false, true],
  ]);
  expect(bucket.available(60_000)).toBe(3);
});

test('repays a debt before it allows more', () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 3 }, 0);
  bucket.spend(13, 5_000);
  expect(bucket.available(5_000)).toBe(-10);
  expect(bucket.waitMs(1, 5_000)).toBe(1_100);
});

test('applies a new rate, including an unlimited one', () => {
  const bucket = new TokenBucket({ perSecond: Infinity, burst: Infinity }, 0);
  bucket.spend(1e15, 0);
  expect(bucket.waitMs(1, 0)).toBe(0);
  bucket.setRate({ perSecond: 10, burst: 1 }, 0);
  bucket.spend(11, 0);
  expect(bucket.waitMs(1, 0)).toBe(1_100);
  bucket.setRate({ perSecond: Infinity, burst: Infinity }, 0);
  expect(bucket.waitMs(1, 0)).toBe(0);
});
