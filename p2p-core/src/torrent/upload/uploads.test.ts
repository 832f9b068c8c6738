import type { Clock, OutgoingBlock, Random } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import { expect, test } from 'vitest';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { Bitfield } from '../bitfield.ts';
import { createClaimMemory } from '../download/early-claims.ts';
import { Peer, type PeerSwarm } from '../peers/peer.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { byteRate, RateLimit } from '../rate.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import { defaultBlockPolicy } from './block-policy.ts';
import type { ChokePeer } from './choke-policy.ts';
import { LongQueues } from './request-queue.ts';
import type { UploadState } from './upload-state.ts';
import { type UploadComponents, Uploads } from './uploads.ts';

/** Creates the upload side of a seed with one piece. */
function makeUploads(changes: Partial<UploadComponents<Peer>> = {}): Uploads<Peer> {
  return new Uploads({
    onSent() {},
    clock: { now: () => 0 } as Clock,
    info: { pieceCount: 1, pieceLength: 16_384, length: 16_384 } as TorrentInfo,
    store: { have: Bitfield.full(1), serves: () => true } as unknown as PieceStore,
    limit: new RateLimit(),
    random: { float: () => 0 } as Random,
    availability: () => 0,
    neighbours: () => 0,
    viewOf: ({ unchokePriority }) => ({ priority: unchokePriority }) as ChokePeer,
    policy: defaultBlockPolicy,
    suggests: false,
    longQueues: new LongQueues(64),
    ...changes,
  });
}

function unchokedPeer(uploads: Uploads<Peer>, connection: object): Peer {
  const swarm = { transfer: { uploads }, onInterest() {} };
  const peer = new Peer(
    swarm as unknown as PeerSwarm,
    connection as PeerConnection,
    0,
    createClaimMemory(Infinity),
  );
  peer.onMessage({ type: 'interested' });
  uploads.unchoke(peer);
  return peer;
}

test('keeps no requests of a peer that is not interested', () => {
  const uploads = makeUploads();
  const peer = unchokedPeer(uploads, { send() {} });
  const block = { index: 0, begin: 0, length: 16_384 };
  uploads.request(peer, block);
  expect(peer.upload.hasRequests).toBe(true);
  peer.onMessage({ type: 'not-interested' });
  uploads.request(peer, block);
  expect(peer.upload.hasRequests).toBe(false);
});

test('postpones a request during rehashing if the peer lacks the fast extension', () => {
  let isHashed = false;
  const store = { have: Bitfield.full(1), serves: () => isHashed } as unknown as PieceStore;
  const uploads = makeUploads({ store });
  const sent: OutgoingBlock[] = [];
  const tcp = {
    queuedBytes: 0,
    highWaterBytes: 1,
    sendBlocks: (_: unknown, blocks: OutgoingBlock[]) => sent.push(...blocks),
  };
  const connection = { isFast: false, isClosed: false, tcp, send: () => {} };
  const peer = unchokedPeer(uploads, connection);
  uploads.request(peer, { index: 0, begin: 0, length: 16_384 });
  uploads.tick();
  expect(sent).toEqual([]);
  isHashed = true;
  uploads.tick();
  expect(sent).toHaveLength(1);
});

test.each([
  ['asks for 128 KiB blocks', 131_072, false],
  ['sends a message just before each turn', 16_384, true],
])('a peer that %s gets no more of a limited upload', (_, greedyLength, jumpsQueue) => {
  let nowMs = 0;
  const timers: { atMs: number; run: () => void }[] = [];
  const setTimer: Clock['setTimer'] = (delayMs, run) => {
    timers[0] = { atMs: nowMs + delayMs, run };
    return { cancel() {} };
  };
  const uploads = new Uploads<Peer>({
    onSent() {},
    clock: { now: () => nowMs, setTimer } as Clock,
    info: { pieceCount: 2_000, pieceLength: 131_072, length: 262_144_000 } as TorrentInfo,
    store: { have: Bitfield.full(2_000), serves: () => true } as unknown as PieceStore,
    limit: new RateLimit(new TokenBucket(byteRate(16_384), 0)),
    random: { float: () => 0 } as Random,
    availability: () => 0,
    neighbours: () => 0,
    viewOf: ({ unchokePriority }) => ({ priority: unchokePriority }) as ChokePeer,
    policy: defaultBlockPolicy,
    suggests: false,
    longQueues: new LongQueues(64),
  });
  const connect = (length: number, first: number) => {
    const connection = { tcp: { queuedBytes: 0, highWaterBytes: 1, sendBlocks() {} }, send() {} };
    const peer = unchokedPeer(uploads, connection);
    for (let at = 0; at < 1_000; at++) uploads.request(peer, { index: first + at, begin: 0, length });
    uploads.pump(peer);
    return peer;
  };
  const runUntil = (endMs: number) => {
    while (nowMs < endMs) {
      const timer = timers.shift()!;
      nowMs = timer.atMs;
      if (jumpsQueue) uploads.pump(greedy);
      timer.run();
    }
  };
  const [honest, greedy] = [connect(16_384, 0), connect(greedyLength, 1_000)];
  runUntil(400_000);
  expect(greedy.upload.meter.total / honest.upload.meter.total).toBeCloseTo(1, 1);
  // Without a competitor, the peer gets the whole limit.
  uploads.choke(honest);
  runUntil(800_000);
  expect(uploads.meter.total / (800 * 16_384)).toBeCloseTo(1, 1);
});

test('under a limit, serves a peer that is alone in its subnet first', () => {
  let nowMs = 0;
  const uploads: Uploads<Peer> = makeUploads({
    clock: { now: () => nowMs, setTimer: () => ({ cancel() {} }) } as unknown as Clock,
    limit: new RateLimit(new TokenBucket({ perSecond: 16_384, burst: 1 }, 0)),
    neighbours: (peer) => (peer === alone ? 0 : 1),
  });
  const connect = () => {
    const tcp = { queuedBytes: 0, highWaterBytes: 1, sendBlocks() {} };
    const peer = unchokedPeer(uploads, { tcp, send() {} });
    uploads.request(peer, { index: 0, begin: 0, length: 16_384 });
    return peer;
  };
  const [crowded, alone] = [connect(), connect()];
  uploads.pumpAll();
  expect([alone.upload.meter.total, crowded.upload.meter.total]).toEqual([16_384, 0]);
  nowMs = 2_000;
  uploads.pumpAll();
  expect(crowded.upload.meter.total).toBe(16_384);
});

test('lets only 64 peers of a node queue more than 128 requests', () => {
  const longQueues = new LongQueues(64);
  const torrents = Array.from({ length: 66 }, () => {
    const uploads = makeUploads({ longQueues });
    return { uploads, peer: unchokedPeer(uploads, { send() {} }) };
  });
  const fill = ({ uploads, peer }: (typeof torrents)[number]) => {
    for (let begin = 0; begin < 3_000; begin++) uploads.request(peer, { index: 0, begin, length: 1 });
    return (peer.upload as UploadState).requests.length;
  };
  expect(torrents.map(fill)).toEqual([...Array(64).fill(2_048), 128, 128]);
  torrents[0]!.uploads.drop(torrents[0]!.peer);
  torrents[1]!.uploads.close();
  expect(torrents.slice(64).map(fill)).toEqual([2_048, 2_048]);
});
