import { expect, test } from 'vitest';
import { BlockingIo } from './blocking-io.ts';

const BYTES = 256 * 1024;

function disk() {
  const clock = { nowMs: 0 };
  const io = new BlockingIo(() => clock.nowMs);
  /** Returns how many of the calls were allowed. */
  const call = (count: number, tookMs: number) => {
    let allowed = 0;
    for (; allowed < count && io.allows(BYTES); allowed++) io.run(BYTES, () => (clock.nowMs += tookMs));
    return allowed;
  };
  return { clock, call };
}

test('short delays between cached reads keep the work on the main thread', () => {
  const { call } = disk();
  for (let round = 0; round < 100; round++) expect(call(1, 50) + call(30, 0.1)).toBe(31);
});

test('a disk that seeks blocks the main thread for less than 2 % of the time', () => {
  const { clock, call } = disk();
  let blockedMs = 0;
  for (; clock.nowMs < 600_000; clock.nowMs += 100) blockedMs += 10 * call(1_000, 10);
  expect(blockedMs).toBeGreaterThan(1_000);
  expect(blockedMs).toBeLessThan(12_000);
});

test('one long stall moves the work to the pool, however fast earlier calls were', () => {
  const { call } = disk();
  call(10_000, 0.1);
  expect(call(2, 1_000)).toBe(1);
});
