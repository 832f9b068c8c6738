/**
 * Creates a torrent from a file or folder. The same files and options always produce the same torrent.
 */

import { encodeFileName } from '../bytes.ts';
import { forEachLimit } from '../host/for-each-limit.ts';
import { type ContentLayout, type Host, HostError } from '../host/host.ts';
import { ceilLog2 } from '../host/math.ts';
import { type EncodableValue, encodeBencode } from '../wire/bencode.ts';
import { MetainfoError } from './errors.ts';
import {
  changed,
  FILE_CONCURRENCY,
  type FolderListing,
  listFolder,
  type SourceFile,
} from './folder-listing.ts';
import { MAX_PIECE_LENGTH, parseInfo } from './info.ts';
import type { Metainfo } from './metainfo.ts';
import { safeComponent, safePaths } from './safe-paths.ts';

export interface CreateOptions {
  /** Defaults to the last component of the path. To seed, the content must be stored under this name. */
  readonly name?: string;
  /** A power of two up to 256 MiB. Defaults to the result of `choosePieceLength`. */
  readonly pieceLength?: number;
  readonly trackers?: Metainfo['trackers'];
  readonly nodes?: Metainfo['nodes'];
  readonly private?: boolean;
  readonly comment?: string;
  readonly createdBy?: string;
  /** Omitted by default, so that the .torrent file is reproducible. */
  readonly createdAtMs?: number;
  /** Path of a file to exclude, such as the .torrent file from an earlier run. */
  readonly leaveOut?: string;
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void;
  /** Aborting waits for pending reads, then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

interface Source extends FolderListing {
  readonly name: string;
  /** Path of the file or folder on this disk. The paths of `files` begin with `name` instead. */
  readonly diskPath: string;
  readonly isFolder: boolean;
  readonly length: number;
}

const MIN_PIECE_LENGTH = 16 * 1024;
const MAX_CHOSEN_PIECE_LENGTH = 16 * 1024 * 1024;
const TARGET_MAX_PIECES = 2000;
const HASH_LENGTH = 20;

/**
 * Reads and hashes the file or folder at `path`. Keeps symbolic links that point inside the folder (BEP 47).
 * The result's `warnings` list skipped files and names that are not portable.
 *
 * Rejects with HostError if the disk fails, or with MetainfoError:
 * - `not-found`, `empty`: there is no content at `path`.
 * - `unsafe-name`, `invalid`: the name or the piece length is not valid.
 * - `changed`: a file changed or disappeared while it was read.
 */
export async function createMetainfo(
  host: Host,
  path: string,
  options: CreateOptions = {},
): Promise<Metainfo> {
  const source = await findSource(host, path, options);
  const pieceLength = options.pieceLength ?? choosePieceLength(source.length);
  if (pieceLength < 1 || pieceLength > MAX_PIECE_LENGTH || 2 ** ceilLog2(pieceLength) !== pieceLength) {
    throw new MetainfoError('invalid', `The piece length must be a power of two up to ${MAX_PIECE_LENGTH}.`);
  }
  let pieceHashes: Uint8Array;
  try {
    pieceHashes = await hashPieces(host, source, pieceLength, options);
  } catch (error) {
    // A deleted or truncated file causes a read error. Report it as `changed`, which is more helpful.
    if (error instanceof HostError) await assertUnchanged(host, source);
    throw error;
  }
  await assertUnchanged(host, source);

  const infoBytes = encodeBencode({
    attr: source.isFolder ? undefined : attributesOf(source.files[0]!),
    name: encodeFileName(source.name),
    'piece length': pieceLength,
    pieces: pieceHashes,
    private: options.private ? 1 : undefined,
    length: source.isFolder ? undefined : source.length,
    files: source.isFolder ? encodableFiles(source) : undefined,
  });
  const info = parseInfo(host.compute, infoBytes);
  return {
    info,
    trackers: options.trackers?.filter((tier) => tier.length > 0) ?? [],
    nodes: options.nodes ?? [],
    ...(options.comment === undefined ? {} : { comment: options.comment }),
    ...(options.createdBy === undefined ? {} : { createdBy: options.createdBy }),
    ...(options.createdAtMs === undefined ? {} : { createdAtMs: options.createdAtMs }),
    warnings: [...source.warnings, ...info.warnings],
  };
}

function encodableFiles({ files, links }: Source): EncodableValue[] {
  return [
    ...files.map((file) => ({
      attr: attributesOf(file),
      length: file.stat.sizeBytes,
      path: encodePath(file.path),
    })),
    ...links.map(({ path, target }) => ({
      attr: 'l',
      length: 0,
      path: encodePath(path),
      'symlink path': target.includes('/') ? encodePath(target) : ['.'],
    })),
  ];
}

/** Drops the first component, which is the torrent's name. */
const encodePath = (path: string): Uint8Array[] => path.split('/').slice(1).map(encodeFileName);

