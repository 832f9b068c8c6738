/**
 * Tracks the blocks of partial pieces: which are requested from which peer, and which have arrived. The
 * picker decides which blocks to request.
 *
 * Block states: free → asked → arriving → done.
 */
import type { PieceBuffer } from '@skep/host';
import type { Block } from '../../wire/peer-messages.ts';
import type { BlockLayout } from './block-layout.ts';
import {
  ARRIVING,
  type Arrival,
  ASKED,
  BLOCK_LENGTH,
  DONE,
  FREE,
  mayContribute,
  type PartialPiece,
  type PickerPeer,
  type Progress,
} from './picks.ts';
import type { RarityOrder } from './rarity-order.ts';

/** Max size of `PickerPeer.late`. */
const MAX_LATE = 4096;

const noProgress = {};

export interface BlockLedgerComponents<Owner> {
  readonly layout: BlockLayout;
  /** The ledger removes a piece from this order when it starts the piece, and puts abandoned pieces back. */
  readonly order: RarityOrder;
  readonly peers: ReadonlySet<PickerPeer<Owner>>;
  readonly allocate: (length: number, index: number) => PieceBuffer;
}

export class BlockLedger<Owner> {
  /** Incremented when a block, a piece or buffer space becomes free, so that the picker searches again. */
  freed = 0;
  readonly #parts: BlockLedgerComponents<Owner>;
  readonly #layout: BlockLayout;
  readonly #partials = new Map<number, PartialPiece<Owner>>();
  readonly #open = new Set<PartialPiece<Owner>>();

  constructor(components: BlockLedgerComponents<Owner>) {
    this.#parts = components;
    this.#layout = components.layout;
  }

  /** Started but incomplete pieces, by index, oldest first. */
  get partials(): ReadonlyMap<number, PartialPiece<Owner>> {
    return this.#partials;
  }

  /** Partial pieces that have a free block. */
  get open(): ReadonlySet<PartialPiece<Owner>> {
    return this.#open;
  }

  /** Starts a piece. If `solo` is set, the piece is reserved for that peer. */
  begin(index: number, solo: PickerPeer<Owner> | undefined): PartialPiece<Owner> {
    this.#parts.order.delete(index);
    const length = this.#layout.pieceLength(index);
    const blocks = Math.ceil(length / BLOCK_LENGTH);
    const piece: PartialPiece<Owner> = {
      index,
      length,
      buffer: this.#parts.allocate(length, index),
      states: new Uint8Array(blocks),
      requestCounts: new Uint8Array(blocks),
      freeCount: blocks,
      doneCount: 0,
      contributors: new Map(),
      solo,
    };
    this.#partials.set(index, piece);
    this.#open.add(piece);
    return piece;
  }

  /**
   * Frees memory by abandoning the least complete piece that has no pending requests. Returns false if there
   * is no such piece.
   */
  evictIdle(): boolean {
    let idlest: PartialPiece<Owner> | undefined;
    for (const piece of this.#open) {
      const isIdle = piece.freeCount + piece.doneCount === piece.states.length;
      if (isIdle && (idlest === undefined || piece.doneCount < idlest.doneCount)) idlest = piece;
    }
    if (idlest === undefined) return false;
    this.#abandon(idlest);
    return true;
  }

  /** Records a request to `peer`. The block may already be requested from other peers. */
  ask(peer: PickerPeer<Owner>, piece: PartialPiece<Owner>, block: number): Block {
    if (piece.states[block] === FREE) {
      piece.states[block] = ASKED;
      if (--piece.freeCount === 0) this.#open.delete(piece);
    }
    const key = this.#layout.key(piece.index, block);
    piece.requestCounts[block]!++;
    peer.asked.add(key);
    peer.late?.delete(key);
    return blockOf(piece, block);
  }

