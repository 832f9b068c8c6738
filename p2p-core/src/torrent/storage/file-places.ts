/** Maps each file of a torrent to the pieces that it overlaps. */
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { Bitfield } from '../bitfield.ts';

export interface FilePlace {
  /** Index in `info.files`. */
  readonly index: number;
  readonly path: string;
  readonly length: number;
  /** Where the file starts in the content, in bytes. */
  readonly start: number;
  /** The file's piece range. `endPiece` is exclusive, and an empty file has an empty range. */
  readonly firstPiece: number;
  readonly endPiece: number;
}

/** Lists the files in order, except for padding files (BEP 47), which are not stored. */
export function placeFiles({ files, pieceLength }: Pick<TorrentInfo, 'files' | 'pieceLength'>): FilePlace[] {
  const places: FilePlace[] = [];
  let start = 0;
  for (const [index, { path, length, isPadding }] of files.entries()) {
    const firstPiece = Math.floor(start / pieceLength);
    const endPiece = length === 0 ? firstPiece : Math.ceil((start + length) / pieceLength);
    if (!isPadding) places.push({ index, path, length, start, firstPiece, endPiece });
    start += length;
  }
  return places;
}

/** The indices of the pieces that overlap a file. */
export function piecesOf({ firstPiece, endPiece }: FilePlace): number[] {
  return Array.from({ length: endPiece - firstPiece }, (_, index) => firstPiece + index);
}

/** Whether `have` contains every piece of a file. */
export function isComplete({ firstPiece, endPiece }: FilePlace, have: Bitfield): boolean {
  for (let piece = firstPiece; piece < endPiece; piece++) if (!have.has(piece)) return false;
  return true;
}

/** Counts the bytes of a file that are in the pieces of `have`. */
export function matchingBytesOf(file: FilePlace, have: Pick<Bitfield, 'has'>, pieceLength: number): number {
  let bytes = 0;
  for (const piece of piecesOf(file).filter((piece) => have.has(piece)))
    bytes +=
      Math.min((piece + 1) * pieceLength, file.start + file.length) -
      Math.max(piece * pieceLength, file.start);
  return bytes;
}
