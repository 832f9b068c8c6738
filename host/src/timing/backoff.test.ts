import { expect, test } from 'vitest';
import type { Random } from '../host.ts';
import { backoffMs } from './backoff.ts';

const backoff = { firstMs: 100, maxMs: 500 };

test('doubles the delay up to the maximum, for any number of retries', () => {
  expect([0, 1, 2, 3, 5_000].map((retries) => backoffMs(backoff, retries))).toEqual([
    100, 200, 400, 500, 500,
  ]);
});

test('jitter shortens the delay by up to half', () => {
  const delayMs = (float: number) => backoffMs(backoff, 1, { float: () => float } as Random);
  expect([0, 0.5].map(delayMs)).toEqual([100, 150]);
});
