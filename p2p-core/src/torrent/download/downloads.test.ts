import { type Clock, HostError, type PieceBuffer } from '@skep/host';
import { memoryBudget } from '@skep/host/memory-budget';
import { expect, test, vi } from 'vitest';
import { Bitfield } from '../bitfield.ts';
import { Peer, type PeerSwarm } from '../peers/peer.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { RateLimit } from '../rate.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import type { DownloadState } from './download-state.ts';
import { Downloads } from './downloads.ts';
import { createClaimMemory } from './early-claims.ts';
import { Picker } from './picker.ts';
import { BLOCK_LENGTH } from './picks.ts';
import { PieceBudget } from './piece-budget.ts';
import { defaultPiecePolicy } from './piece-policy.ts';

const block = { index: 0, begin: 0, length: BLOCK_LENGTH };

/** Creates `Downloads` for a torrent whose pieces cannot be stored. */
function setUp(pieceCount = 1, pieceLength = BLOCK_LENGTH) {
  const time = { nowMs: 0 };
  const timers: (() => void)[] = [];
  const setTimer = (_: number, callback: () => void) => {
    timers.push(callback);
    return { cancel() {} };
  };
  const clock = { now: () => time.nowMs, wallTime: () => 0, setTimer } satisfies Clock;
  const allocate = (length: number): PieceBuffer => ({ length, release: () => {} });
  const picker = new Picker<Peer>(
    {
      random: { bytes: (n) => new Uint8Array(n), float: () => 0 },
      clock,
      policy: defaultPiecePolicy,
      allocate,
      budget: new PieceBudget(memoryBudget().pieceBytes),
      have: new Bitfield(pieceCount),
    },
    { pieceCount, pieceLength, length: pieceCount * pieceLength, maxPieces: pieceCount + 1 },
  );
  const storeErrors: unknown[] = [];
  const onStoreError = (error: unknown) => {
    storeErrors.push(error);
    downloads.pause();
  };
  const culprits: unknown[] = [];
  const onCorrupt = (_: number, peers: readonly unknown[]) => culprits.push(...peers);
  const events = { onVerified: () => {}, onCorrupt, onStoreError };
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
  const connect = (host = '10.0.0.1', port = 1) => {
    const remoteAddress = { host, port };
    const peer = new Peer(
      {} as PeerSwarm,
      { ...connection, remoteAddress } as unknown as PeerConnection,
      0,
      createClaimMemory(Infinity),
    );
    downloads.addPeer(peer, Bitfield.full(pieceCount), { isChoking: false, allowedFast: [] });
    downloads.updateInterest(peer);
    return peer;
  };
  return { time, timers, picker, downloads, connect, reasons, store, storeErrors, culprits };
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

test('waits longer for a block when blocks usually take long', () => {
  const { time, downloads, connect } = setUp(1, 20 * BLOCK_LENGTH);
  const peer = connect();
  downloads.fill(peer);
  for (let count = 0; count < 16; count++) {
    time.nowMs += 19_000;
    downloads.arriving(peer, { ...block, begin: count * BLOCK_LENGTH });
    downloads.arrived(peer);
  }
  downloads.tick(time.nowMs + 30_000);
  expect(peer.isSnubbed).toBe(false);
  downloads.tick(time.nowMs + 38_000);
  expect(peer.isSnubbed).toBe(true);
});

// Each search can take as many steps as the torrent has pieces.
test.each(['leave', 'time out'])('searches once per peer for new requests when many peers %s', (event) => {
  const { timers, picker, downloads, connect } = setUp(10_000);
  const peers = Array.from({ length: 80 }, () => connect());
  downloads.fillAll();
  const idle = Array.from({ length: 5 }, () => connect());
  const pick = vi.spyOn(picker, 'pick');
  const fill = vi.spyOn(downloads, 'fill');
  if (event === 'leave') for (const peer of peers) downloads.removePeer(peer);
  else downloads.tick(20_000);
  for (const callback of timers) callback();
  expect(pick.mock.calls[0]![0].owner).toBe(idle[0]);
  expect(fill.mock.calls.length).toBeLessThanOrEqual(85);
});

test('searches once per peer for new requests when many pieces are corrupt', async () => {
  const { timers, downloads, connect, store, culprits } = setUp(1_000);
  store.store = async () => 'corrupt';
  const peers = Array.from({ length: 20 }, () => connect());
  const requests = vi.spyOn(Picker.prototype, 'pick');
  downloads.fillAll();
  for (const [{ owner }, , [first]] of requests.mock.calls.slice()) {
    downloads.arriving(owner as Peer, first!);
    downloads.arrived(owner as Peer);
  }
  requests.mockRestore();
  const fill = vi.spyOn(downloads, 'fill');
  await expect.poll(() => culprits).toHaveLength(peers.length);
  for (const callback of timers) callback();
  expect(fill).toHaveBeenCalledTimes(peers.length);
});

test('searches once for new requests when a peer unchokes us many times in one turn', () => {
  const { downloads, connect } = setUp();
  const peer = connect();
  const fill = vi.spyOn(downloads, 'fill');
  for (let count = 0; count < 100; count++) downloads.onChoking(peer, false);
  downloads.turnEnded(peer);
  expect(fill).toHaveBeenCalledOnce();
});

test('searches once for new requests when a peer repeats its bitfield in one turn', () => {
  const { picker, downloads, connect } = setUp();
  const peer = connect();
  const [fill, update] = [vi.spyOn(downloads, 'fill'), vi.spyOn(picker, 'peerHasAll')];
  for (let count = 0; count < 100; count++) downloads.onClaim(peer, count % 2 === 0);
  downloads.onClaim(peer, Uint8Array.of(0x80));
  downloads.turnEnded(peer);
  expect(fill).toHaveBeenCalledOnce();
  expect(update).toHaveBeenCalledOnce();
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
  for (let count = 0; count < 3; count++) {
    const [key] = (peer.download as DownloadState<Peer>).picks!.asked;
    expect(downloads.arriving(peer, { ...block, index: key! }).discard).toBeUndefined();
    downloads.arrived(peer);
  }
  await new Promise(setImmediate);
  expect(storeErrors).toHaveLength(1);
});

test.each([
  ['10.0.0.1', '10.0.0.1', 2],
  ['2001:db8::1', '2001:db8::2', 2],
  ['10.0.0.1', '10.0.0.2', 0],
  ['127.0.0.1', '127.0.0.1', 0],
])('a corrupt piece from connections at %s and %s has %i culprits', async (first, second, count) => {
  const { downloads, connect, store, culprits } = setUp(1, 2 * BLOCK_LENGTH);
  store.store = async () => 'corrupt';
  for (const [at, host] of [first, second].entries()) {
    const peer = connect(host, 1 + at);
    downloads.fill(peer);
    downloads.arriving(peer, { ...block, begin: at * BLOCK_LENGTH });
    downloads.arrived(peer);
    downloads.removePeer(peer);
  }
  await new Promise(setImmediate);
  expect(downloads.corruptBytes).toBe(2 * BLOCK_LENGTH);
  expect(culprits).toHaveLength(count);
});

test.each(['choke', 'reject'])('times out a peer that sends a %s every 3 s instead of data', (trick) => {
  const { time, downloads, connect } = setUp();
  const peer = connect();
  for (time.nowMs = 0; time.nowMs <= 21_000; time.nowMs += 3_000) {
    if (trick === 'reject') downloads.rejected(peer, block);
    else downloads.onChoking(peer, true);
    downloads.onChoking(peer, false);
    downloads.turnEnded(peer);
    downloads.tick(time.nowMs);
  }
  expect(peer.isSnubbed).toBe(true);
});

test('does not count the time in which a peer chokes us as waiting', () => {
  const { time, downloads, connect } = setUp();
  const peer = connect();
  downloads.fill(peer);
  downloads.onChoking(peer, true);
  time.nowMs = 60_000;
  downloads.onChoking(peer, false);
  downloads.turnEnded(peer);
  downloads.tick(61_000);
  expect(peer.isSnubbed).toBe(false);
});
