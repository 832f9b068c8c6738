/** Finds what other programs wrote into an unfinished download between two runs. */
import type { FilePlace } from './file-places.ts';
import type { FilesNow, ForeignFile } from './known-pieces.ts';
import type { PieceHasher } from './piece-hasher.ts';

/** No file system loses less at a time. */
const SECTOR_BYTES = 512;

interface Pieces {
  readonly have: { has(piece: number): boolean };
  readonly pieceLength: number;
  /** The last run ended in order. */
  readonly isClosed: boolean;
}

/**
 * Those of the `changed` files that hold other data than the torrent's. `places` are those of all files. A wrong piece is what
 * Skep left if one of its files lacks its part: a run that ends in order leaves zeros there, or a shorter file. After a kill or a
 * loss of power, a part may be there up to some sector.
 */
export async function editedFiles(
  hasher: PieceHasher,
  { places, changed }: { readonly places: readonly FilePlace[]; readonly changed: readonly FilePlace[] },
  files: FilesNow,
  { have, pieceLength, isClosed }: Pieces,
): Promise<ForeignFile[]> {
  const hasOtherData = async (piece: number, from: number): Promise<boolean> => {
    for (let next = from; next < places.length; next++) {
      const { index, start, length, firstPiece } = places[next]!;
      if (firstPiece > piece) break;
      const begin = Math.max(piece * pieceLength, start);
      const end = Math.min((piece + 1) * pieceLength, start + length);
      if (begin >= end) continue;
      const isLacking =
        end > start + (files[index]?.sizeBytes ?? 0) ||
        (isClosed ? await hasher.isZero(begin, end - begin) : await hasZeroSector(hasher, start, begin, end));
      if (isLacking) return false;
    }
    return true;
  };
  const judged = new Map<number, boolean>();
  const edited: ForeignFile[] = [];
  const isChanged = new Set(changed);
  /** The first file that lies in the piece at hand. */
  let from = 0;
  for (const place of places) {
    if (!isChanged.has(place)) continue;
    const { index, path, start, length, firstPiece, endPiece } = place;
    let matchingBytes = 0;
    let isEdited = false;
    for (let piece = firstPiece; piece < endPiece; piece++) {
      const begin = Math.max(piece * pieceLength, start);
      if (have.has(piece)) matchingBytes += Math.min((piece + 1) * pieceLength, start + length) - begin;
      else if (!isEdited) {
        while (places[from]!.endPiece <= piece) from++;
        if (!judged.has(piece)) judged.set(piece, await hasOtherData(piece, from));
        isEdited = judged.get(piece)!;
      }
    }
    if (isEdited) edited.push({ path, length, sizeBytes: files[index]?.sizeBytes ?? 0, matchingBytes });
  }
  return edited;
}

/** Looks from the end on, because a kill cuts a piece there. `start` is where the file begins. */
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
