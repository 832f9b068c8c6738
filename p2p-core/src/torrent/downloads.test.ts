import { expect, test } from 'vitest';
import { type Clock, HostError, type PieceBuffer } from '../host/host.ts';
import { Bitfield } from './bitfield.ts';
import { Downloads } from './downloads.ts';
import { Peer, type PeerSwarm } from './peer.ts';
import type { PeerConnection } from './peer-connection.ts';
import { Picker } from './picker.ts';
import { BLOCK_LENGTH } from './picks.ts';
import type { PieceStore } from './piece-store.ts';
import { RateLimit } from './rate.ts';

const block = { index: 0, begin: 0, length: BLOCK_LENGTH };

/** Downloads of pieces of one block. */
function makeScene(pieceCount = 1) {
  const time = { nowMs: 0 };
  const clock = { now: () => time.nowMs } as Clock;
  const allocate = (length: number): PieceBuffer => ({ length, release: () => {} });
  const picker = new Picker<Peer>(
    { random: { bytes: (n) => new Uint8Array(n), float: () => 0 }, allocate, have: new Bitfield(pieceCount) },
    { pieceCount, pieceLength: BLOCK_LENGTH, length: pieceCount * BLOCK_LENGTH, maxPieces: pieceCount + 1 },
  );
  const storeErrors: unknown[] = [];
  const onStoreError = (error: unknown) => {
    storeErrors.push(error);
    downloads.pause();
  };
  const events = { onVerified: () => {}, onCorrupt: () => {}, onStoreError };
  const store = { store: () => Promise.reject(new HostError('not-found', 'gone')) } as unknown as PieceStore;
  const downloads = new Downloads({ clock, picker, store, limit: new RateLimit(), events });
  /** Why connections were closed. */
  const reasons: string[] = [];
  const connection = {
    isClosed: false,
    send: () => {},
    sendBytes: () => {},
    close: (reason: string) => reasons.push(reason),
  };
  const connect = () => {
    const peer = new Peer({} as PeerSwarm, connection as unknown as PeerConnection, 0);
    downloads.addPeer(peer, Bitfield.full(pieceCount), { isChoking: false, allowedFast: [] });
    downloads.updateInterest(peer);
    return peer;
  };
  return { time, downloads, connect, reasons, storeErrors };
}

test.each([
  ['30 s', 1, 30_000],
  ['5 s if another has nothing to do', 2, 5_000],
])('a peer that stops in the middle of a block is left after %s', (_, peers, patienceMs) => {
  const { time, downloads, connect, reasons } = makeScene();
  const peer = connect();
  downloads.fill(peer);
  time.nowMs = 15_000;
  expect(downloads.arriving(peer, block).discard).toBeUndefined();
  for (let others = 1; others < peers; others++) connect();
  time.nowMs += patienceMs - 1;
  downloads.tick(time.nowMs);
  expect(reasons).toEqual([]);
  time.nowMs++;
  downloads.tick(time.nowMs);
  expect(reasons).toEqual(['The peer stopped in the middle of a block.']);
});

test('a block that a peer sends although it has choked us is taken', () => {
  const { downloads, connect } = makeScene();
  const peer = connect();
  downloads.fill(peer);
  downloads.onChoking(peer, true);
  expect(downloads.arriving(peer, block).discard).toBeUndefined();
});

test('of many pieces that cannot be stored, only the first calls for a repair', async () => {
  const { downloads, connect, storeErrors } = makeScene(3);
  const peer = connect();
  downloads.fill(peer);
  for (let index = 0; index < 3; index++) {
    expect(downloads.arriving(peer, { ...block, index }).discard).toBeUndefined();
    downloads.arrived(peer);
  }
  await new Promise(setImmediate);
  expect(storeErrors).toHaveLength(1);
});