/** Omits an empty `attr` field, so that the infohash matches that of programs without BEP 47. */
const attributesOf = ({ stat }: SourceFile): string | undefined => (stat.isExecutable ? 'x' : undefined);

/** Chooses a power of two from 16 KiB to 16 MiB, aiming for 1,000 to 2,000 pieces. */
export function choosePieceLength(length: number): number {
  let pieceLength = MIN_PIECE_LENGTH;
  while (pieceLength < MAX_CHOSEN_PIECE_LENGTH && length > pieceLength * TARGET_MAX_PIECES) pieceLength *= 2;
  return pieceLength;
}

// ---------------------------------------------------------------- finding the files

async function findSource(host: Host, path: string, options: CreateOptions): Promise<Source> {
  const diskPath = path.length > 1 ? path.replace(/(\/\.?)+$/, '') || '/' : path;
  const name = options.name ?? diskPath.slice(diskPath.lastIndexOf('/') + 1);
  if (safeComponent(name, 'linux') !== name) {
    throw new MetainfoError('unsafe-name', `'${name}' cannot be the name of a torrent. Choose another name.`);
  }
  const stat = await host.files.stat(diskPath);
  if (stat === undefined) throw new MetainfoError('not-found', `There is no file or folder '${path}'.`);
  if (stat.kind === 'other')
    throw new MetainfoError('not-found', `'${path}' is neither a file nor a folder.`);
  const isFolder = stat.kind === 'directory';
  const listing = isFolder
    ? await listFolder(host, { folder: diskPath, name, leaveOut: options.leaveOut }, options.signal)
    : { files: [{ path: name, stat }], links: [], warnings: [] };
  const length = listing.files.reduce((sum, file) => sum + file.stat.sizeBytes, 0);
  if (length === 0) throw new MetainfoError('empty', `${path} is empty. There is nothing to share.`);
  const warnings = [...listing.warnings, ...warningsAboutNames(listing)];
  return { ...listing, warnings, name, diskPath, isFolder, length };
}

/** Warns about files and folders that would be renamed on Windows or macOS. */
function warningsAboutNames({ files, links }: FolderListing): string[] {
  const paths = [...files, ...links].map(({ path }) => path.split('/'));
  const changed = new Set<string>();
  for (const [index, portable] of safePaths(undefined, paths, 'windows').entries()) {
    const names = paths[index]!;
    const at = portable.split('/').findIndex((name, depth) => name !== names[depth]);
    if (at >= 0) changed.add(names.slice(0, at + 1).join('/'));
  }
  if (changed.size === 0) return [];
  return [
    `Windows or macOS cannot store these names, and Skep changes them there: ${[...changed].join(', ')}.`,
  ];
}

// ---------------------------------------------------------------- hashing

async function hashPieces(
  host: Host,
  source: Source,
  pieceLength: number,
  { onProgress, signal }: CreateOptions,
): Promise<Uint8Array> {
  const { length } = source;
  const pieceCount = Math.ceil(length / pieceLength);
  const hashes = new Uint8Array(pieceCount * HASH_LENGTH);
  const content = await host.payload.openContent({ ...layoutOf(source), readOnly: true });
  let nextPiece = 0;
  let doneBytes = 0;
  let failed = false;
  const hashUntilDone = async () => {
    while (nextPiece < pieceCount && !failed) {
      signal?.throwIfAborted();
      const piece = nextPiece++;
      const offset = piece * pieceLength;
      const rangeLength = Math.min(pieceLength, length - offset);
      try {
        hashes.set(await content.hashRange(offset, rangeLength, 'sha1'), piece * HASH_LENGTH);
      } catch (error) {
        failed = true;
        throw error;
      }
      doneBytes += rangeLength;
      if (!failed) onProgress?.(doneBytes, length);
    }
  };
  try {
    const workers = Array.from({ length: Math.max(1, host.compute.parallelism) }, hashUntilDone);
    const outcomes = await Promise.allSettled(workers);
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  } finally {
    await content.close();
  }
  return hashes;
}

/** The Host needs paths relative to a root directory. For a single file, the root is its parent. */
function layoutOf({ diskPath, name, isFolder, files }: Source): ContentLayout {
  const slash = diskPath.lastIndexOf('/');
  const root = isFolder ? diskPath : slash < 0 ? '.' : diskPath.slice(0, slash) || '/';
  return {
    root,
    files: files.map(({ path, stat }) => ({
      path: isFolder ? path.slice(name.length + 1) : diskPath.slice(slash + 1),
      length: stat.sizeBytes,
    })),
  };
}

/** If a file changed during hashing, the hashes may describe a mix of old and new data. */
function assertUnchanged(host: Host, { files, diskPath, name }: Source): Promise<void> {
  return forEachLimit(files, FILE_CONCURRENCY, async ({ path, stat }) => {
    const now = await host.files.stat(diskPath + path.slice(name.length));
    if (now?.sizeBytes !== stat.sizeBytes || now.modifiedMs !== stat.modifiedMs) throw changed(path);
  });
}
