/** Tests the congestion window against RFC 5681 and related RFCs. */
import { expect, test } from 'vitest';
import { SEGMENT_BYTES } from './chunk.ts';
import { CongestionWindow, INITIAL_WINDOW_BYTES } from './congestion-window.ts';

const MAX_BYTES = 2 ** 20;

/** Acknowledges a full window, as one round trip does. */
function roundTrip(window: CongestionWindow): void {
  window.onAcked(window.bytes, window.bytes);
}

test('slow start begins at ten segments and doubles each round trip, up to the receive window', () => {
  const window = new CongestionWindow(MAX_BYTES);
  const sizes = [window.bytes];
  for (let round = 0; round < 8; round++) {
    roundTrip(window);
    sizes.push(window.bytes);
  }
  expect(sizes.slice(0, 7)).toEqual([1, 2, 4, 8, 16, 32, 64].map((n) => n * INITIAL_WINDOW_BYTES));
  expect(sizes.at(-1)).toBe(MAX_BYTES);
});

test('losses in one window halve it once, and it then grows by one segment per round trip', () => {
  const window = new CongestionWindow(MAX_BYTES);
  for (let round = 0; round < 4; round++) roundTrip(window);
  const before = window.bytes;
  window.onLoss(500_000, 600_000);
  window.onLoss(599_999, 700_000);
  expect(window.bytes).toBe(before / 2);
  roundTrip(window);
  expect(window.bytes).toBe(before / 2 + SEGMENT_BYTES);
  window.onLoss(600_000, 800_000);
  expect(window.bytes).toBe((before / 2 + SEGMENT_BYTES) / 2);
});

test('a timeout resets the window to one segment, and it regains half its size in 7 round trips', () => {
  const window = new CongestionWindow(MAX_BYTES);
  for (let round = 0; round < 4; round++) roundTrip(window);
  const before = window.bytes;
  window.onTimeout(600_000);
  expect(window.bytes).toBe(SEGMENT_BYTES);
  for (let round = 0; round < 7; round++) roundTrip(window);
  expect(window.bytes).toBeGreaterThanOrEqual(before / 2);
  expect(window.bytes).toBeLessThan(before / 2 + 2 * SEGMENT_BYTES + SEGMENT_BYTES * 2 ** 6);
});

test('an underused window does not grow, and an idle window shrinks to its initial size', () => {
  const window = new CongestionWindow(MAX_BYTES);
  window.onAcked(1_000, INITIAL_WINDOW_BYTES / 2);
  expect(window.bytes).toBe(INITIAL_WINDOW_BYTES);
  for (let round = 0; round < 3; round++) roundTrip(window);
  window.onIdle(199, 200);
  expect(window.bytes).toBe(8 * INITIAL_WINDOW_BYTES);
  window.onIdle(400, 200);
  expect(window.bytes).toBe(2 * INITIAL_WINDOW_BYTES);
  window.onIdle(1e9, 200);
  expect(window.bytes).toBe(INITIAL_WINDOW_BYTES);
});
