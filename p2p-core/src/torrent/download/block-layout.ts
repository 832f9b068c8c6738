/** Divides a torrent's content into blocks. A block's key is a number that is unique within the torrent. */
import type { Block } from '../../wire/peer-messages.ts';
import { BLOCK_LENGTH } from './picks.ts';

export interface ContentSize {
  readonly pieceCount: number;
  /** Piece length in bytes. The last piece may be shorter. */
  readonly pieceLength: number;
  /** Total content length in bytes. */
  readonly length: number;
  /** The bytes to request of each piece. @default the whole piece */
  readonly dataLengths?: ArrayLike<number>;
}

export class BlockLayout {
  readonly #size: ContentSize;
  /** The last piece may have fewer blocks. */
  readonly #blocksPerPiece: number;

  constructor(size: ContentSize) {
    this.#size = size;
    this.#blocksPerPiece = Math.ceil(size.pieceLength / BLOCK_LENGTH);
  }

  pieceLength(index: number): number {
    const { pieceCount, pieceLength, length, dataLengths } = this.#size;
    return dataLengths?.[index] ?? (index === pieceCount - 1 ? length - index * pieceLength : pieceLength);
  }

  /** `index` is the piece index, and `block` is the block's position within that piece. */
  key(index: number, block: number): number {
    return index * this.#blocksPerPiece + block;
  }

  pieceOf(key: number): number {
    return Math.floor(key / this.#blocksPerPiece);
  }

  placeOf(key: number): number {
    return key % this.#blocksPerPiece;
  }

  blockAt(key: number): Block {
    const index = this.pieceOf(key);
    const begin = this.placeOf(key) * BLOCK_LENGTH;
    return { index, begin, length: Math.min(BLOCK_LENGTH, this.pieceLength(index) - begin) };
  }

  /** Returns the key for a block in a peer's message, or undefined if no block starts at that offset. */
  keyOf({ index, begin }: Block): number | undefined {
    const block = begin / BLOCK_LENGTH;
    if (index >= this.#size.pieceCount || begin % BLOCK_LENGTH !== 0 || block >= this.#blocksPerPiece)
      return undefined;
    return this.key(index, block);
  }
}
