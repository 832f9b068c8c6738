/**
 * The upload side of a torrent. It queues requests and sends blocks from disk in batches, as fast as each
 * connection and the rate limit allow.
 */
import type { Clock, OutgoingBlock, Random, Timer } from '../../host/host.ts';
import { pieceLengthAt, type TorrentInfo } from '../../metainfo/index.ts';
import { type Block, defaultWireLimits, encodePieceHeader, WireError } from '../../wire/peer-messages.ts';
import type { Picker } from '../download/picker.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { type RateLimit, RateMeter } from '../rate.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import type { LongQueues } from './request-queue.ts';
import { Suggestions } from './suggestions.ts';
import type { UploadState, UploadView } from './upload-state.ts';

/** Max number of queued requests per peer, announced as `reqq`. */
export const MAX_QUEUED_REQUESTS = 2048;
const BATCH_BLOCKS = 64;
/** Suggestions cover this many seconds of upload to the peer. The minimum covers its first requests. */
const SUGGEST_AHEAD_S = 4;
const MIN_SUGGEST_AHEAD_BYTES = 256 * 1024;

/** The part of a peer that `Uploads` uses. */
export interface UploadPeer {
  readonly connection: PeerConnection;
  readonly upload: UploadView;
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
  readonly picker: Picker<P>;
  /** Whether a seed suggests pieces. */
  readonly suggests: boolean;
  readonly onSent: (peer: P, bytes: number) => void;
}

/** A peer exposes only an `UploadView`. This cast gives this file, and no other, write access. */
const stateOf = (peer: UploadPeer) => peer.upload as UploadState;

export class Uploads<P extends UploadPeer> {
  readonly meter: RateMeter;
  readonly #parts: UploadComponents<P>;
  /** Peers with requests waiting, in the order in which they are served next. */
  readonly #waiting = new Set<P>();
  /** Requests for pieces that are being hashed again. */
  readonly #postponed: [P, Block][] = [];
  #limitTimer: Timer | undefined;
  #suggestions: Suggestions<P> | undefined;

  constructor(components: UploadComponents<P>) {
    this.#parts = components;
    this.meter = new RateMeter(components.clock.now());
  }

  choke(peer: P): void {
    if (peer.upload.amChoking) return;
    stateOf(peer).amChoking = true;
    peer.connection.send({ type: 'choke' });
    this.drop(peer);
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
      !state.amChoking &&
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
    this.#waiting.add(peer);
    if (block.index !== state.lastAskedPiece) {
      state.lastAskedPiece = block.index;
      this.#suggestions?.asked(peer, block.index);
      this.#suggest(peer);
    }
  }

  /** Retries postponed requests. Call this about once per second. */
  tick(): void {
    for (const [peer, block] of this.#postponed.splice(0)) {
      if (peer.connection.isClosed || peer.upload.amChoking) continue;
      this.request(peer, block);
      this.pump(peer);
    }
  }

  /** While seeding, suggests the pieces that the peer should request next. */
  #suggest(peer: P): void {
    const { clock, info, store, random, picker, suggests } = this.#parts;
    if (!suggests || !store.have.isFull || !peer.connection.isFast || peer.isSeed) return;
    const { pieceCount, pieceLength } = info;
    this.#suggestions ??= new Suggestions({
      pieceCount,
      availability: (index) => picker.availability(index),
      startFraction: random.float(),
    });
    const rate = peer.uploadRate(clock.now());
    const aheadBytes = Math.max(MIN_SUGGEST_AHEAD_BYTES, rate * SUGGEST_AHEAD_S);
    for (const index of this.#suggestions.advise(peer, 1 + Math.ceil(aheadBytes / pieceLength))) {
      peer.connection.send({ type: 'suggest', index });
    }
  }

  /** Call this after each choking round. */
  renewSuggestions(): void {
    this.#suggestions?.renew();
  }

  cancel(peer: P, block: Block): void {
    if (stateOf(peer).requests.cancel(block)) peer.reject([block]);
  }

  /** Drops the requests and suggestions of a choked or disconnected peer. */
  drop(peer: P): void {
    this.#suggestions?.drop(peer);
    this.#waiting.delete(peer);
    peer.reject(stateOf(peer).requests.take());
  }

  /** Sends requested blocks until the send queue is full or the rate limit is reached. */
  pump(peer: P): void {
    // While peers wait for the limit, a well-timed message must not take another peer's turn.
    if (this.#limitTimer !== undefined) return;
    const { clock, limit, store } = this.#parts;
    const state = stateOf(peer);
    const { tcp } = peer.connection;
    const batch = limit.isUnlimited ? BATCH_BLOCKS : 1;
    while (state.requests.length > 0 && !peer.connection.isClosed && tcp.queuedBytes < tcp.highWaterBytes) {
      const nowMs = clock.now();
      const waitMs = limit.waitMs(nowMs);
      if (waitMs > 0 || (!limit.isUnlimited && !state.takeTurn())) {
        this.#limitTimer = clock.setTimer(waitMs, () => this.#limitLifted());
        return;
      }
      const blocks = state.requests.take(batch);
      const bytes = blocks.reduce((sum, block) => sum + block.length, 0);
      limit.spend(bytes, clock.now());
      this.meter.add(bytes, nowMs);
      state.blocksSent(bytes, nowMs);
      this.#parts.onSent(peer, bytes);
      tcp.sendBlocks(
        store.content,
        blocks.map((block) => this.#outgoing(block)),
      );
    }
    if (state.requests.length === 0) this.#waiting.delete(peer);
  }

  #outgoing(block: Block): OutgoingBlock {
    return {
      header: encodePieceHeader(block),
      offset: block.index * this.#parts.info.pieceLength + block.begin,
      length: block.length,
    };
  }

  /** Ends a wait that the old limit caused. */
  onLimitChanged(): void {
    if (this.#limitTimer === undefined) return;
    this.#limitTimer.cancel();
    this.#limitLifted();
  }

  #limitLifted(): void {
    this.#limitTimer = undefined;
    for (const peer of [...this.#waiting]) {
      // Move the peer to the back, so that peers share the limited bandwidth.
      this.#waiting.delete(peer);
      this.#waiting.add(peer);
      this.pump(peer);
      if (this.#limitTimer !== undefined) return;
    }
  }

  close(): void {
    this.#limitTimer?.cancel();
    this.#limitTimer = undefined;
    for (const peer of this.#waiting) stateOf(peer).requests.take();
    this.#waiting.clear();
    this.#postponed.length = 0;
  }
}
