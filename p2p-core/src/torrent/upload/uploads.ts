/**
 * The upload side of a torrent. It queues requests and sends blocks from disk in batches, as fast as each
 * connection and the rate limit allow.
 */
import type { Clock, Random, Timer } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import { pieceLengthAt, type TorrentInfo } from '../../metainfo/index.ts';
import { type Block, defaultWireLimits, encodePieceHeader, WireError } from '../../wire/peer-messages.ts';
import { BLOCK_LENGTH } from '../download/picks.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { byteRate, RateLimit, RateMeter, type RateReading } from '../rate.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import type { BlockPolicy } from './block-policy.ts';
import type { ChokePeer } from './choke-policy.ts';
import type { LongQueues } from './request-queue.ts';
import { Suggestions } from './suggestions.ts';
import type { UploadState, UploadView } from './upload-state.ts';

/** Max number of queued requests per peer, announced as `reqq`. */
export const MAX_QUEUED_REQUESTS = 2048;
const BATCH_BLOCKS = 64;
/** What the kernel's send buffers typically hold together on a slow link. */
export const BUFFERED_BYTES = 16 * BLOCK_LENGTH;
/** Suggestions cover a short request pipeline and `SUGGEST_AHEAD_S` of upload. A leech without any picks at random. */
const MIN_SUGGESTIONS = 3;
const MIN_SUGGESTED_BYTES = 8 * BLOCK_LENGTH;
const SUGGEST_AHEAD_S = 0.5;

/** The part of a peer that `Uploads` uses. */
export interface UploadPeer {
  readonly connection: PeerConnection;
  readonly upload: UploadView;
  readonly download: { readonly meter: RateReading };
  readonly isInterested: boolean;
  readonly isSeed: boolean;
  uploadRate(nowMs: number): number;
  reject(blocks: readonly Block[]): void;
}

export interface UploadComponents<P> {
  readonly clock: Clock;
  readonly info: TorrentInfo;
  readonly store: PieceStore;
  readonly limit: RateLimit;
  /** Shared by all torrents of the node. */
  readonly longQueues: LongQueues;
  readonly random: Random;
  /** Number of connected leeches that have the piece. */
  readonly availability: (index: number) => number;
  /** Number of other connected peers in the subnet of a peer. */
  readonly neighbours: (peer: P) => number;
  /** The object that stands for a peer in the policies. */
  readonly viewOf: (peer: P) => ChokePeer;
  readonly policy: BlockPolicy;
  /** Whether a seed suggests pieces. */
  readonly suggests: boolean;
  readonly onSent: (peer: P, bytes: number) => void;
}

/** A peer exposes only an `UploadView`. This cast gives this file, and no other, write access. */
const stateOf = (peer: UploadPeer) => peer.upload as UploadState;

const isReady = ({ upload, connection }: UploadPeer) =>
  upload.hasRequests && !connection.isClosed && connection.tcp.queuedBytes < connection.tcp.highWaterBytes;

export class Uploads<P extends UploadPeer> {
  readonly meter: RateMeter;
  readonly #parts: UploadComponents<P>;
  /** Peers with requests, and since when each has waited for its next block. The longest wait comes first. */
  readonly #waiting = new Map<P, number>();
  /** Requests for pieces that are being hashed again. */
  readonly #postponed: [P, Block][] = [];
  readonly #suggestions: Suggestions<P>;
  #limitTimer: Timer | undefined;

