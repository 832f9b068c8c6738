/** A torrent's status and errors. */
import { HostError, type HostErrorCode } from '@skep/host';
import type { StoredPieces } from './storage/stored-pieces.ts';

/**
 * The stage of a torrent. `checking` hashes the files on disk, and `metadata` fetches the description of a magnet
 * link from peers. `downloading` becomes `seeding` once all selected files are verified.
 */
export type TorrentState = 'checking' | 'metadata' | 'downloading' | 'seeding' | 'stopped' | 'error';

/** Why a connection failed. `protocol` means that the peer broke the protocol or has a different torrent. */
export type PeerFailure = HostErrorCode | 'protocol';

/** A file that exists, differs from the torrent, and must not be written to. */
export interface ForeignFile {
  readonly path: string;
  readonly length: number;
  readonly sizeBytes: number;
  /** Bytes of the file that are in valid pieces. */
  readonly matchingBytes: number;
}

/** The result of the last announce to one tracker. */
export interface TrackerStatus {
  /** Scheme, host and port. The rest of a tracker's URL may hold a password. */
  readonly url: string;
  /**
   * - `waiting`: not contacted yet.
   * - `refused`: the tracker rejected the request.
   * - `failed`: there was no usable response.
   * - `unsupported`: Skep does not support this kind of tracker.
   */
  readonly state: 'waiting' | 'working' | 'refused' | 'failed' | 'unsupported';
  /** Number of peers in the last response, possibly including this node. */
  readonly peers?: number;
  /** The tracker's error or warning, or the reason for the failure. */
  readonly message?: string;
}

/** The state of one web server that has the content (BEP 19). */
export interface WebSeedStatus {
  /** Scheme, host and port. */
  readonly url: string;
  /** `waiting` means that it has not answered yet, or was not needed. */
  readonly state: 'waiting' | 'working' | 'failed';
  /** The reason for the failure. */
  readonly message?: string;
}

/** The progress, peers and problems of a torrent at one moment. */
export interface TorrentStatus {
  /** Lower-case hex. */
  readonly infoHash: string;
  /** For a magnet without a display name, this is undefined until the metadata arrives. */
  readonly name: string | undefined;
  readonly state: TorrentState;
  /** The problem and how to fix it. In state `seeding`, it describes content that is no longer served. */
  readonly error: { readonly code: string; readonly message: string } | undefined;
  /** Describes a seed's files that differ from the torrent although every piece is intact. */
  readonly warning?: string | undefined;
  /**
   * Fraction of the content that is stored and verified, in [0, 1]. While `checking`, the fraction checked.
   */
  readonly progress: number;
  /** `storing` counts complete pieces that are being written to disk. */
  readonly pieces: { readonly have: number; readonly total: number; readonly storing: number };
  /** Counts the selected files, without padding. */
  readonly bytes: { readonly have: number; readonly total: number };
  /** Payload of this run, plus earlier runs that the resume state recorded. */
  readonly downloadedBytes: number;
  readonly downloadedBytesThisRun: number;
  readonly uploadedBytes: number;
  /** Bytes of duplicate or unrequested blocks. */
  readonly wastedBytes: number;
  /** Bytes of pieces that failed the hash check. */
  readonly corruptBytes: number;
  readonly downloadBytesPerSecond: number;
  readonly uploadBytesPerSecond: number;
  readonly peers: {
    readonly connected: number;
    readonly seeds: number;
    /** Connected peers that have a piece we lack. */
    readonly useful: number;
    /** Peers that may download from us. */
    readonly unchoked: number;
    /** Addresses known, connected or not. */
    readonly known: number;
    /** Known addresses whose last connection failed, counted by reason. */
    readonly failed: Partial<Record<PeerFailure, number>>;
    /** Known addresses that are temporarily banned for sending corrupt data. */
    readonly banned: number;
  };
  /** Empty until the torrent looks for peers. */
  readonly trackers: readonly TrackerStatus[];
  readonly webSeeds: readonly WebSeedStatus[];
}

/**
 * A problem with a torrent. Callers branch on `code`, such as `bad-options` or `exists`; `message` is for the
 * user.
 */
export class TorrentError extends Error {
  readonly code: string;
  constructor(code: string, message: string) {
    super(message);
    this.name = 'TorrentError';
    this.code = code;
  }
}

const advice: Partial<Record<HostErrorCode, string>> = {
  'disk-full':
    'The disk is full. Free some space and start the download again; it continues where it stopped.',
  'not-found': 'The folder of the content is gone. Restore it and start the download again.',
};

/** Converts a disk failure to an error that includes advice. */
export function diskError(error: HostError): TorrentError {
  const remedy = error.code === 'io' ? 'Check the disk' : 'Correct that';
  const message = `Storing failed: ${error.message.replace(/\.$/, '')}. ${remedy} and start the download again; it continues where it stopped.`;
  return new TorrentError(error.code, advice[error.code] ?? message);
}

