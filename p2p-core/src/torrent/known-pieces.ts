/**
 * Pure functions that decide which pieces on disk can be trusted at startup, and which must be hashed.
 *
 * A file is unchanged if its `FileStat.identity` equals the one that Skep recorded after syncing it. The
 * resume state is trusted for pieces that overlap only unchanged files. Other pieces are hashed if their
 * files are long enough to contain them.
 */
import type { FileStat } from '../host/host.ts';
import { Bitfield } from './bitfield.ts';
import type { FilePlace } from './file-places.ts';
import type { ResumeSnapshot } from './resume.ts';

/**
 * Block size of the file system. Skep creates files at their full length, and a power loss can truncate them
 * only to a multiple of this size. Any other length suggests that another program changed the file.
 */
const BLOCK_BYTES = 4_096;

/** The part of `ResumeSnapshot` that describes the files. */
export interface RecordedFiles {
  readonly have: Bitfield;
  /** One for each file of the torrent, in order. */
  readonly identities: readonly (string | undefined)[];
  readonly isClosed?: boolean;
  readonly hasDiskFailed?: boolean | undefined;
}

/** Recorded as the identity of a file that belongs to another program. */
export const FOREIGN = '';

export function recordedFiles(
  have: Bitfield,
  snapshot: Pick<ResumeSnapshot, 'identities' | 'isClosed' | 'hasDiskFailed'>,
): RecordedFiles {
  const { identities, isClosed, hasDiskFailed } = snapshot;
  return {
    have: Bitfield.from(have.toBytes(), have.size)!,
    identities: identities.map((identity) => (identity === FOREIGN ? undefined : identity)),
    isClosed,
    hasDiskFailed,
  };
}

/** Current file stats, by index in `info.files`. A missing file is undefined. */
export type FileStats = readonly (FileStat | undefined)[];

export function knownPieces(
  places: readonly FilePlace[],
  files: FileStats,
  { pieceCount, pieceLength }: { readonly pieceCount: number; readonly pieceLength: number },
  recorded: RecordedFiles | undefined,
): { known: number[]; unverified: number[] } {
  const changed = new Bitfield(pieceCount);
  const missing = new Bitfield(pieceCount);
  const inFiles = new Bitfield(pieceCount);
  for (const { firstPiece, endPiece } of places)
    for (let piece = firstPiece; piece < endPiece; piece++) inFiles.set(piece);
  for (const { index, start, length, firstPiece, endPiece } of places) {
    const now = files[index];
    if (now !== undefined && isUnchanged(recorded?.identities[index], now)) continue;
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
    } else if (recorded?.have.has(piece)) known.push(piece);
    // A piece that contains only padding needs no file, so it can always be hashed.
    else if (!inFiles.has(piece)) unverified.push(piece);
  }
  return { known, unverified };
}

/** Returns the recorded identities, except for files that changed after completion: those are user edits. */
export function identitiesBeforeEdits(
  places: readonly FilePlace[],
  files: FileStats,
  { have, identities }: RecordedFiles,
): (string | undefined)[] {
  const kept = [...identities];
  for (const { index, firstPiece, endPiece } of places) {
    let wasComplete = identities[index] !== files[index]?.identity;
    for (let piece = firstPiece; piece < endPiece; piece++) wasComplete &&= have.has(piece);
    if (wasComplete) kept[index] = undefined;
  }
  return kept;
}

/** Records the inodes of the copies that Skep made of its own files, so that it still recognizes them. */
export function followCopies(recorded: RecordedFiles, originals: FileStats, now: FileStats): RecordedFiles {
  const identities = recorded.identities.map((identity, index) => {
    const [original, copy] = [originals[index], now[index]];
    const isOwn = identity && original && inodeOf(identity) === inodeOf(original.identity);
    // The copy must count as changed, because the original may hold a user's edits.
    return isOwn && copy && isReplaced(original, copy) ? `${inodeOf(copy.identity)}:copied` : identity;
  });
  return { ...recorded, identities };
}

