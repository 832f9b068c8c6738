/**
 * Pure functions that decide which pieces on disk can be trusted at startup, and which must be hashed.
 *
 * A file is unchanged if its `FileStat.identity` equals the one that Skep recorded after syncing it. The
 * resume state is trusted for pieces that overlap only unchanged files. Other pieces are hashed if their
 * files are long enough to contain them.
 */
import type { FileStat } from '@skep/host';
import { Bitfield } from '../bitfield.ts';
import { type FilePlace, isComplete, matchingBytesOf, piecesOf } from './file-places.ts';
import { type FileRecord, hasIdentity, inodeOf, isUnchanged, recordedInode } from './file-state.ts';
import type { ResumeSnapshot } from './resume.ts';
import type { SavedFiles } from './resume-journal.ts';

/**
 * Block size of the file system. Skep creates files at their full length, and a power loss can truncate them
 * only to a multiple of this size. Any other length suggests that another program changed the file.
 */
const BLOCK_BYTES = 4_096;

/** A file of the torrent with its stat, which is undefined if the file is missing. */
export interface FileOnDisk extends FilePlace {
  readonly stat: FileStat | undefined;
}

export function knownPieces(
  files: readonly FileOnDisk[],
  { pieceCount, pieceLength }: { readonly pieceCount: number; readonly pieceLength: number },
  saved: Pick<SavedFiles, 'have' | 'files'> | undefined,
): { known: number[]; unverified: number[] } {
  const changed = new Bitfield(pieceCount);
  const missing = new Bitfield(pieceCount);
  const inFiles = new Bitfield(pieceCount);
  for (const { firstPiece, endPiece } of files)
    for (let piece = firstPiece; piece < endPiece; piece++) inFiles.set(piece);
  for (const { path, start, length, firstPiece, endPiece, stat: now } of files) {
    if (now !== undefined && isUnchanged(saved?.files.get(path), now)) continue;
    const end = start + Math.min(length, now?.sizeBytes ?? 0);
    for (let piece = firstPiece; piece < endPiece; piece++) {
      changed.set(piece);
      if (end < Math.min((piece + 1) * pieceLength, start + length)) missing.set(piece);
    }
  }
  const known: number[] = [];
  const unverified: number[] = [];
  for (let piece = 0; piece < pieceCount; piece++) {
    if (changed.has(piece)) {
      if (!missing.has(piece)) unverified.push(piece);
    } else if (saved?.have.has(piece)) known.push(piece);
    // A piece that contains only padding needs no file, so it can always be hashed.
    else if (!inFiles.has(piece)) unverified.push(piece);
  }
  return { known, unverified };
}

/** Limits a result of `knownPieces` to the wanted pieces. After a doubtful run, all of them must be hashed. */
export function wantedPieces(
  found: { known: number[]; unverified: number[] },
  wanted: Bitfield,
  snapshot: Pick<ResumeSnapshot, 'isVerified' | 'hasDiskFailed'> | undefined,
): { known: number[]; unverified: number[] } {
  const known = found.known.filter((piece) => wanted.has(piece));
  const unverified = found.unverified.filter((piece) => wanted.has(piece));
  // True if the previous run was killed after the last piece but before the final check.
  const isUnchecked = known.length === wanted.count && snapshot?.isVerified === false;
  if (!isUnchecked && snapshot?.hasDiskFailed !== true) return { known, unverified };
  return { known: [], unverified: [...known, ...unverified].sort((a, b) => a - b) };
}

/** Returns a file's saved record, unless the file has changed since it was complete: that is a user's edit. */
export function recordBeforeEdits(file: FileOnDisk, saved: SavedFiles | undefined): FileRecord | undefined {
  const record = saved?.files.get(file.path);
  const isEdited = saved !== undefined && !hasIdentity(record, file.stat) && isComplete(file, saved.have);
  return isEdited ? undefined : record;
}

/**
 * Classifies existing files after the pieces in `hashed` were checked. Skips complete and unchanged files.
 * - `foreign`: the file differs from the torrent and does not belong to Skep.
 * - `unverified`: the file matches so far, but shares its remaining pieces with incomplete files.
 * - `changed`: the file belongs to Skep, but its identity has changed. Either Skep stopped while writing to
 *   it, or another program wrote to it later.
 *
 * A file belongs to Skep if the resume state lists it, and it has the same inode or some valid pieces.
 */
export function classifyFiles<File extends FileOnDisk>(
  files: readonly File[],
  {
    have,
    hashed,
    pieceLength,
  }: { readonly have: Bitfield; readonly hashed: ReadonlySet<number>; readonly pieceLength: number },
  recordOf: (file: File) => FileRecord | undefined,
): { foreign: File[]; unverified: File[]; changed: File[] } {
  const differing: { file: File; wrong: readonly number[] }[] = [];
  const unverified: File[] = [];
  const changed: File[] = [];
  /** Files that are missing, or incomplete and unchanged since Skep wrote them. */
  const unfinished: File[] = [];
  for (const file of files) {
    const { length, stat: now } = file;
    const record = recordOf(file);
    if (now === undefined) unfinished.push(file);
    if (now === undefined || (now.sizeBytes === 0 && (length === 0 || record !== undefined))) continue;
    const matchingBytes = matchingBytesOf(file, have, pieceLength);
    const wrong = piecesOf(file).filter((piece) => hashed.has(piece) && !have.has(piece));
    const isWrong = wrong.length > 0 || now.sizeBytes !== length;
    if (!isWrong && matchingBytes === length) continue;
    if (isUnchanged(record, now)) {
      unfinished.push(file);
      continue;
    }
    if (isOwnFile(file, record, matchingBytes)) changed.push(file);
    else if (isWrong) differing.push({ file, wrong });
    else unverified.push(file);
  }
  // Do not blame a file for a bad piece that it shares with an incomplete or wrongly sized file.
  const hasWrongSize = (file: File) => file.stat!.sizeBytes !== file.length;
  const explained = new Set([
    ...[...unfinished, ...changed].flatMap((file) => [file.firstPiece, file.endPiece - 1]),
    ...differing.flatMap(({ file, wrong }) => (hasWrongSize(file) ? wrong : [])),
  ]);
  const foreign: File[] = [];
  for (const { file, wrong } of differing)
    (hasWrongSize(file) || wrong.some((piece) => !explained.has(piece)) ? foreign : unverified).push(file);
  return { foreign, unverified, changed };
}

/** Whether Skep wrote this file, which exists and has changed since `record`. */
function isOwnFile({ length, stat }: FileOnDisk, record: FileRecord | undefined, validBytes: number) {
  const { sizeBytes, identity } = stat!;
  // A file that is too long is not ours, because Skep never exceeds the length in the torrent.
  if (record === undefined || sizeBytes > length) return false;
  if (validBytes > 0) return true;
  // After a power loss or a stop during the first piece, only the inode identifies our file.
  const mayBeCut = sizeBytes === length || sizeBytes % BLOCK_BYTES === 0;
  return mayBeCut && inodeOf(identity) === recordedInode(record);
}
