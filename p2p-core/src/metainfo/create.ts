/**
 * Creates a torrent from a file or folder. The same files and options always produce the same torrent.
 */

import {
  type ContentFile,
  ceilLog2,
  type Host,
  HostError,
  LEAF_BYTES,
  type PieceAlgorithm,
} from '@skep/host';
import { concatBytes, encodeFileName } from '@skep/host/bytes';
import { forEachLimit } from '@skep/host/timing';
import { type EncodableValue, encodeBencode } from '../wire/bencode.ts';
import { fileTreeOf, inTreeOrder } from './create-v2.ts';
import { MetainfoError } from './errors.ts';
import { keyOfBytes } from './file-tree.ts';
import {
  changed,
  FILE_CONCURRENCY,
  type FolderListing,
  listFolder,
  type SourceFile,
} from './folder-listing.ts';
import { MAX_PIECE_LENGTH, parseInfo, type TorrentFormat } from './info.ts';
import type { Metainfo } from './metainfo.ts';
import { pieceHeight, treeOfLayer, withPieceLayers } from './piece-hashes.ts';
import { safeComponent, safePaths } from './safe-paths.ts';

/** Settings for a new torrent, for `createMetainfo`. Sizes are in bytes. */
export interface CreateOptions {
  /** Defaults to the last component of the path. To seed, the content must be stored under this name. */
  readonly name?: string;
  /** A power of two up to 256 MiB. Defaults to the result of `choosePieceLength`. */
  readonly pieceLength?: number;
  /** Only v1 works with every client. @default 'v1' */
  readonly format?: TorrentFormat | undefined;
  readonly webSeeds?: readonly string[] | undefined;
  /** Any text, which gives the torrent its own infohash. Private trackers often require their name here. */
  readonly source?: string | undefined;
  /** Chooses a folder's files and links. `path` is relative to the folder. @default all */
  readonly select?: ((path: string) => boolean) | undefined;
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

/** A file, link or padding, with its fields in the info dictionary. */
interface Entry extends ContentFile {
  readonly fields: Readonly<Record<string, EncodableValue | undefined>>;
}

const MIN_PIECE_LENGTH = 16 * 1024;
const MAX_CHOSEN_PIECE_LENGTH = 16 * 1024 * 1024;
const TARGET_MAX_PIECES = 2000;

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
  const { format = 'v1' } = options;
  if (format !== 'v1' && pieceLength < LEAF_BYTES)
    throw new MetainfoError(
      'invalid',
      `The pieces of a ${format} torrent must have at least ${LEAF_BYTES} bytes.`,
    );
  const entries = layOut(source, format, pieceLength);
  const hashes = await hashContent(host, source, { entries, format, pieceLength }, options).catch(
    async (error) => {
      // A deleted or truncated file causes a read error. Report it as `changed`, which is more helpful.
      if (error instanceof HostError) await assertUnchanged(host, source);
      throw error;
    },
  );
  await assertUnchanged(host, source);

  const layers = new Map<string, Uint8Array>();
  const leafOf = (entry: Entry) => {
    const layer = hashes.layers.get(entry);
    const root = layer && treeOfLayer(host.compute, layer, pieceLength).root;
    if (root !== undefined) layers.set(keyOfBytes(root), layer!);
    const names = source.isFolder ? encodePath(entry.path) : [encodeFileName(source.name)];
    return { names, fields: { ...entry.fields, 'pieces root': root } };
  };
  const v1 = source.isFolder
    ? { files: entries.map(({ path, fields }) => ({ ...fields, path: encodePath(path) })) }
    : entries[0]!.fields;
  const v2 = () => ({
    'meta version': 2,
    'file tree': fileTreeOf(entries.filter(({ isPadding }) => !isPadding).map(leafOf)),
  });
  const infoBytes = encodeBencode({
    ...(format === 'v2' ? {} : { ...v1, pieces: hashes.pieces }),
    ...(format === 'v1' ? {} : v2()),
    name: encodeFileName(source.name),
    'piece length': pieceLength,
    private: options.private ? 1 : undefined,
    source: options.source,
  });
  const info = withPieceLayers(host.compute, parseInfo(host.compute, infoBytes), layers);
  const warnings = [...source.warnings, ...info.warnings];
  if (source.isFolder && !info.files[0]!.path.includes('/'))
    warnings.push(`A v2 torrent of one file has no folder. To seed it, use the path of ${info.name}.`);
  return {
    info,
    trackers: options.trackers?.filter((tier) => tier.length > 0) ?? [],
    nodes: options.nodes ?? [],
    ...(options.webSeeds?.length ? { webSeeds: options.webSeeds } : {}),
    ...(options.comment === undefined ? {} : { comment: options.comment }),
    ...(options.createdBy === undefined ? {} : { createdBy: options.createdBy }),
    ...(options.createdAtMs === undefined ? {} : { createdAtMs: options.createdAtMs }),
    warnings,
  };
}

/** Lists the files that `createMetainfo` would hash, without reading them. Rejects as that function does. */
export async function listContent(
  host: Host,
  path: string,
  options: CreateOptions = {},
): Promise<ContentFile[]> {
  const { files } = await findSource(host, path, options);
  return files.map((file) => ({ path: file.path, length: file.stat.sizeBytes }));
}

