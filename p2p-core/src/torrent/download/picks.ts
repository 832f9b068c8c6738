/** The picker's state for each peer and each partial piece. */
import type { Address, PieceBuffer } from '@skep/host';
import type { PeerName } from '../../reputation/peer-name.ts';
import type { Block } from '../../wire/peer-messages.ts';
import type { Bitfield } from '../bitfield.ts';

export const BLOCK_LENGTH = 16 * 1024;

/** Block states, in order. */
export const FREE = 0;
export const ASKED = 1;
export const ARRIVING = 2;
export const DONE = 3;

/** The picker's state for one peer. `owner` is the caller's object for that peer. */
export interface PickerPeer<Owner> {
  readonly owner: Owner;
  readonly sender: Sender<Owner>;
  readonly has: Bitfield;
  /** While the peer chokes us, only the pieces in `allowedFast` can be requested. */
  isChoking: boolean;
  allowedFast: Set<number> | undefined;
  /** Missing pieces that the peer has suggested. */
  suggested: Set<number> | undefined;
  /** Keys of blocks with a pending request, oldest first. */
  readonly asked: Set<number>;
  /** Keys of blocks whose requests we released or cancelled. They are accepted if we still need them. */
  late: Set<number> | undefined;
  /** Pieces that were reserved for this peer (see `PartialPiece.solo`) and that it failed to deliver. */
  declined: Set<number> | undefined;
  /**
   * The value of `BlockLedger.freed` when the picker last found nothing to request from this peer. The picker
   * skips the search until that value changes. -1 forces a new search.
   */
  exhaustedAt: number;
  /** Number of pieces that the peer has and we lack. */
  interesting: number;
  arriving: ArrivingBlock<Owner> | undefined;
}

/** The origin of a block. An unfinished piece can outlive many connections, so it must not keep them in memory. */
export interface Sender<Owner> {
  owner: Owner | DepartedPeer;
}

/** The address and name of a peer that has left. Credit and bans use them. */
export interface DepartedPeer {
  readonly address: Address;
  readonly name: PeerName;
}

/** A block whose header has arrived, and the destination of its payload. */
export interface ArrivingBlock<Owner> {
  readonly piece: PartialPiece<Owner>;
  /** Position within the piece, in blocks. */
  readonly block: number;
  readonly length: number;
  readonly buffer: PieceBuffer;
  readonly offset: number;
  readonly discard?: undefined;
}

export interface PartialPiece<Owner> {
  readonly index: number;
  readonly length: number;
  readonly buffer: PieceBuffer;
  readonly states: Uint8Array;
  /** Number of pending requests for each block. */
  readonly requestCounts: Uint8Array;
  freeCount: number;
  doneCount: number;
  /** The bytes that each peer has sent. */
  readonly contributors: Map<Sender<Owner>, number>;
  /**
   * Reserves the piece for one peer. Set after a wrong hash, so that another failure identifies the sender.
   */
  readonly solo: PickerPeer<Owner> | undefined;
}

export function mayContribute<Owner>(peer: PickerPeer<Owner>, piece: PartialPiece<Owner>): boolean {
  return piece.solo === undefined || piece.solo === peer;
}

/** An accepted block, or the reason to discard it. */
export type Arrival<Owner> =
  | ArrivingBlock<Owner>
  | { readonly discard: 'duplicate' | 'unsolicited' | 'wrong-length' };

/** The result of a received block: the piece if it is now complete, and any duplicate requests to cancel. */
export interface Progress<Owner> {
  readonly complete?: PartialPiece<Owner>;
  readonly cancel?: { readonly block: Block; readonly peers: readonly Owner[] };
}
