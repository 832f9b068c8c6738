/** The verified pieces on disk, and how much of the wanted content they are. */
import type { TorrentInfo } from '../../metainfo/index.ts';
import { Bitfield } from '../bitfield.ts';
import { placeFiles } from './file-places.ts';

/** Only wanted pieces may be set. */
export class StoredPieces extends Bitfield {
  readonly wanted: Bitfield;
  /** The size of the wanted files, without padding. */
  readonly wantedBytes: number;
  /** The part of `wantedBytes` that is stored. */
  bytes = 0;
  readonly #weights: Uint32Array;

  /** `info.files` must have padding in the place of unwanted files. */
  constructor(info: Pick<TorrentInfo, 'files' | 'pieceLength'>, wanted: Bitfield) {
    super(wanted.size);
    this.wanted = wanted;
    this.#weights = new Uint32Array(wanted.size);
    forEachOverlap(info, (piece, from, to) => {
      this.#weights[piece]! += to - from;
    });
    this.wantedBytes = this.#weights.reduce((sum, bytes) => sum + bytes, 0);
  }

  get isComplete(): boolean {
    return this.count === this.wanted.count;
  }

  override set(index: number): boolean {
    if (!this.has(index)) this.bytes += this.#weights[index]!;
    return super.set(index);
  }

  override clear(index: number): boolean {
    if (this.has(index)) this.bytes -= this.#weights[index]!;
    return super.clear(index);
  }
}

/** Returns the bytes of each piece up to its trailing padding, which need not be downloaded. Each is at least 1. */
export function dataLengths(info: TorrentInfo): Uint32Array {
  const lengths = new Uint32Array(info.pieceCount).fill(1);
  forEachOverlap(info, (piece, _from, to) => {
    lengths[piece] = to - piece * info.pieceLength;
  });
  return lengths;
}

/** Visits each range that a file shares with a piece, in order. */
function forEachOverlap(
  info: Pick<TorrentInfo, 'files' | 'pieceLength'>,
  visit: (piece: number, from: number, to: number) => void,
): void {
  const { pieceLength } = info;
  for (const { start, length, firstPiece, endPiece } of placeFiles(info))
    for (let piece = firstPiece; piece < endPiece; piece++)
      visit(piece, Math.max(start, piece * pieceLength), Math.min(start + length, (piece + 1) * pieceLength));
}
