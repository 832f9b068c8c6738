/**
 * Decides which blocks to request from which peer. It uses no sockets and no timers.
 *
 * - The `PiecePolicy` chooses the piece, and the picker requests its blocks in order.
 * - Each block is requested from one peer until all blocks are requested. Then the end game starts: idle
 *   peers get a few duplicate requests, last block first, and the slower request is cancelled.
 * - A corrupt piece from several peers is fetched again from one peer, so that another failure identifies the
 *   culprit.
 *
 * Piece states: wanted → partial → storing → stored.
 */
import type { Clock, PieceBuffer, Random } from '@skep/host';
import type { Block } from '../../wire/peer-messages.ts';
import { Bitfield } from '../bitfield.ts';
import { BlockLayout, type ContentSize } from './block-layout.ts';
import { BlockLedger } from './block-ledger.ts';
import {
  type Arrival,
  ASKED,
  FREE,
  mayContribute,
  type PartialPiece,
  type PickerPeer,
  type Progress,
  type Sender,
} from './picks.ts';
import type { PieceBudget } from './piece-budget.ts';
import type { PieceChoice, PiecePolicy } from './piece-policy.ts';
import { RarityOrder } from './rarity-order.ts';

/** Max number of peers with a request for the same block in the end game. */
const END_GAME_PEERS = 2;
/** Max number of end game requests per peer. It is small because each block may arrive twice. */
const END_GAME_BLOCKS = 4;
const MAX_SUGGESTED = 64;

export interface PickerOptions extends ContentSize {
  /** Max number of pieces in memory, including those being stored. At least 1. */
  readonly maxPieces: number;
  /** The pieces to download. It must include those that we have. @default all */
  readonly wanted?: Bitfield;
}

export class Picker<Owner> {
  readonly #maxPieces: number;
  readonly #pieceLength: number;
  readonly #budget: PieceBudget;
  readonly #parts: { clock: Pick<Clock, 'now'>; random: Random; policy: PiecePolicy };
  readonly #layout: BlockLayout;
  readonly #have: Bitfield;
  readonly #wanted: Bitfield;
  readonly #order: RarityOrder;
  readonly #peers = new Set<PickerPeer<Owner>>();
  readonly #ledger: BlockLedger<Owner>;
  readonly #storing = new Set<number>();
  readonly #singleSourcePieces = new Set<number>();
  /** `maxPieces` or the budget has prevented a piece from starting. */
  #isAtMemoryLimit = false;
  /** The best new piece for the running `pick`. A search can cost one step per piece, so it is reused. */
  #searched: { readonly index: number | undefined } | undefined;