  isAsked(peer: PickerPeer<Owner>, piece: PartialPiece<Owner>, block: number): boolean {
    return peer.asked.has(this.#layout.key(piece.index, block));
  }

  // -------------------------------------------------------------- responses

  /** Handles a block's header. Unless the block is discarded, call `arrived` or `abortArrival` next. */
  arriving(peer: PickerPeer<Owner>, header: Block): Arrival<Owner> {
    const { index, begin, length } = header;
    const key = this.#layout.keyOf(header);
    if (key === undefined) return { discard: 'unsolicited' };
    const wasAsked = peer.asked.delete(key);
    if (!wasAsked && peer.late?.delete(key) !== true) return { discard: 'unsolicited' };
    if (length !== this.#layout.blockAt(key).length) {
      if (wasAsked) this.#release(peer, key);
      return { discard: 'wrong-length' };
    }
    const piece = this.#partials.get(index);
    if (piece === undefined) return { discard: 'duplicate' };
    const block = begin / BLOCK_LENGTH;
    if (wasAsked) piece.requestCounts[block]!--;
    if (piece.states[block]! > ASKED || !mayContribute(peer, piece)) return { discard: 'duplicate' };
    if (piece.states[block] === FREE && --piece.freeCount === 0) this.#open.delete(piece);
    piece.states[block] = ARRIVING;
    const arriving = { piece, block, length, buffer: piece.buffer, offset: begin };
    peer.arriving = arriving;
    return arriving;
  }

  /**
   * Marks the block from `peer` as received. Returns the other peers whose requests for it must be cancelled.
   * If the piece is now complete, also returns it, and the caller then owns it.
   */
  arrived(peer: PickerPeer<Owner>): Progress<Owner> {
    if (peer.arriving === undefined) return noProgress;
    const { piece, block, length } = peer.arriving;
    peer.arriving = undefined;
    if (this.#partials.get(piece.index) !== piece) return noProgress;
    piece.states[block] = DONE;
    piece.doneCount++;
    piece.contributors.set(peer.sender, (piece.contributors.get(peer.sender) ?? 0) + length);
    const cancel =
      piece.requestCounts[block]! > 0
        ? { block: blockOf(piece, block), peers: this.#cancel(piece, block) }
        : undefined;
    if (piece.doneCount < piece.states.length) return cancel === undefined ? noProgress : { cancel };
    this.#partials.delete(piece.index);
    return { complete: piece, cancel };
  }

  /** Releases a block whose transfer was interrupted. */
  abortArrival(peer: PickerPeer<Owner>): void {
    if (peer.arriving === undefined) return;
    const { piece, block } = peer.arriving;
    peer.arriving = undefined;
    if (this.#partials.get(piece.index) !== piece) return;
    piece.states[block] = ASKED;
    this.#freeIfUnasked(piece, block);
  }

  /** Handles a reject message. Returns true if the block was requested from this peer. */
  rejected(peer: PickerPeer<Owner>, block: Block): boolean {
    const key = this.#layout.keyOf(block);
    if (key === undefined) return false;
    peer.late?.delete(key);
    if (!peer.asked.delete(key)) return false;
    this.#release(peer, key);
    // An empty piece must not stay started. We would prefer it later, when the peer has long sent it to another.
    const piece = this.#partials.get(block.index);
    if (piece !== undefined && piece.freeCount === piece.states.length) this.#abandon(piece);
    return true;
  }

  /** Releases all pending requests to `peer` for other peers to take. Late blocks are still accepted. */
  releaseAll(peer: PickerPeer<Owner>): void {
    for (const key of peer.asked) {
      this.#release(peer, key);
      addLate(peer, key);
    }
    peer.asked.clear();
    for (const piece of this.#partials.values()) if (piece.solo === peer) this.#declined(peer, piece);
  }

  /** Releases the buffers of all partial pieces. */
  close(): void {
    for (const piece of this.#partials.values()) piece.buffer.release();
    this.#partials.clear();
    this.#open.clear();
  }

  #cancel(piece: PartialPiece<Owner>, block: number): Owner[] {
    const key = this.#layout.key(piece.index, block);
    const cancelled: Owner[] = [];
    for (const peer of this.#parts.peers) {
      if (!peer.asked.delete(key)) continue;
      addLate(peer, key);
      cancelled.push(peer.owner);
    }
    piece.requestCounts[block] = 0;
    return cancelled;
  }

  #release(peer: PickerPeer<Owner>, key: number): void {
    const piece = this.#partials.get(this.#layout.pieceOf(key));
    if (piece === undefined) return;
    if (piece.solo === peer) {
      this.#declined(peer, piece);
      return;
    }
    const block = this.#layout.placeOf(key);
    if (piece.requestCounts[block]! > 0) piece.requestCounts[block]!--;
    this.#freeIfUnasked(piece, block);
  }

  #freeIfUnasked(piece: PartialPiece<Owner>, block: number): void {
    if (piece.states[block] !== ASKED || piece.requestCounts[block]! > 0) return;
    piece.states[block] = FREE;
    piece.freeCount++;
    this.#open.add(piece);
    this.freed++;
  }

  #declined(peer: PickerPeer<Owner>, piece: PartialPiece<Owner>): void {
    peer.declined ??= new Set();
    peer.declined.add(piece.index);
    this.#abandon(piece);
  }

  /** Discards a partial piece and its pending requests, so that it can be started again. */
  #abandon(piece: PartialPiece<Owner>): void {
    this.#partials.delete(piece.index);
    this.#open.delete(piece);
    piece.buffer.release();
    this.#parts.order.insert(piece.index);
    this.freed++;
    const first = this.#layout.key(piece.index, 0);
    for (const peer of this.#parts.peers) {
      for (let block = 0; block < piece.states.length; block++) {
        if (peer.asked.delete(first + block)) addLate(peer, first + block);
      }
    }
  }
}

function addLate<Owner>(peer: PickerPeer<Owner>, key: number): void {
  peer.late ??= new Set();
  if (peer.late.size >= MAX_LATE) peer.late.clear();
  peer.late.add(key);
}

function blockOf<Owner>(piece: PartialPiece<Owner>, block: number): Block {
  const begin = block * BLOCK_LENGTH;
  return { index: piece.index, begin, length: blockLength(piece, begin) };
}

/** The last block of a piece may be shorter than `BLOCK_LENGTH`. */
function blockLength(piece: { readonly length: number }, begin: number): number {
  return Math.min(BLOCK_LENGTH, piece.length - begin);
}