  constructor(components: UploadComponents<P>) {
    this.#parts = components;
    const { clock, info, random, availability } = components;
    this.meter = new RateMeter(clock.now());
    this.#suggestions = new Suggestions({
      info,
      availability,
      startFraction: random.float(),
    });
  }

  /** Call this only for a peer that is currently unchoked. */
  choke(peer: P, mayFinishPiece = true): void {
    stateOf(peer).amChoking = true;
    if (mayFinishPiece) this.#allowToFinish(peer);
    peer.connection.send({ type: 'choke' });
    this.drop(peer);
  }

  /** Half a piece is of no use to the swarm, so a choked peer may finish a piece that only we have (BEP 6). */
  #allowToFinish(peer: P): void {
    const { info, store, availability } = this.#parts;
    const state = stateOf(peer);
    if (state.lastBlock === undefined || !peer.connection.isFast || !store.have.isFull) return;
    const { index, begin, length } = state.lastBlock;
    const bytes = pieceLengthAt(info, index) - begin - length;
    if (bytes === 0 || availability(index) > 0) return;
    state.unfinished = { index, bytes };
    peer.connection.send({ type: 'allowed-fast', index });
  }

  /** Limits the upload to one peer. Undefined removes the limit. */
  setLimit(peer: P, bytesPerSecond: number | undefined): void {
    const [state, nowMs] = [stateOf(peer), this.#parts.clock.now()];
    if (bytesPerSecond === undefined) state.limit = undefined;
    else if (state.limit !== undefined) state.limit.setOwnRate(bytesPerSecond, nowMs);
    else state.limit = new RateLimit(new TokenBucket(byteRate(bytesPerSecond), nowMs));
  }

  /** Call this only for a peer that is currently choked. */
  unchoke(peer: P): void {
    this.#suggest(peer);
    stateOf(peer).unchoke(this.#parts.clock.now());
    peer.connection.send({ type: 'unchoke' });
  }

  /** Records whether the peer reads our data. Call it every second. */
  trackReads(peer: P, nowMs: number): void {
    stateOf(peer).trackReads(peer.connection.tcp.queuedBytes, nowMs);
  }

  /** Queues a request for `pump`, or rejects it. Throws `WireError` if its range is invalid. */
  request(peer: P, block: Block): void {
    const { info, store, longQueues } = this.#parts;
    const state = stateOf(peer);
    const isValid =
      block.index < info.pieceCount &&
      block.length > 0 &&
      block.length <= defaultWireLimits.maxBlockBytes &&
      block.begin + block.length <= pieceLengthAt(info, block.index);
    if (!isValid) throw new WireError('bad-field', 'The peer requested an invalid block range.');
    const isServed =
      (!state.amChoking || state.continuesPiece(block)) &&
      peer.isInterested &&
      store.serves(block.index) &&
      state.requests.length < MAX_QUEUED_REQUESTS &&
      longQueues.admits(state.requests);
    if (!isServed) {
      const isRehashing = store.have.has(block.index) && !store.serves(block.index);
      // Postpone the request if the peer lacks the fast extension. It gets no reject message, so it would not
      // retry.
      if (isRehashing && !peer.connection.isFast && this.#postponed.length < MAX_QUEUED_REQUESTS)
        this.#postponed.push([peer, block]);
      else peer.reject([block]);
      return;
    }
    state.requests.add(block);
    if (!this.#waiting.has(peer)) this.#waiting.set(peer, this.#parts.clock.now());
    if (block.index !== state.lastAskedPiece && !state.amChoking) {
      state.lastAskedPiece = block.index;
      this.#suggestions.asked(peer, block.index);
      this.#suggest(peer);
    }
  }

  /** Retries postponed requests and suggestions. Call this about once per second. */
  tick(): void {
    for (const [peer, block] of this.#postponed.splice(0))
      if (!peer.connection.isClosed && !peer.upload.amChoking) this.request(peer, block);
    this.#suggestions.renew(this.#parts.clock.now());
    this.pumpAll();
  }

  /** While seeding, suggests the pieces that the peer should request next. */
  #suggest(peer: P): void {
    const { clock, info, store, suggests, policy, availability } = this.#parts;
    if (!suggests || !store.have.isFull || !peer.connection.isFast || peer.isSeed) return;
    const nowMs = clock.now();
    const least = Math.max(MIN_SUGGESTIONS, Math.floor(MIN_SUGGESTED_BYTES / info.pieceLength));
    const count = least + Math.floor((peer.uploadRate(nowMs) * SUGGEST_AHEAD_S) / info.pieceLength);
    const unsent = () => this.#suggestions.advise(peer, count, nowMs);
    const choice = { nowMs, peer: this.#viewOf(peer), pieceCount: info.pieceCount, availability, unsent };
    for (const index of policy.suggestPieces(choice)) peer.connection.send({ type: 'suggest', index });
  }

  cancel(peer: P, block: Block): void {
    if (stateOf(peer).requests.cancel(block)) peer.reject([block]);
    if (!peer.upload.hasRequests) this.#waiting.delete(peer);
  }

  /** Drops the requests and suggestions of a choked or disconnected peer. */
  drop(peer: P): void {
    this.#suggestions.drop(peer);
    this.#waiting.delete(peer);
    peer.reject(stateOf(peer).requests.take());
  }

  /** Sends requested blocks until the send queue is full or a limit is reached. */
  pump(peer: P): void {
    const state = stateOf(peer);
    if (!this.#parts.limit.isUnlimited || state.limit !== undefined) this.#serveWithinLimits();
    else
      while (isReady(peer)) {
        state.isHeldBack = this.#pick([peer], false) === undefined;
        if (state.isHeldBack) break;
        this.#send(peer, BATCH_BLOCKS);
        state.drainMs = (1_000 * BUFFERED_BYTES) / this.meter.bytesPerSecond(this.#parts.clock.now());
      }
  }

  /** Call this after a limit has changed. */
  pumpAll(): void {
    for (const peer of [...this.#waiting.keys()]) this.pump(peer);
  }

  /** Under a limit, all peers share one queue, and the policy chooses the peer for each block. */
  #serveWithinLimits(): void {
    const { clock, limit } = this.#parts;
    const nowMs = clock.now();
    this.#limitTimer?.cancel();
    for (;;) {
      const sharedWaitMs = limit.waitMs(nowMs);
      const due: P[] = [];
      let leastWaitMs = Infinity;
      for (const peer of this.#waiting.keys()) {
        if (!isReady(peer)) continue;
        const waitMs = Math.max(sharedWaitMs, stateOf(peer).limit?.waitMs(nowMs) ?? 0);
        if (waitMs > 0) leastWaitMs = Math.min(leastWaitMs, waitMs);
        else due.push(peer);
      }
      const next = due.length > 0 ? this.#pick(due, true) : undefined;
      if (next === undefined) {
        if (leastWaitMs < Infinity)
          this.#limitTimer = clock.setTimer(leastWaitMs, () => this.#serveWithinLimits());
        return;
      }
      // A peer pays for a large block by moving to the back, as in deficit round robin. Otherwise it would win more bytes.
      if (stateOf(next).extraBlocks-- > 0) this.#requeue(next, nowMs);
      else stateOf(next).extraBlocks = this.#send(next, 1) / BLOCK_LENGTH - 1;
    }
  }

  /** Asks the policy which of these waiting peers to serve. */
  #pick(peers: readonly P[], isLimited: boolean): P | undefined {
    const { clock, info, store, neighbours, policy } = this.#parts;
    const [nowMs, { pieceLength }] = [clock.now(), info];
    const requests = peers.map((peer) => {
      const { index, begin } = stateOf(peer).requests.oldest!;
      return {
        peer: this.#viewOf(peer),
        piece: index,
        begin,
        waitedMs: nowMs - this.#waiting.get(peer)!,
        copiesSent: Math.floor(this.#suggestions.sentBytes(index) / pieceLength),
        slowsFirstCopy: this.#suggestions.slowsFirstCopy(peer, index),
        neighbours: neighbours(peer),
      };
    });
    const random = () => this.#parts.random.float();
    const picked = policy.pickRequest({
      nowMs,
      random,
      isSeeding: store.have.isFull,
      pieceLength,
      isLimited,
      requests,
    });
    return picked && peers[requests.indexOf(picked)];
  }

  #viewOf(peer: P): ChokePeer {
    const bytes = { uploadedBytes: peer.upload.meter.total, downloadedBytes: peer.download.meter.total };
    return Object.assign(this.#parts.viewOf(peer), bytes);
  }

  #requeue(peer: P, nowMs: number): void {
    this.#waiting.delete(peer);
    if (peer.upload.hasRequests) this.#waiting.set(peer, nowMs);
  }

  /** Sends up to `count` blocks, and returns their bytes. */
  #send(peer: P, count: number): number {
    const { clock, info, limit, store } = this.#parts;
    const nowMs = clock.now();
    const state = stateOf(peer);
    const blocks = state.requests.take(count);
    const bytes = blocks.reduce((sum, block) => sum + block.length, 0);
    if (store.have.isFull) for (const block of blocks) this.#suggestions.sent(peer, block, nowMs);
    limit.spend(bytes, nowMs);
    state.limit?.spend(bytes, nowMs);
    this.meter.add(bytes, nowMs);
    state.blocksSent(bytes, nowMs);
    state.lastBlock = blocks.at(-1);
    this.#requeue(peer, nowMs);
    this.#parts.onSent(peer, bytes);
    peer.connection.tcp.sendBlocks(
      store.content,
      blocks.map((block) => ({
        header: encodePieceHeader(block),
        offset: block.index * info.pieceLength + block.begin,
        length: block.length,
      })),
    );
    return bytes;
  }

  close(): void {
    this.#limitTimer?.cancel();
    for (const peer of this.#waiting.keys()) stateOf(peer).requests.take();
    this.#waiting.clear();
    this.#postponed.length = 0;
  }
}
