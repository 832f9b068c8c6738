import { expect, test } from 'vitest';
import { UploadState } from './upload-state.ts';

/** An unchoked peer that requested nothing for 20 s, and has just been sent its first blocks. */
function afterRest(): UploadState {
  const state = new UploadState(0);
  state.unchoke(0);
  for (let nowMs = 2_000; nowMs <= 20_000; nowMs += 2_000) state.trackReads(0, nowMs);
  expect(state.isUploadIdle(false, 20_000)).toBe(true);
  state.blocksSent(65_536, 20_500);
  return state;
}

test('a peer that downloads again after a rest is not idle', () => {
  expect(afterRest().isUploadIdle(true, 20_600)).toBe(false);
});

test('a peer is idle once it has left its blocks unread for 10 s', () => {
  const state = afterRest();
  for (let nowMs = 22_000; nowMs <= 32_000; nowMs += 2_000) state.trackReads(65_536, nowMs);
  expect(state.isUploadIdle(true, 32_000)).toBe(true);
});
