/** Options and results of `PieceStore`. */
import type { Address, HostError } from '@skep/host';
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { ForeignFile } from '../status.ts';
import type { ResumeSnapshot } from './resume.ts';
import type { FileFilter } from './selection.ts';

export interface PieceStoreOptions {
  readonly info: TorrentInfo;
  /** @default all files */
  readonly select?: FileFilter | undefined;
  /** Directory that the torrent's paths are relative to. */
  readonly contentRoot: string;
  readonly readOnly: boolean;
  /** Files of other programs may be replaced. */
  readonly overwrite: boolean;
  /** Trust no piece without hashing it. */
  readonly recheck?: boolean | undefined;
}

/** The part of a snapshot that the store does not know itself. */
export type SnapshotExtras = Pick<ResumeSnapshot, 'uploadedBytes' | 'downloadedBytes'> & {
  readonly peers: readonly Address[];
};

export interface ScanOptions {
  /** Also hash the missing pieces of changed files, which may have been restored. */
  readonly checkMissing?: boolean;
  /** Also hash this share of the pieces that this run wrote, from 0 to 1. */
  readonly writtenShare?: number;
  /** Also hash older pieces that may have been edited unnoticed, and bypass the page cache. */
  readonly checkExisting?: boolean;
}

/** Changes that another program made to the files. */
export interface ContentChange {
  /** Paths of the changed files. */
  readonly files: readonly string[];
  /** Pieces that are no longer valid. */
  readonly lost: readonly number[];
  /** Missing pieces that are valid again. */
  readonly restored: readonly number[];
  /** Files that replaced the torrent's files and must not be written to. */
  readonly foreign: readonly ForeignFile[];
  /** Set if a changed file could not be read. */
  readonly readError: HostError | undefined;
}
