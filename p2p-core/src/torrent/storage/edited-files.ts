/** Detects edits that other programs made to an unfinished download between two runs. */
import { piecesOf } from './file-places.ts';
import type { FileOnDisk } from './known-pieces.ts';
import type { PieceHasher } from './piece-hasher.ts';

/** The smallest unit of data that a file system can lose. */
const SECTOR_BYTES = 512;

interface Pieces {
  readonly have: { has(piece: number): boolean };
  readonly pieceLength: number;
  /** The previous run shut down cleanly. */
  readonly isClosed: boolean;
}

/**
 * Returns the `changed` files that contain data from another program. `files` lists all of the torrent's
 * files. Both lists are in the torrent's order.
 *
 * A piece with a wrong hash is either edited or just unfinished. It counts as unfinished if its range in one
 * of its files was never written. After a clean shutdown, such a range is all zeros or extends past the end
 * of the file. After a crash or power loss, it may be partly written, so one sector of zeros is enough.
 */
export async function editedFiles<File extends FileOnDisk>(
  hasher: PieceHasher,
  files: readonly File[],
  changed: readonly File[],
  { have, pieceLength, isClosed }: Pieces,
): Promise<File[]> {
  const hasOtherData = async (piece: number, from: number): Promise<boolean> => {
    for (let next = from; next < files.length; next++) {
      const { stat, start, length, firstPiece } = files[next]!;
      if (firstPiece > piece) break;
      const begin = Math.max(piece * pieceLength, start);
      const end = Math.min((piece + 1) * pieceLength, start + length);
      if (begin >= end) continue;
      const isLacking =
        end > start + (stat?.sizeBytes ?? 0) ||
        (isClosed ? await hasher.isZero(begin, end - begin) : await hasZeroSector(hasher, start, begin, end));
      if (isLacking) return false;
    }
    return true;
  };
  const judged = new Map<number, boolean>();
  const edited: File[] = [];
  /** Index in `files` of the first file that overlaps the current piece. */
  let from = 0;
  for (const file of changed)
    for (const piece of piecesOf(file).filter((piece) => !have.has(piece))) {
      while (files[from]!.endPiece <= piece) from++;
      if (!judged.has(piece)) judged.set(piece, await hasOtherData(piece, from));
      if (!judged.get(piece)) continue;
      edited.push(file);
      break;
    }
  return edited;
}

/** Searches backwards, because an interrupted write loses its end. `start` is the offset of the file. */
async function hasZeroSector(
  hasher: PieceHasher,
  start: number,
  begin: number,
  end: number,
): Promise<boolean> {
  for (let sectorEnd = end; sectorEnd > begin; ) {
    const sectorStart = start + Math.floor((sectorEnd - 1 - start) / SECTOR_BYTES) * SECTOR_BYTES;
    const from = Math.max(begin, sectorStart);
    if (await hasher.isZero(from, sectorEnd - from)) return true;
    sectorEnd = from;
  }
  return false;
}
