/**
 * Which pieces are known to be on disk when a torrent starts, and which must be hashed. Pure.
 *
 * A file is unchanged if its identity is the one that was recorded after Skep wrote and synced it. Pieces that lie in
 * unchanged files only are as recorded. All others are hashed if the files are long enough to hold them.
 */
import type { FileStat } from '../host/host.ts';
import { Bitfield } from './bitfield.ts';
import type { FilePlace } from './file-places.ts';
import type { ResumeSnapshot } from './resume.ts';

/** Skep gives each file its whole length first. A loss of power can cut it, but only between blocks of the disk. */
const BLOCK_BYTES = 4_096;

/** What the resume state says. */
export interface RecordedFiles {
  readonly have: Bitfield;
  /** One for each file of the torrent, in order. */
  readonly identities: readonly (string | undefined)[];
  /** This and the next are as in the resume state. */
  readonly isClosed?: boolean;
  readonly hasDiskFailed?: boolean | undefined;
}

/** Recorded in place of the identity of another program's file. */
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

/** Files as they are now, by their place in the torrent; undefined if there is none. */
export type FilesNow = readonly (FileStat | undefined)[];

export function knownPieces(
  places: readonly FilePlace[],
  files: FilesNow,
  { pieceCount, pieceLength }: { readonly pieceCount: number; readonly pieceLength: number },
  recorded: RecordedFiles | undefined,
): { known: number[]; unproven: number[] } {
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
  const unproven: number[] = [];
  for (let piece = 0; piece < pieceCount; piece++) {
    if (changed.has(piece)) {
      if (!missing.has(piece)) unproven.push(piece);
    } else if (recorded?.have.has(piece)) known.push(piece);
    // Padding is there without a file.
    else if (!inFiles.has(piece)) unproven.push(piece);
  }
  return { known, unproven };
}

/** The recorded identities, without those of files that were complete and changed later: their user changed them. */
export function identitiesBeforeEdits(
  places: readonly FilePlace[],
  files: FilesNow,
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

/** A file that exists, differs from the torrent, and must not be written to. */
export interface ForeignFile {
  readonly path: string;
  readonly length: number;
  readonly sizeBytes: number;
  /** Bytes that lie in right pieces. */
  readonly matchingBytes: number;
}

/**
 * Sorts the existing files that are neither complete nor Skep's own, after the pieces in `hashed` were hashed.
 *
 * A file is Skep's own if the resume state lists it, and if it is still the same file or a part of it is right. `foreign`
 * files differ from the torrent. `unproven` ones may be right: their other pieces are, and they share the rest with files that
 * are not complete. `changed` ones are Skep's own and differ from what the resume state recorded. Either Skep was writing to
 * them when it stopped, or another program has written to them since.
 */
export function sortFiles(
  places: readonly FilePlace[],
  files: FilesNow,
  pieces: { readonly have: Bitfield; readonly hashed: ReadonlySet<number>; readonly pieceLength: number },
  recorded: RecordedFiles | undefined,
): { foreign: ForeignFile[]; unproven: FilePlace[]; changed: FilePlace[] } {
  const differing: { place: FilePlace; wrong: readonly number[]; matchingBytes: number }[] = [];
  const unproven: FilePlace[] = [];
  const changed: FilePlace[] = [];
  /** Missing, or begun by Skep and as it left them. */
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
    // A stop in the middle of the first piece, or a loss of power, leaves nothing that is right.
    const isSameFile = inodeOf(now.identity) === inodeOf(identity ?? '');
    // Skep never makes a file longer than the torrent says.
    const mayBeCut = now.sizeBytes === length || now.sizeBytes % BLOCK_BYTES === 0;
    const isOwn = identity !== undefined && now.sizeBytes <= length && (mayBeCut || matchingBytes > 0);
    if (isOwn && (isSameFile || matchingBytes > 0)) changed.push(place);
    else if (isWrong) differing.push({ place, wrong, matchingBytes });
    else unproven.push(place);
  }
  // A wrong piece says nothing of a file if it also lies in one that is not complete, or in one of the wrong size.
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
    else unproven.push(place);
  }
  return { foreign, unproven, changed };
}

/** Identities that name no file are too imprecise to prove anything. */
function isUnchanged(recorded: string | undefined, now: FileStat): boolean {
  return now.identity === recorded && inodeOf(now.identity) !== '' && now.hidesWrites !== true;
}

export function inodeOf(identity: string): string {
  return identity.slice(0, identity.indexOf(':'));
}

/** Whether another file has the name now. */
export function isReplaced(before: FileStat | undefined, now: FileStat | undefined): boolean {
  return (
    (before === undefined) !== (now === undefined) ||
    inodeOf(before?.identity ?? '') !== inodeOf(now?.identity ?? '')
  );
}

/**
 * Pieces that were on disk before Skep wrote others to the same files. Each write changes the identity of a file, so the
 * identity does not show whether another program edited these pieces.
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
