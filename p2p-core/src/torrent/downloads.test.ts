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

/** Creates `Downloads` for a torrent with one block per piece. */
function setUp(pieceCount = 1) {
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
  /** The reasons passed to `connection.close`. */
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
  ['5 s if another peer is idle', 2, 5_000],
])('disconnects a peer that stalls in the middle of a block after %s', (_, peers, timeoutMs) => {
  const { time, downloads, connect, reasons } = setUp();
  const peer = connect();
  downloads.fill(peer);
  time.nowMs = 15_000;
  expect(downloads.arriving(peer, block).discard).toBeUndefined();
  for (let others = 1; others < peers; others++) connect();
  time.nowMs += timeoutMs - 1;
  downloads.tick(time.nowMs);
  expect(reasons).toEqual([]);
  time.nowMs++;
  downloads.tick(time.nowMs);
  expect(reasons).toEqual(['The peer stopped in the middle of a block.']);
});

test('accepts a block that a peer sends after choking us', () => {
  const { downloads, connect } = setUp();
  const peer = connect();
  downloads.fill(peer);
  downloads.onChoking(peer, true);
  expect(downloads.arriving(peer, block).discard).toBeUndefined();
});

test('reports only the first error when several pieces cannot be stored', async () => {
  const { downloads, connect, storeErrors } = setUp(3);
  const peer = connect();
  downloads.fill(peer);
  for (let index = 0; index < 3; index++) {
    expect(downloads.arriving(peer, { ...block, index }).discard).toBeUndefined();
    downloads.arrived(peer);
  }
  await new Promise(setImmediate);
  expect(storeErrors).toHaveLength(1);
});