  /** `have` is shared with the caller, and `stored` updates it. */
  constructor(
    components: {
      clock: Pick<Clock, 'now'>;
      random: Random;
      policy: PiecePolicy;
      allocate: (length: number, index: number) => PieceBuffer;
      budget: PieceBudget;
      have: Bitfield;
    },
    options: PickerOptions,
  ) {
    const { random, allocate, budget, have } = components;
    this.#parts = components;
    this.#budget = budget;
    this.#pieceLength = options.pieceLength;
    this.#maxPieces = options.maxPieces;
    this.#have = have;
    this.#wanted = options.wanted ?? Bitfield.full(options.pieceCount);
    this.#layout = new BlockLayout(options);
    this.#order = new RarityOrder(random, options.pieceCount);
    this.#ledger = new BlockLedger({
      layout: this.#layout,
      order: this.#order,
      peers: this.#peers,
      allocate,
    });
    for (let index = 0; index < options.pieceCount; index++) {
      if (this.#needs(index)) this.#order.insert(index);
    }
  }

  get isComplete(): boolean {
    return this.#have.count === this.#wanted.count;
  }

  #needs(index: number): boolean {
    return !this.#have.has(index) && this.#wanted.has(index);
  }

  get bufferedBytes(): number {
    return this.bufferedPieces * this.#pieceLength;
  }

  get bufferedPieces(): number {
    return this.#ledger.partials.size + this.#storing.size;
  }

  /** Abandons the least complete piece that has no pending requests. Returns false if there is none. */
  evictIdle(): boolean {
    return this.#ledger.evictIdle();
  }

  // -------------------------------------------------------------- peers

  /** The picker takes ownership of `has`. */
  addPeer(owner: Owner, has: Bitfield): PickerPeer<Owner> {
    const peer: PickerPeer<Owner> = {
      owner,
      sender: { owner },
      has,
      isChoking: true,
      allowedFast: undefined,
      suggested: undefined,
      asked: new Set(),
      late: undefined,
      declined: undefined,
      exhaustedAt: -1,
      interesting: 0,
      arriving: undefined,
    };
    this.#peers.add(peer);
    for (let index = 0; index < has.size; index++) {
      if (!this.#needs(index) || !has.has(index)) continue;
      peer.interesting++;
    }
    // Seeds do not affect relative rarity, so they are not counted.
    if (!has.isFull) for (const index of has) this.#order.increment(index);
    return peer;
  }

  peerHas(peer: PickerPeer<Owner>, index: number): void {
    if (!peer.has.set(index)) return;
    if (this.#needs(index)) {
      peer.interesting++;
      peer.exhaustedAt = -1;
    }
    if (peer.has.isFull) {
      for (let i = 0; i < peer.has.size; i++) if (i !== index) this.#order.decrement(i);
    } else {
      this.#order.increment(index);
    }
  }

  /** Adds `pieces` to the peer's pieces. */
  peerHasAll(peer: PickerPeer<Owner>, pieces: Bitfield): void {
    if (!pieces.isFull) {
      for (const index of pieces) this.peerHas(peer, index);
    } else if (!peer.has.isFull) {
      for (const index of peer.has) this.#order.decrement(index);
      peer.has.setAll();
      peer.interesting = this.#wanted.count - this.#have.count;
      peer.exhaustedAt = -1;
    }
  }

  setChoking(peer: PickerPeer<Owner>, isChoking: boolean): void {
    peer.isChoking = isChoking;
    // The peer now suggests these pieces to others.
    if (isChoking) peer.suggested = undefined;
    peer.exhaustedAt = -1;
  }

  /** Records that the peer serves this piece even while it chokes us. */
  allow(peer: PickerPeer<Owner>, index: number): void {
    peer.allowedFast ??= new Set();
    peer.allowedFast.add(index);
    peer.exhaustedAt = -1;
  }

  removePeer(peer: PickerPeer<Owner>): void {
    if (!this.#peers.has(peer)) return;
    this.abortArrival(peer);
    this.releaseAll(peer);
    this.#peers.delete(peer);
    if (!peer.has.isFull) for (const index of peer.has) this.#order.decrement(index);
  }

  // -------------------------------------------------------------- requests

  /** Appends up to `count` blocks to `out`, and marks them as requested from `peer`. */
  pick(peer: PickerPeer<Owner>, count: number, out: Block[]): void {
    const until = out.length + count;
    const choice = this.#choiceFor(peer);
    this.#searched = undefined;
    while (out.length < until && peer.exhaustedAt !== this.#ledger.freed) {
      const index = this.#parts.policy.pickPiece(choice);
      const piece = index === undefined ? undefined : this.#open(peer, index, choice);
      if (piece !== undefined) this.#takeFree(peer, piece, until, out);
      // No event reports that other torrents have freed memory, or that the policy has changed its mind.
      else if (index === undefined ? hasCandidate(choice) : this.bufferedPieces === 0) break;
      else peer.exhaustedAt = this.#ledger.freed;
    }
    const isEndGame = this.#order.size === 0 && this.#ledger.open.size === 0;
    if (isEndGame && peer.asked.size === 0)
      this.#endGame(peer, Math.min(until, out.length + END_GAME_BLOCKS), out);
  }

  /** Whether an idle peer could take over a piece that is arriving from `peer` or reserved for it. */
  isReplaceable(peer: PickerPeer<Owner>): boolean {
    const held = [...this.#ledger.partials.values()].filter(({ solo }) => solo === peer);
    if (peer.arriving !== undefined) held.push(peer.arriving.piece);
    if (held.length === 0) return false;
    for (const other of this.#peers) {
      const isIdle = other !== peer && other.asked.size === 0 && other.arriving === undefined;
      if (isIdle && held.some(({ index }) => this.#mayServe(other, index))) return true;
    }
    return false;
  }

  /** Number of connected leeches that have the piece. */
  availability(index: number): number {
    return this.#order.availability(index);
  }

  /** Whether every connected peer has the piece. */
  isEverywhere(index: number): boolean {
    for (const peer of this.#peers) if (!peer.has.has(index)) return false;
    return true;
  }

  /** Records a `suggest` message (BEP 6). */
  suggested(peer: PickerPeer<Owner>, index: number): void {
    if (!peer.has.has(index) || !this.#needs(index)) return;
    peer.suggested ??= new Set();
    if (peer.suggested.size < MAX_SUGGESTED) peer.suggested.add(index);
  }

  #mayServe(peer: PickerPeer<Owner>, index: number): boolean {
    return peer.has.has(index) && (!peer.isChoking || peer.allowedFast?.has(index) === true);
  }

  /** A peer that failed to deliver a reserved piece gets it again only if no other peer can serve it. */
  #mayBegin(peer: PickerPeer<Owner>, index: number): boolean {
    if (!this.#mayServe(peer, index)) return false;
    if (peer.declined?.has(index) !== true) return true;
    for (const other of this.#peers)
      if (other.declined?.has(index) !== true && this.#mayServe(other, index)) return false;
    return true;
  }

  #isCandidate(peer: PickerPeer<Owner>, index: number): boolean {
    const piece = this.#ledger.partials.get(index);
    if (piece === undefined) return this.#order.has(index) && this.#mayBegin(peer, index);
    return piece.freeCount > 0 && this.#mayServe(peer, index) && mayContribute(peer, piece);
  }

  #choiceFor(peer: PickerPeer<Owner>): PieceChoice {
    const isCandidate = (index: number) => this.#isCandidate(peer, index);
    return {
      nowMs: this.#parts.clock.now(),
      random: () => this.#parts.random.float(),
      pieceCount: this.#have.size,
      haveCount: this.#have.count,
      isFromSeed: peer.has.isFull,
      has: (index) => this.#have.has(index),
      availability: (index) => this.#order.availability(index),
      candidates: () => [...peer.has].filter(isCandidate),
      started: () => Array.from(this.#ledger.open, ({ index }) => index).filter(isCandidate),
      suggested: () => {
        for (const index of peer.suggested ?? []) if (this.#isObsolete(index)) peer.suggested!.delete(index);
        return [...(peer.suggested ?? [])].filter(isCandidate);
      },
      rarest: () => {
        if (peer.interesting === 0) return undefined;
        this.#searched ??= {
          index: this.#order.rarest((index) => this.#mayBegin(peer, index), peer.has.isFull ? 0 : 1),
        };
        return this.#searched.index;
      },
    };
  }

  /** A suggestion is obsolete when all blocks of the piece are requested, or when a leech could send it. */
  #isObsolete(index: number): boolean {
    const piece = this.#ledger.partials.get(index);
    return piece === undefined
      ? !this.#order.has(index) || this.#order.availability(index) > 0
      : piece.freeCount === 0;
  }

  /** Returns the piece that the policy chose. If there is no memory to start it, returns a started one. */
  #open(peer: PickerPeer<Owner>, index: number, choice: PieceChoice): PartialPiece<Owner> | undefined {
    if (!this.#isCandidate(peer, index))
      throw new RangeError(`The policy chose piece ${index}, which is no candidate.`);
    const { partials } = this.#ledger;
    return partials.get(index) ?? this.#begin(peer, index) ?? partials.get(choice.started()[0] ?? -1);
  }

  #begin(peer: PickerPeer<Owner>, index: number): PartialPiece<Owner> | undefined {
    const hasRoom = this.bufferedPieces < this.#maxPieces && this.#budget.makeRoomFor(this);
    if (!hasRoom && !this.evictIdle()) {
      this.#isAtMemoryLimit = true;
      return undefined;
    }
    this.#searched = undefined;
    return this.#ledger.begin(index, this.#singleSourcePieces.has(index) ? peer : undefined);
  }

  #takeFree(peer: PickerPeer<Owner>, piece: PartialPiece<Owner>, until: number, out: Block[]): void {
    let block = piece.states.indexOf(FREE);
    while (block >= 0 && out.length < until) {
      out.push(this.#ledger.ask(peer, piece, block));
      block = piece.states.indexOf(FREE, block + 1);
    }
  }

  #endGame(peer: PickerPeer<Owner>, until: number, out: Block[]): void {
    for (const piece of [...this.#ledger.partials.values()].reverse()) {
      if (piece.solo !== undefined || !this.#mayServe(peer, piece.index)) continue;
      for (let block = piece.states.length - 1; block >= 0 && out.length < until; block--) {
        const mayAsk = piece.states[block] === ASKED && piece.requestCounts[block]! < END_GAME_PEERS;
        if (mayAsk && !this.#ledger.isAsked(peer, piece, block))
          out.push(this.#ledger.ask(peer, piece, block));
      }
    }
  }

  /** Converts a key from `PickerPeer.asked` to its block. */
  blockAt(key: number): Block {
    return this.#layout.blockAt(key);
  }

  // -------------------------------------------------------------- responses

  /** Handles a block's header. Unless the block is discarded, call `arrived` or `abortArrival` next. */
  arriving(peer: PickerPeer<Owner>, header: Block): Arrival<Owner> {
    return this.#ledger.arriving(peer, header);
  }

  /**
   * Marks the block from `peer` as received. If the result has a complete piece, the caller must store it and
   * then call `stored`, `corrupt` or `lost`.
   */
  arrived(peer: PickerPeer<Owner>): Progress<Owner> {
    const progress = this.#ledger.arrived(peer);
    if (progress.complete !== undefined) this.#storing.add(progress.complete.index);
    return progress;
  }

  /** Releases a block whose transfer was interrupted. */
  abortArrival(peer: PickerPeer<Owner>): void {
    this.#ledger.abortArrival(peer);
  }

  /** Handles a reject message. Returns true if the block was requested from this peer. */
  rejected(peer: PickerPeer<Owner>, block: Block): boolean {
    return this.#ledger.rejected(peer, block);
  }

  /** Releases all pending requests to `peer` for other peers to take. Late blocks are still accepted. */
  releaseAll(peer: PickerPeer<Owner>): void {
    this.#ledger.releaseAll(peer);
  }

  // -------------------------------------------------------------- pieces

  /** Marks a piece as verified and stored. Returns true if other pieces were waiting for its memory. */
  stored(piece: PartialPiece<Owner>): boolean {
    const wasAtMemoryLimit = this.#isAtMemoryLimit;
    this.#finished(piece);
    this.#singleSourcePieces.delete(piece.index);
    if (this.#have.set(piece.index)) {
      for (const peer of this.#peers) if (peer.has.has(piece.index)) peer.interesting--;
    }
    return wasAtMemoryLimit;
  }

  /** Handles a piece with a wrong hash. Returns the peers that sent its blocks. */
  corrupt(piece: PartialPiece<Owner>): Sender<Owner>[] {
    this.lost(piece);
    if (piece.contributors.size > 1) this.#singleSourcePieces.add(piece.index);
    return [...piece.contributors.keys()];
  }

  /** Marks a piece that could not be stored as wanted again. */
  lost(piece: PartialPiece<Owner>): void {
    this.#finished(piece);
    this.#order.insert(piece.index);
    this.#ledger.freed++;
  }

  /** Marks a piece that disappeared from disk as wanted again. Its bit in `have` must already be clear. */
  vanished(index: number): void {
    this.#order.insert(index);
    for (const peer of this.#peers) if (peer.has.has(index)) peer.interesting++;
    this.#ledger.freed++;
  }

  #finished(piece: PartialPiece<Owner>): void {
    this.#storing.delete(piece.index);
    if (this.#isAtMemoryLimit) this.#ledger.freed++;
    this.#isAtMemoryLimit = false;
  }

  /** Releases the buffers of all partial pieces. */
  close(): void {
    this.#ledger.close();
    this.#budget.forget(this);
  }
}

const hasCandidate = ({ started, rarest }: PieceChoice) => started().length > 0 || rarest() !== undefined;
