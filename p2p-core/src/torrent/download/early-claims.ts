/**
 * Records the pieces that a peer announces before the transfer starts, when the piece count may be unknown.
 */
import { HeldMemory } from '@skep/host';
import { Bitfield } from '../bitfield.ts';

/** Piece indices from this value up are ignored. The largest info dictionary has 500,000 pieces. */
const MAX_EARLY_PIECES = 1 << 19;

/** Returns the limit on the early claims of all peers of a node. Claims of up to 16,000 pieces do not count. */
export const createClaimMemory = (maxTotalBytes: number) => new HeldMemory(maxTotalBytes, 2 ** 12);

export class EarlyClaims {
  isChoking = true;
  #claim: boolean | Uint8Array = false;
  #haves = new Bitfield(0);
  readonly allowedFast = new Set<number>();

  /** Whether the peer sent `have-all`. */
  get isSeed(): boolean {
    return this.#claim === true;
  }

  /** The memory that the claims take. */
  get bytes(): number {
    return (typeof this.#claim === 'boolean' ? 0 : this.#claim.length) + this.#haves.size / 8;
  }

  /** Records `have-all` (true), `have-none` (false) or a copy of a bitfield. */
  claim(claim: boolean | Uint8Array): void {
    this.#claim = typeof claim === 'boolean' ? claim : claim.slice();
  }

  have(index: number): void {
    if (index >= MAX_EARLY_PIECES) return;
    if (index >= this.#haves.size) {
      // Powers of two keep the number of copies small.
      const bytes = new Uint8Array(1 << (32 - Math.clz32(index >>> 3)));
      bytes.set(this.#haves.toBytes());
      this.#haves = Bitfield.from(bytes, bytes.length * 8)!;
    }
    this.#haves.set(index);
  }

  /** Records an allowed-fast piece, unless `max` are already recorded. */
  allow(index: number, max: number): void {
    if (index < MAX_EARLY_PIECES && this.allowedFast.size < max) this.allowedFast.add(index);
  }

  /** Returns all announced pieces, or undefined if the peer's bitfield does not match `pieceCount`. */
  resolve(pieceCount: number): Bitfield | undefined {
    const has = claimed(this.#claim, pieceCount);
    for (const index of has === undefined ? [] : this.#haves) {
      if (index >= pieceCount) break;
      has!.set(index);
    }
    return has;
  }
}

/** Converts a claim to a bitfield. Returns undefined if its size does not match `pieceCount`. */
export function claimed(claim: boolean | Uint8Array, pieceCount: number): Bitfield | undefined {
  if (claim === true) return Bitfield.full(pieceCount);
  if (claim === false) return new Bitfield(pieceCount);
  return Bitfield.from(claim, pieceCount);
}
