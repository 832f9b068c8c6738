/**
 * A seed's memory of what it has sent, and the pieces that it suggests (BEP 6, "Suggest Piece").
 *
 * While the seed is the only source, every byte that it sends twice delays the whole swarm. So it suggests pieces
 * that no leech has or is getting, each to one peer. Peers may safely ignore suggestions.
 */
import { pieceLengthAt, type TorrentInfo } from '../../metainfo/index.ts';
import type { Block } from '../../wire/peer-messages.ts';

/** Max number of suggested pieces that a peer has not yet requested. */
const MAX_AHEAD = 32;
/** A piece that we sent counts as available for this long, because its `have` may be late. */
const SENT_MS = 10_000;
/** A peer that got no block for this long has stopped downloading its piece. */
const STOPPED_MS = 5_000;

export interface SuggestionOptions {
  readonly info: TorrentInfo;
  /** Number of connected leeches that have the piece. */
  readonly availability: (index: number) => number;
  /** Random starting point in [0, 1), so that two seeds suggest different pieces. */
  readonly startFraction: number;
}

export class Suggestions<P> {
  readonly #options: SuggestionOptions;
  /** The suggested pieces that each peer has not yet requested. */
  readonly #ahead = new Map<P, Set<number>>();
  /** The peer to which a piece is suggested, or which has requested it, until we start to send it. */
  readonly #promised = new Map<number, P>();
  readonly #sent = new Map<number, { bytes: number; atMs: number }>();
  /** The peer that is getting the first copy of a piece, from us alone. */
  readonly #firstReceivers = new Map<number, P>();
  #next: number;
  /** No piece is left to suggest. The search is skipped until `renew` or `drop`. */
  #isExhausted = false;

  constructor(options: SuggestionOptions) {
    this.#options = options;
    this.#next = Math.floor(options.startFraction * options.info.pieceCount);
  }

  /** Returns new suggestions, so that the peer has up to `count` pieces left to request. */
  advise(peer: P, count: number, nowMs: number): number[] {
    const ahead = this.#ahead.get(peer) ?? new Set();
    this.#ahead.set(peer, ahead);
    for (const pieces of this.#ahead.values())
      for (const index of pieces) if (!this.#isNew(index, nowMs)) pieces.delete(index);
    const advice: number[] = [];
    while (ahead.size < Math.min(count, MAX_AHEAD)) {
      const index = this.#find(nowMs) ?? this.#takeOver(ahead);
      if (index === undefined) break;
      ahead.add(index);
      this.#promised.set(index, peer);
      advice.push(index);
    }
    return advice;
  }

  /** Records that the peer requested a block of the piece, which it may have chosen itself. */
  asked(peer: P, index: number): void {
    this.#ahead.get(peer)?.delete(index);
    if (!this.#promised.has(index)) this.#promised.set(index, peer);
  }

  sent(peer: P, { index, begin, length }: Block, atMs: number): void {
    const bytes = this.sentBytes(index) + length;
    // Blocks out of order show that the piece has another source, or that this is not its first copy.
    const isFirstCopy = begin + length === bytes && bytes < pieceLengthAt(this.#options.info, index);
    if (isFirstCopy) this.#firstReceivers.set(index, peer);
    else this.#firstReceivers.delete(index);
    this.#promised.delete(index);
    this.#sent.set(index, { bytes, atMs });
  }

  /** Whether another peer is getting the swarm's first copy of the piece. A second copy would only slow that down. */
  slowsFirstCopy(peer: P, index: number): boolean {
    return (this.#firstReceivers.get(index) ?? peer) !== peer && this.#options.availability(index) === 0;
  }

  /** The bytes of the piece that we have sent to all peers together. */
  sentBytes(index: number): number {
    return this.#sent.get(index)?.bytes ?? 0;
  }

  /** Releases the pieces of a choked or disconnected peer. */
  drop(peer: P): void {
    this.#ahead.delete(peer);
    for (const [index, owner] of this.#promised) if (owner === peer) this.#promised.delete(index);
    this.#isExhausted = false;
  }

  /** Call this periodically, because the only leech with a piece may have left. */
  renew(nowMs: number): void {
    for (const index of this.#firstReceivers.keys())
      if (nowMs - this.#sent.get(index)!.atMs >= STOPPED_MS) this.#firstReceivers.delete(index);
    this.#isExhausted = false;
  }

  #isNew(index: number, nowMs: number): boolean {
    return (
      this.#options.availability(index) === 0 && nowMs - (this.#sent.get(index)?.atMs ?? -Infinity) > SENT_MS
    );
  }

  #find(nowMs: number): number | undefined {
    const { pieceCount } = this.#options.info;
    for (let tried = 0; tried < pieceCount && !this.#isExhausted; tried++) {
      const index = this.#next;
      this.#next = (this.#next + 1) % pieceCount;
      if (!this.#promised.has(index) && this.#isNew(index, nowMs)) return index;
    }
    this.#isExhausted = true;
    return undefined;
  }

  /** Takes the last suggestion from the peer that is furthest behind. */
  #takeOver(taker: Set<number>): number | undefined {
    const most = [...this.#ahead.values()].reduce((a, b) => (b.size > a.size ? b : a));
    if (most.size < taker.size + 2) return undefined;
    const index = [...most].at(-1)!;
    most.delete(index);
    return index;
  }
}