/** Lists the torrent's files in order. In v2 and hybrid torrents, padding fills the last piece of each. */
function layOut({ files, links, name }: Source, format: TorrentFormat, pieceLength: number): Entry[] {
  const entries: Entry[] = [
    ...files.map((file) => {
      const length = file.stat.sizeBytes;
      return { path: file.path, length, fields: { attr: attributesOf(file), length } };
    }),
    ...links.map(({ path, target }) => {
      const names = target.includes('/') ? encodePath(target) : ['.'];
      return { path, length: 0, fields: { attr: 'l', length: 0, 'symlink path': names } };
    }),
  ];
  if (format === 'v1' || entries.length === 1) return entries;
  return inTreeOrder(entries).flatMap((entry) => {
    const length = (pieceLength - (entry.length % pieceLength)) % pieceLength;
    const padding = {
      path: `${name}/.pad/${length}`,
      length,
      isPadding: true,
      fields: { attr: 'p', length },
    };
    return length === 0 ? [entry] : [entry, padding];
  });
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
    ? await listFolder(
        host,
        { folder: diskPath, name, leaveOut: options.leaveOut, select: options.select },
        options.signal,
      )
    : { files: [{ path: name, stat }], links: [], warnings: [] };
  const length = listing.files.reduce((sum, file) => sum + file.stat.sizeBytes, 0);
  if (length === 0) {
    const isFiltered = isFolder && options.select !== undefined;
    const what = isFiltered ? `No selected file in ${path} has content.` : `${path} is empty.`;
    if (listing.warnings.length === 0) throw new MetainfoError('empty', `${what} There is nothing to share.`);
    throw new MetainfoError('empty', `There is nothing to share in ${path}. ${listing.warnings.join(' ')}`);
  }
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

/** Returns the v1 piece hashes, and the v2 piece layer of each file that has content. */
async function hashContent(
  host: Host,
  source: Source,
  { entries, format, pieceLength }: { entries: readonly Entry[]; format: TorrentFormat; pieceLength: number },
  { onProgress, signal }: CreateOptions,
): Promise<{ pieces: Uint8Array; layers: Map<Entry, Uint8Array> }> {
  const jobs: { offset: number; length: number; algorithm: PieceAlgorithm; digest?: Uint8Array }[] = [];
  const addJobs = (start: number, total: number, algorithm: PieceAlgorithm) => {
    const first = jobs.length;
    for (let at = 0; at < total; at += pieceLength)
      jobs.push({ offset: start + at, length: Math.min(pieceLength, total - at), algorithm });
    return jobs.slice(first);
  };
  const jobsByFile = new Map<Entry, typeof jobs>();
  let end = 0;
  for (const entry of entries) {
    if (format !== 'v1' && !entry.isPadding && entry.length > 0)
      jobsByFile.set(
        entry,
        addJobs(end, entry.length, { merkleHeight: pieceHeight(entry.length, pieceLength) }),
      );
    end += entry.length;
  }
  const v1Jobs = format === 'v2' ? [] : addJobs(0, end, 'sha1');
  // Both hashes of a piece then need only one read from the disk.
  jobs.sort((a, b) => a.offset - b.offset);
  const totalBytes = jobs.reduce((sum, { length }) => sum + length, 0);
  const content = await host.payload.openContent({ ...layoutOf(source, entries), readOnly: true });
  let next = 0;
  let doneBytes = 0;
  let failed = false;
  const hashUntilDone = async () => {
    while (next < jobs.length && !failed) {
      signal?.throwIfAborted();
      const job = jobs[next++]!;
      try {
        job.digest = await content.hashRange(job.offset, job.length, job.algorithm);
      } catch (error) {
        failed = true;
        throw error;
      }
      doneBytes += job.length;
      if (!failed) onProgress?.(Math.round((doneBytes / totalBytes) * source.length), source.length);
    }
  };
  try {
    const workers = Array.from({ length: Math.max(1, host.compute.parallelism) }, hashUntilDone);
    const outcomes = await Promise.allSettled(workers);
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  } finally {
    await content.close();
  }
  const join = (done: typeof jobs) => concatBytes(done.map(({ digest }) => digest!));
  return { pieces: join(v1Jobs), layers: new Map([...jobsByFile].map(([file, done]) => [file, join(done)])) };
}

/** The Host needs paths relative to a root directory. For a single file, the root is its parent. */
function layoutOf({ diskPath, name, isFolder }: Source, entries: readonly Entry[]) {
  const slash = diskPath.lastIndexOf('/');
  const root = isFolder ? diskPath : slash < 0 ? '.' : diskPath.slice(0, slash) || '/';
  const pathOf = (path: string) => (isFolder ? path.slice(name.length + 1) : diskPath.slice(slash + 1));
  const files = entries
    .filter(({ length }) => length > 0)
    .map((entry) => ({ ...entry, path: pathOf(entry.path) }));
  return { root, files };
}

/** If a file changed during hashing, the hashes may describe a mix of old and new data. */
function assertUnchanged(host: Host, { files, diskPath, name }: Source): Promise<void> {
  return forEachLimit(files, FILE_CONCURRENCY, async ({ path, stat }) => {
    const now = await host.files.stat(diskPath + path.slice(name.length));
    if (now?.sizeBytes !== stat.sizeBytes || now.modifiedMs !== stat.modifiedMs) throw changed(path);
  });
}
