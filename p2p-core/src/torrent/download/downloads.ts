/**
 * The download side of a torrent. It keeps each peer's request pipeline full within the rate limit, routes
 * blocks to their buffers, stores complete pieces, and identifies peers that sent corrupt ones.
 */
import type { Clock, HostError, Timer } from '@skep/host';
import { peerNameOf } from '../../reputation/peer-name.ts';
import { type Block, encodeBlocks, WireError } from '../../wire/peer-messages.ts';
import type { Bitfield } from '../bitfield.ts';
import type { PeerConnection } from '../peers/peer-connection.ts';
import { type RateLimit, RateMeter } from '../rate.ts';
import type { TorrentError } from '../status.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import { type DownloadState, type DownloadView, MAX_ALLOWED_FAST } from './download-state.ts';
import { claimed } from './early-claims.ts';
import type { Picker } from './picker.ts';
import type { Arrival, DepartedPeer, PartialPiece } from './picks.ts';

/** If a peer sends no block for this long, it is marked as snubbed and its requests go to other peers. */
const SNUB_MS = 20_000;
/** Timeout for one block (16 KiB at 550 bytes per second). A slower peer would hold up the whole piece. */
const STUCK_MS = 30_000;
/** Replaces both timeouts while an idle peer could send the data, as is common at the end of a download. */
const REPLACEABLE_MS = 5_000;
/** On slow links, all timeouts grow to twice the usual wait for a block, up to this. */
const MAX_PATIENCE_MS = 120_000;
/** Requests go out in batches, once a quarter of the pipeline or `MAX_REFILL_BLOCKS` is free. */
const REFILL_DIVISOR = 4;
const MAX_REFILL_BLOCKS = 64;
/** Requests pause while more than this waits for the disk. Otherwise a slow disk would fill the memory. */
const MAX_STORING_BYTES = 8 * 2 ** 20;
const MIN_STORING_PIECES = 2;

/** The part of a peer that `Downloads` uses. */
export interface DownloadPeer<P> extends DepartedPeer {
  readonly connection: PeerConnection;
  readonly download: DownloadView<P>;
}

export interface DownloadEvents<P> {
  onVerified(index: number, contributors: PartialPiece<P>['contributors']): void;
  /** `culprits` holds the sending connections if one address sent the whole piece, and is empty otherwise. */
  onCorrupt(index: number, culprits: readonly (P | DepartedPeer)[]): void;
  /** A piece could not be stored, and `resume` will retry it. Not called while downloads are paused. */
  onStoreError(error: HostError | TorrentError): void;
}

export interface DownloadComponents<P> {
  readonly clock: Clock;
  readonly picker: Picker<P>;
  readonly store: PieceStore;
  readonly limit: RateLimit;
  readonly events: DownloadEvents<P>;
}

/** A peer exposes only a `DownloadView`. This cast gives this file, and no other, write access. */
const stateOf = <P>(peer: DownloadPeer<P>) => peer.download as DownloadState<P>;
const picksOf = <P>(peer: DownloadPeer<P>) => stateOf(peer).picks!;

export class Downloads<P extends DownloadPeer<P>> {
  readonly meter: RateMeter;
  /** Bytes of duplicate or unrequested blocks. */
  wastedBytes = 0;
  corruptBytes = 0;
  readonly #parts: DownloadComponents<P>;
  readonly #peers = new Set<P>();
  readonly #unstored: PartialPiece<P>[] = [];
  /** A moving average of the wait for a block, over all peers. */
  #usualWaitMs = 0;
  #storing = 0;
  #storingBytes = 0;
  #limitTimer: Timer | undefined;
  #fillTimer: Timer | undefined;
  #isPaused = false;
  #isClosed = false;
  /** A choke or reject has released blocks that other peers could send. */
  #hasFreedBlocks = false;
  /** Peers that have just rejected a request. `turnEnded` skips them to avoid repeating that request. */
  readonly #refusing = new Set<P>();
  #whenIdle: (() => void)[] = [];

  constructor(components: DownloadComponents<P>) {
    this.#parts = components;
    this.meter = new RateMeter(components.clock.now());
  }