/** Part of the file is in the page cache but did not reach the disk. */
export function lacksData(path: string): TorrentError {
  return diskError(new HostError('io', `the disk lacks a part of ${path}`));
}

/** The state folder cannot be written. */
export function stateError(error: HostError): TorrentError {
  const message = `Skep cannot save the state of the download: ${error.message}. Correct that and start the download again; it continues where it stopped.`;
  return new TorrentError(error.code, message);
}

/** Stored content has become unreadable. */
export function readFailure(error: HostError): TorrentError {
  return new TorrentError(error.code, `The content can no longer be read: ${error.message}`);
}

/** Part of an existing file cannot be read. */
export function unreadable(error: HostError): TorrentError {
  // --overwrite would not help with an unsafe path, because Skep never writes outside the folder.
  const choice =
    error.code === 'unsafe-path'
      ? ' and start the download again'
      : ', or allow Skep to overwrite the file (--overwrite): then it fetches that part again';
  const message = `A part of the content cannot be read (${error.message}). Correct that${choice}.`;
  return new TorrentError(error.code, message);
}

/** A seed lacks pieces at startup. */
export function contentIncomplete(files: readonly string[], have: StoredPieces, root: string): TorrentError {
  return new TorrentError(
    'content-incomplete',
    `${have.wanted.count - have.count} of ${have.wanted.count} pieces are missing or differ in ${root}${files.length === 0 ? '' : `, in ${nameFiles(files)}`}. Seed the original, or download what is missing.`,
  );
}

/** Another program changed or removed files of a seed. The pieces in `have` are still served. */
export function contentLost(files: readonly string[], have: StoredPieces): TorrentError {
  const what = have.count === 0 ? 'Nothing is' : `${countPieces(have.wanted.count - have.count)} no longer`;
  return new TorrentError(
    'content-incomplete',
    `Another program changed or removed ${nameFiles(files)}. ${what} offered until the original is restored.`,
  );
}

/** A seed has every piece, but a file is too long, or a link or an empty file is missing or replaced. */
export function layoutWarning(paths: readonly string[]): string {
  return `The content differs from the torrent at ${nameFiles(paths)}. Peers still get the original. To share the change, create a new torrent.`;
}

/** Another program changed or removed files during the download. */
export function contentChanged(files: readonly string[], pieces: number): TorrentError {
  return new TorrentError(
    'content-changed',
    `Another program changed or removed ${nameFiles(files)} during the download. ${countPieces(pieces)} fetched again.`,
  );
}

/** Files changed during every attempt to check them. */
export function contentKeepsChanging(files: readonly string[]): TorrentError {
  return new TorrentError(
    'content-changed',
    `Another program keeps changing ${nameFiles(files)}, so Skep cannot verify the content. Stop that program and start the download again.`,
  );
}

/** Files that Skep did not write occupy the torrent's paths. */
export function contentExists(files: readonly ForeignFile[]): TorrentError {
  const [first] = files;
  const matching = files.reduce((sum, file) => sum + file.matchingBytes, 0);
  const length = files.reduce((sum, file) => sum + file.length, 0);
  const names = nameFiles(files.map(({ path }) => path));
  if (length === 0 && first!.sizeBytes === 0)
    return new TorrentError('content-exists', `${names} already exists, and is a link in the torrent.`);
  if (files.length === 1 && matching === length)
    return new TorrentError(
      'content-exists',
      `${names} already exists and is ${first!.sizeBytes - length} bytes longer than the torrent's file.`,
    );
  const percent = Math.floor((100 * matching) / Math.max(1, length));
  const share = matching === length ? '.' : `: ${percent} % matches.`;
  return new TorrentError('content-exists', `${names} already ${differsOf(files)} from the torrent${share}`);
}

/** Like `contentExists`, for conflicts found after the initial check, when the matching share is unknown. */
export function contentDiffers(files: readonly { readonly path: string }[]): TorrentError {
  const names = nameFiles(files.map(({ path }) => path));
  return new TorrentError('content-exists', `${names} already ${differsOf(files)} from the torrent.`);
}

/**
 * Says "at least one", because files that share a piece have one hash, which cannot show which file differs.
 */
function differsOf({ length }: readonly unknown[]): string {
  return length === 1 ? 'exists and differs' : 'exist, and at least one of them differs';
}

function nameFiles([first, ...others]: readonly string[]): string {
  if (others.length === 0) return first!;
  return `${first} and ${others.length} more ${others.length === 1 ? 'file' : 'files'}`;
}

function countPieces(count: number): string {
  return count === 1 ? '1 piece is' : `${count} pieces are`;
}