/** A file that exists, differs from the torrent, and must not be written to. */
export interface ForeignFile {
  readonly path: string;
  readonly length: number;
  readonly sizeBytes: number;
  /** Bytes of the file that are in valid pieces. */
  readonly matchingBytes: number;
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
export function classifyFiles(
  places: readonly FilePlace[],
  files: FileStats,
  pieces: { readonly have: Bitfield; readonly hashed: ReadonlySet<number>; readonly pieceLength: number },
  recorded: RecordedFiles | undefined,
): { foreign: ForeignFile[]; unverified: FilePlace[]; changed: FilePlace[] } {
  const differing: { place: FilePlace; wrong: readonly number[]; matchingBytes: number }[] = [];
  const unverified: FilePlace[] = [];
  const changed: FilePlace[] = [];
  /** Files that are missing, or incomplete and unchanged since Skep wrote them. */
  const unfinished: FilePlace[] = [];
  for (const place of places) {
    const { index, start, length, firstPiece, endPiece } = place;
    const now = files[index];
    const identity = recorded?.identities[index];
    if (now === undefined) unfinished.push(place);
    if (now === undefined || (now.sizeBytes === 0 && (length === 0 || identity !== undefined))) continue;
    let matchingBytes = 0;
    const wrong: number[] = [];
    for (let piece = firstPiece; piece < endPiece; piece++) {
      const end = Math.min((piece + 1) * pieces.pieceLength, start + length);
      if (pieces.have.has(piece)) matchingBytes += end - Math.max(piece * pieces.pieceLength, start);
      else if (pieces.hashed.has(piece)) wrong.push(piece);
    }
    const isWrong = wrong.length > 0 || now.sizeBytes !== length;
    if (!isWrong && matchingBytes === length) continue;
    if (isUnchanged(identity, now)) {
      unfinished.push(place);
      continue;
    }
    // After a power loss or a stop during the first piece, only the inode identifies our file.
    const isSameFile = inodeOf(now.identity) === inodeOf(identity ?? '');
    // A file that is too long is not ours, because Skep never exceeds the length in the torrent.
    const mayBeCut = now.sizeBytes === length || now.sizeBytes % BLOCK_BYTES === 0;
    const isOwn = identity !== undefined && now.sizeBytes <= length && (mayBeCut || matchingBytes > 0);
    if (isOwn && (isSameFile || matchingBytes > 0)) changed.push(place);
    else if (isWrong) differing.push({ place, wrong, matchingBytes });
    else unverified.push(place);
  }
  // Do not blame a file for a bad piece that it shares with an incomplete or wrongly sized file.
  const explained = new Set(
    [...unfinished, ...changed].flatMap((file) => [file.firstPiece, file.endPiece - 1]),
  );
  for (const { place, wrong } of differing)
    if (files[place.index]!.sizeBytes !== place.length) for (const piece of wrong) explained.add(piece);
  const foreign: ForeignFile[] = [];
  for (const { place, wrong, matchingBytes } of differing) {
    const { path, length, index } = place;
    const { sizeBytes } = files[index]!;
    if (sizeBytes !== length || wrong.some((piece) => !explained.has(piece)))
      foreign.push({ path, length, sizeBytes, matchingBytes });
    else unverified.push(place);
  }
  return { foreign, unverified, changed };
}

/** An identity without an inode is too imprecise to trust. */
function isUnchanged(recorded: string | undefined, now: FileStat): boolean {
  return now.identity === recorded && inodeOf(now.identity) !== '' && now.hidesWrites !== true;
}

export function inodeOf(identity: string): string {
  return identity.slice(0, identity.indexOf(':'));
}

/** Whether the file at this path was created, removed or replaced. */
export function isReplaced(before: FileStat | undefined, now: FileStat | undefined): boolean {
  return (
    (before === undefined) !== (now === undefined) ||
    inodeOf(before?.identity ?? '') !== inodeOf(now?.identity ?? '')
  );
}

/**
 * Returns the older pieces of files that Skep has written to. Skep's own writes change a file's identity, so
 * the identity cannot show whether another program edited these pieces.
 */
export function piecesBesideWritten(
  places: readonly FilePlace[],
  have: Bitfield,
  written: ReadonlySet<number>,
): Set<number> {
  const beside = new Set<number>();
  for (const { firstPiece, endPiece } of places) {
    const pieces = Array.from({ length: endPiece - firstPiece }, (_, index) => firstPiece + index);
    if (!pieces.some((piece) => written.has(piece))) continue;
    for (const piece of pieces) if (have.has(piece) && !written.has(piece)) beside.add(piece);
  }
  return beside;
}