  addPeer(peer: P, has: Bitfield, early: { isChoking: boolean; allowedFast: Iterable<number> }): void {
    const { picker } = this.#parts;
    const picks = picker.addPeer(peer, has);
    stateOf(peer).picks = picks;
    picker.setChoking(picks, early.isChoking);
    for (const index of early.allowedFast) picker.allow(picks, index);
    this.#peers.add(peer);
  }

  removePeer(peer: P): void {
    if (!this.#peers.delete(peer)) return;
    this.#refusing.delete(peer);
    this.#parts.picker.removePeer(picksOf(peer));
    picksOf(peer).sender.owner = { address: peer.address, name: peer.name };
    this.#fillSoon();
  }

  /** Many peers can leave or many pieces can fail at once, and each `fill` may search all pieces. */
  #fillSoon(): void {
    if (this.#isClosed) return;
    this.#fillTimer ??= this.#parts.clock.setTimer(0, () => {
      this.#fillTimer = undefined;
      this.fillAll();
    });
  }

  // -------------------------------------------------------------- the peer's pieces

  /**
   * Handles a bitfield, `have-all` (true) or `have-none` (false). Adds to the peer's known pieces, because
   * aria2 sends another bitfield instead of many `have` messages.
   */
  onClaim(peer: P, claim: boolean | Uint8Array): void {
    // These five-byte messages add nothing, and must not cost a pass over all pieces.
    if (claim === false || (claim === true && picksOf(peer).has.isFull)) return;
    const has = claimed(claim, picksOf(peer).has.size);
    if (has === undefined) throw new WireError('bad-field', 'The peer sent a bitfield of the wrong size.');
    this.#parts.picker.peerHasAll(picksOf(peer), has);
    stateOf(peer).hasNewPieces = true;
  }

  onHave(peer: P, index: number): void {
    const picks = picksOf(peer);
    if (index >= picks.has.size)
      throw new WireError('bad-field', 'The peer has a piece that does not exist.');
    this.#parts.picker.peerHas(picks, index);
    // Haves arrive in batches, so wait for `turnEnded` before sending requests.
    stateOf(peer).hasNewPieces = true;
  }

  onAllowedFast(peer: P, index: number): void {
    const { has, allowedFast } = picksOf(peer);
    if (index >= has.size || allowedFast?.has(index) || (allowedFast?.size ?? 0) >= MAX_ALLOWED_FAST) return;
    this.#parts.picker.allow(picksOf(peer), index);
    stateOf(peer).hasNewPieces = true;
  }

  onSuggest(peer: P, index: number): void {
    if (index < picksOf(peer).has.size) this.#parts.picker.suggested(picksOf(peer), index);
  }

  onNewPieces(peer: P): void {
    stateOf(peer).hasNewPieces = false;
    if (picksOf(peer).interesting === 0) return;
    this.updateInterest(peer);
    this.fill(peer);
  }

  /** Sends `interested` or `not-interested` if our interest in the peer has changed. */
  updateInterest(peer: P): void {
    const state = stateOf(peer);
    const isInteresting = (state.picks?.interesting ?? 0) > 0;
    if (isInteresting === state.amInterested) return;
    state.amInterested = isInteresting;
    peer.connection.send({ type: isInteresting ? 'interested' : 'not-interested' });
  }

  // -------------------------------------------------------------- requests

  /** Sends requests until the peer's pipeline is full. */
  fill(peer: P): void {
    const state = stateOf(peer);
    const picks = state.picks!;
    const mayAsk = state.amInterested && (!picks.isChoking || picks.allowedFast !== undefined);
    if (!mayAsk || this.#isPaused || this.#isClosed || peer.connection.isClosed) return;
    if (this.#isDiskBehind) return;
    const pending = picks.asked.size + (picks.arriving === undefined ? 0 : 1);
    const room = state.pipeline.depth - pending;
    if (room < Math.min(MAX_REFILL_BLOCKS, Math.ceil(state.pipeline.depth / REFILL_DIVISOR))) return;
    const blocks: Block[] = [];
    if (pending === 0) state.waitingSinceMs = this.#parts.clock.now() - state.waitedMs;
    if (this.#parts.limit.isUnlimited) this.#parts.picker.pick(picks, room, blocks);
    else this.#pickWithinLimit(peer, room, blocks);
    if (blocks.length === 0) return;
    state.pipeline.asked(blocks.length, pending + blocks.length, this.#parts.clock.now());
    peer.connection.sendBytes(encodeBlocks('request', blocks));
  }

  #pickWithinLimit(peer: P, room: number, blocks: Block[]): void {
    const { limit, clock, picker } = this.#parts;
    while (blocks.length < room) {
      const waitMs = limit.waitMs(clock.now());
      if (waitMs > 0) {
        this.#limitTimer ??= clock.setTimer(waitMs, () => this.#limitLifted());
        return;
      }
      const before = blocks.length;
      picker.pick(picksOf(peer), 1, blocks);
      if (blocks.length === before) return;
      limit.spend(blocks.at(-1)!.length, clock.now());
    }
  }

  /** Ends a wait that the old limit caused. */
  onLimitChanged(): void {
    if (this.#limitTimer === undefined) return;
    this.#limitTimer.cancel();
    this.#limitLifted();
  }

  #limitLifted(): void {
    this.#limitTimer = undefined;
    this.fillAll();
    // Rotate the peers, so that they share the limited bandwidth.
    const [first] = this.#peers;
    if (first !== undefined) {
      this.#peers.delete(first);
      this.#peers.add(first);
    }
  }

  fillAll(): void {
    for (const peer of this.#peers) this.fill(peer);
  }

  onChoking(peer: P, isChoking: boolean): void {
    this.#parts.picker.setChoking(picksOf(peer), isChoking);
    if (isChoking) this.#choked(peer);
    // A peer can send hundreds of unchokes at once, so wait for `turnEnded` before searching for requests.
    else stateOf(peer).hasNewPieces = true;
  }

  /** Releases our requests to a peer that choked us. Some peers still send those blocks. */
  #choked(peer: P): void {
    // Keep the requests if the peer has the fast extension: it answers each with a block or a reject (BEP 6).
    if (peer.connection.isFast) return;
    if (picksOf(peer).asked.size > 0) this.#noteWait(peer);
    this.#parts.picker.releaseAll(picksOf(peer));
    this.#hasFreedBlocks = true;
  }

  #noteWait(peer: P): void {
    stateOf(peer).waitedMs = this.#parts.clock.now() - stateOf(peer).waitingSinceMs;
  }

  rejected(peer: P, block: Block): void {
    if (!this.#parts.picker.rejected(picksOf(peer), block)) return;
    this.#noteWait(peer);
    this.#parts.limit.spend(-block.length, this.#parts.clock.now());
    this.#refusing.add(peer);
    this.#hasFreedBlocks = true;
  }

  /**
   * Call this after each batch of messages from a peer. Released blocks are reassigned here, and not after
   * each message, because one batch may contain thousands of rejects.
   */
  turnEnded(sender: P): void {
    if (stateOf(sender).hasNewPieces) this.onNewPieces(sender);
    if (!this.#hasFreedBlocks) return;
    this.#hasFreedBlocks = false;
    for (const peer of this.#peers) if (!this.#refusing.has(peer)) this.fill(peer);
    this.#refusing.clear();
  }

  // -------------------------------------------------------------- blocks

  arriving(peer: P, block: Block): Arrival<P> {
    const arrival = this.#isClosed
      ? ({ discard: 'duplicate' } as const)
      : this.#parts.picker.arriving(picksOf(peer), block);
    if (arrival.discard !== undefined) {
      this.wastedBytes += block.length;
      stateOf(peer).blockDropped(block.length);
      if (arrival.discard === 'wrong-length')
        throw new WireError('bad-field', 'The peer sent a block of the wrong length.');
    } else {
      stateOf(peer).blockBegunMs = this.#parts.clock.now();
    }
    return arrival;
  }

  arrived(peer: P): void {
    const { clock, picker } = this.#parts;
    const nowMs = clock.now();
    const length = picksOf(peer).arriving?.length ?? 0;
    this.meter.add(length, nowMs);
    this.#usualWaitMs += (nowMs - stateOf(peer).waitingSinceMs - this.#usualWaitMs) / 8;
    stateOf(peer).blockReceived(length, nowMs);
    const { complete, cancel } = picker.arrived(picksOf(peer));
    for (const other of cancel?.peers ?? []) {
      other.connection.sendBytes(encodeBlocks('cancel', [cancel!.block]));
    }
    if (complete !== undefined) void this.#store(complete);
    this.fill(peer);
  }

  /** Number of complete pieces that are being written to disk. */
  get storing(): number {
    return this.#storing;
  }

  get #isDiskBehind(): boolean {
    return this.#storingBytes > MAX_STORING_BYTES && this.#storing > MIN_STORING_PIECES;
  }

  async #store(piece: PartialPiece<P>): Promise<void> {
    const { picker, store, events } = this.#parts;
    this.#storing++;
    this.#storingBytes += piece.length;
    let isMoreToAsk = true;
    try {
      const outcome = await store.store(piece.index, piece.buffer, picker.isEverywhere(piece.index));
      piece.buffer.release();
      if (outcome === 'stored') {
        isMoreToAsk = picker.stored(piece);
        if (!this.#isClosed) events.onVerified(piece.index, piece.contributors);
      } else {
        this.corruptBytes += piece.length;
        const senders = picker.corrupt(piece).map(({ owner }) => owner);
        const names = new Set(senders.map(({ address }) => peerNameOf(address)));
        const culprits = names.size === 1 ? senders : [];
        if (!this.#isClosed) events.onCorrupt(piece.index, culprits);
      }
    } catch (error) {
      if (this.#isClosed) piece.buffer.release();
      else {
        this.#unstored.push(piece);
        if (!this.#isPaused) events.onStoreError(error as HostError | TorrentError);
      }
    } finally {
      isMoreToAsk ||= this.#isDiskBehind;
      this.#storing--;
      this.#storingBytes -= piece.length;
      if (this.#storing === 0) for (const settle of this.#whenIdle.splice(0)) settle();
      if (isMoreToAsk) this.#fillSoon();
    }
  }

  /** Stops sending requests until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Retries the pieces that could not be stored, and sends requests again. */
  resume(): void {
    this.#isPaused = false;
    for (const piece of this.#unstored.splice(0)) void this.#store(piece);
    this.fillAll();
  }

  /** Times out stalled peers and sends requests to idle ones. Call this every few seconds. */
  tick(nowMs: number): void {
    const stalled = new Set<P>();
    const patienceMs = Math.min(MAX_PATIENCE_MS, 2 * this.#usualWaitMs);
    for (const peer of this.#peers) {
      const state = stateOf(peer);
      const { asked, arriving } = picksOf(peer);
      const isReplaceable = this.#parts.picker.isReplaceable(picksOf(peer));
      const timeoutMs = (usualMs: number) => Math.max(patienceMs, isReplaceable ? REPLACEABLE_MS : usualMs);
      if (arriving !== undefined && nowMs - state.blockBegunMs >= timeoutMs(STUCK_MS)) {
        // Our own link may be the slow one. Without this, every attempt could end just before its block does.
        this.#usualWaitMs = Math.max(this.#usualWaitMs, timeoutMs(0));
        // Disconnect, or the rest of this block could later overwrite data from another peer.
        peer.connection.close('The peer stopped in the middle of a block.');
        continue;
      }
      if (asked.size === 0 || nowMs - state.waitingSinceMs < timeoutMs(SNUB_MS)) continue;
      const blocks = [...asked].map((key) => this.#parts.picker.blockAt(key));
      peer.connection.sendBytes(encodeBlocks('cancel', blocks));
      this.#parts.picker.releaseAll(picksOf(peer));
      state.snub(nowMs);
      stalled.add(peer);
    }
    // A discarded block or a rejected request may have left a peer idle. Stalled peers come last, so that the
    // others get the released blocks.
    for (const peer of this.#peers) if (!stalled.has(peer)) this.fill(peer);
    for (const peer of stalled) this.fill(peer);
  }

  /** Stops downloading. Resolves when all pending writes have finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#limitTimer?.cancel();
    this.#limitTimer = undefined;
    this.#fillTimer?.cancel();
    if (this.#storing > 0) await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
    for (const piece of this.#unstored.splice(0)) piece.buffer.release();
    this.#parts.picker.close();
  }
}
