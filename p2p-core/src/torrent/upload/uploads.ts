/**
 * The upload side of a torrent. It queues requests and sends blocks from disk in batches, as fast as each
 * connection and the rate limit allow.
 */
import type { Clock, Random, Timer } from '../../host/host.ts';
import { pieceLengthAt, type TorrentInfo } from '../../metainfo/index.ts';
import { TokenBucket } from '../../timing/token-bucket.ts';
import { type Block, defaultWireLimits, encodePieceHeader, WireError } from '../../wire/peer-messages.ts';
import { BLOCK_LENGTH } from '../download/picks.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { byteRate, RateLimit, RateMeter, type RateReading } from '../rate.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import type { LongQueues } from './request-queue.ts';
import { Suggestions } from './suggestions.ts';
import type { UploadState, UploadView } from './upload-state.ts';

/** Max number of queued requests per peer, announced as `reqq`. */
export const MAX_QUEUED_REQUESTS = 2048;
const BATCH_BLOCKS = 64;
/** What the kernel's send buffers typically hold together on a slow link. */
const BUFFERED_BYTES = 16 * BLOCK_LENGTH;
/** Suggestions cover a short request pipeline and `SUGGEST_AHEAD_S` of upload. A leech without any picks at random. */
const MIN_SUGGESTIONS = 3;
const MIN_SUGGESTED_BYTES = 8 * BLOCK_LENGTH;
const SUGGEST_AHEAD_S = 0.5;
/** A peer that has waited this long for a block goes first. Otherwise it would give up on us. */
const STARVED_MS = 15_000;
/** For a peer without credit, a seed acts as if it had sent this many more copies of the piece. */
const NO_CREDIT_COPIES = 1;

/** The part of a peer that `Uploads` uses. */
export interface UploadPeer {
  readonly connection: PeerConnection;
  readonly upload: UploadView;
  readonly download: { readonly meter: RateReading };
  readonly unchokePriority: number;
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
  choke(peer: P): void {
    stateOf(peer).amChoking = true;
    this.#allowToFinish(peer);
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

  /** Records whether the peer reads our data. Call it every few seconds. */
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
    const { clock, info, store, suggests } = this.#parts;
    if (!suggests || !store.have.isFull || !peer.connection.isFast || peer.isSeed) return;
    const nowMs = clock.now();
    const least = Math.max(MIN_SUGGESTIONS, Math.floor(MIN_SUGGESTED_BYTES / info.pieceLength));
    const count = least + Math.floor((peer.uploadRate(nowMs) * SUGGEST_AHEAD_S) / info.pieceLength);
    for (const index of this.#suggestions.advise(peer, count, nowMs))
      peer.connection.send({ type: 'suggest', index });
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
        state.isHeldBack =
          this.#suggestions.slowsFirstCopy(peer, state.requests.oldest!.index) &&
          this.#parts.clock.now() - this.#waiting.get(peer)! < STARVED_MS;
        if (state.isHeldBack) break;
        this.#send(peer, BATCH_BLOCKS);
        state.drainMs = (1_000 * BUFFERED_BYTES) / this.meter.bytesPerSecond(this.#parts.clock.now());
      }
  }

  /** Call this after a limit has changed. */
  pumpAll(): void {
    for (const peer of [...this.#waiting.keys()]) this.pump(peer);
  }

  /** Under a limit, all peers share one queue. The next block goes to the peer with the lowest cost. */
  #serveWithinLimits(): void {
    const { clock, limit } = this.#parts;
    const nowMs = clock.now();
    this.#limitTimer?.cancel();
    for (;;) {
      let next: { peer: P; waitMs: number; cost: number } | undefined;
      const sharedWaitMs = limit.waitMs(nowMs);
      for (const [peer, sinceMs] of this.#waiting) {
        if (!isReady(peer)) continue;
        const waitMs = Math.max(sharedWaitMs, stateOf(peer).limit?.waitMs(nowMs) ?? 0);
        const cost = waitMs > 0 ? 0 : this.#costOf(peer, nowMs - sinceMs);
        if (next === undefined || (waitMs - next.waitMs || cost - next.cost) < 0)
          next = { peer, waitMs, cost };
      }
      if (next === undefined) return;
      if (next.waitMs > 0) {
        this.#limitTimer = clock.setTimer(next.waitMs, () => this.#serveWithinLimits());
        return;
      }
      // A peer pays for a large block by moving to the back, as in deficit round robin. Otherwise it would win more bytes.
      if (stateOf(next.peer).extraBlocks-- > 0) this.#requeue(next.peer, nowMs);
      else stateOf(next.peer).extraBlocks = this.#send(next.peer, 1) / BLOCK_LENGTH - 1;
    }
  }

  /**
   * A leech serves the peer that owes it least. A seed serves the piece that it has sent least, and finishes it
   * first, but prefers peers with credit.
   */
  #costOf(peer: P, waitedMs: number): number {
    const { info, store, neighbours } = this.#parts;
    const { index, begin } = stateOf(peer).requests.oldest!;
    if (waitedMs > STARVED_MS) return -waitedMs;
    const debt = (peer.upload.meter.total - peer.download.meter.total) / info.pieceLength;
    const copies = Math.floor(this.#suggestions.sentBytes(index) / info.pieceLength);
    const penalty = peer.unchokePriority > 0 ? 0 : NO_CREDIT_COPIES;
    const forSeed = copies + penalty - (0.9 * begin) / info.pieceLength;
    // A debt of less than one piece is free, so that a newcomer gets something to trade.
    // Neighbours cost extra, or an attacker would collect that piece with each of its identities.
    return (store.have.isFull ? forSeed : debt < 1 ? 0 : debt) + neighbours(peer);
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
