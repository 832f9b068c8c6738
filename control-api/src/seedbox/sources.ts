/** Turns a `TorrentSource` into a torrent that a seedbox or a cluster can add. */
import type { TorrentSource } from '@skep/contract';
import { type ContentFile, type Host, HostError } from '@skep/host';
import { fromBase64, toHex } from '@skep/host/bytes';
import {
  createMetainfo,
  formatMagnet,
  listContent,
  type Metainfo,
  MetainfoError,
  magnetOf,
  parseMagnet,
  parseMetainfo,
  sizeOf,
  type TorrentInfo,
} from '@skep/p2p-core/metainfo';
import { ProblemError } from '../decisions/state/problem-error.ts';

export interface ResolvedSource {
  readonly infoHash: string;
  readonly name: string;
  readonly magnet: string;
  /** 0 for a magnet link. */
  readonly lengthBytes: number;
  readonly metainfo?: Metainfo;
  /** The folder that holds the content to share. Absent for a download. */
  readonly contentRoot?: string;
}

/**
 * Max files in a torrent. Processing more would block the control API and the nodes for so long that the
 * leader's lease would expire.
 */
const MAX_FILES = 100_000;
export const MAX_METAINFO_BYTES = 10_000_000;

/** Hashes content to share, which can take minutes. Rejects with ProblemError. */
export function resolveSource(
  host: Host,
  source: Exclude<TorrentSource, { kind: 'upload' }>,
  signal?: AbortSignal,
): Promise<ResolvedSource> {
  const download = (bytes: Uint8Array) => {
    const metainfo = readMetainfo(host, bytes);
    return { ...describeTorrent(metainfo), metainfo };
  };
  return refuseOnFailure(async () => {
    if (source.kind === 'metainfo') return download(fromBase64(source.metainfo));
    if (source.kind === 'magnet') {
      const link = parseMagnet(source.magnet);
      const infoHash = toHex(link.infoHash);
      const name = link.displayName?.slice(0, 255) ?? infoHash;
      return { infoHash, name, magnet: formatMagnet(link), lengthBytes: 0 };
    }
    const path = absolutePath(source.path);
    if (await isTorrentFile(host, path)) return download(await host.files.read(path, MAX_METAINFO_BYTES));
    return resolveContent(host, path, signal);
  });
}

const isTorrentFile = async (host: Host, path: string) =>
  /\.torrent$/i.test(path) && (await host.files.stat(path))?.kind === 'file';

/** Lists the files that `resolveSource` would share for this path. Rejects with ProblemError. */
export async function filesToShare(host: Host, given: string, signal: AbortSignal): Promise<ContentFile[]> {
  const path = absolutePath(given);
  return refuseOnFailure(
    async () => ((await isTorrentFile(host, path)) ? [] : listContent(host, path, { signal })),
    signal,
  );
}

/** Hashes the file or folder at `path`. Rejects with ProblemError. */
export async function resolveContent(
  host: Host,
  path: string,
  signal?: AbortSignal,
): Promise<ResolvedSource> {
  const metainfo = await refuseOnFailure(() => createMetainfo(host, path, { signal }), signal);
  if (metainfo.info.files.length > MAX_FILES)
    throw badRequest(`${path} has more than ${MAX_FILES} files. Share a smaller folder.`);
  return { ...describeTorrent(metainfo), metainfo, contentRoot: path.slice(0, path.lastIndexOf('/')) || '/' };
}

/** Returns `path`, or its parent if `path` is the torrent's own file or folder. */
export async function contentRootAt(host: Host, path: string, info?: TorrentInfo): Promise<string> {
  if (info === undefined || !path.endsWith(`/${info.name}`)) return path;
  const parent = path.slice(0, -info.name.length - 1) || '/';
  const hasContent = async (root: string) =>
    (await host.files.stat(`${root}/${info.files[0]!.path}`).catch(() => undefined))?.kind === 'file';
  return (await hasContent(parent)) && !(await hasContent(path)) ? parent : path;
}

export function describeTorrent(metainfo: Metainfo) {
  const { infoHash, name } = metainfo.info;
  const magnet = formatMagnet(magnetOf(metainfo));
  return { infoHash: toHex(infoHash), name, magnet, lengthBytes: sizeOf(metainfo.info) };
}

type Links = Pick<ResolvedSource, 'magnet' | 'metainfo'>;

/** Combines two sources of one torrent. `hasNews` and `hasMoreFiles` compare the result with `old`. */
export function mergeSources(old: Links | undefined, added: Links) {
  if (old === undefined) return { ...added, hasNews: true, hasMoreFiles: false };
  const [before, given] = [parseMagnet(old.magnet), parseMagnet(added.magnet)];
  // A link without a selection asks for all files.
  const selection = before.selection && given.selection && union(before.selection, given.selection);
  const link = {
    ...given,
    ...before,
    selection,
    trackers: union(before.trackers, given.trackers),
    webSeeds: union(before.webSeeds, given.webSeeds),
    peers: union(before.peers, given.peers),
  };
  const magnet = formatMagnet(link);
  const first = old.metainfo ?? added.metainfo;
  const inTiers = new Set(first?.trackers.flat());
  const metainfo = first && {
    ...first,
    trackers: [...first.trackers, ...link.trackers.filter((url) => !inTiers.has(url)).map((url) => [url])],
    webSeeds: union(first.webSeeds, [...(added.metainfo?.webSeeds ?? []), ...link.webSeeds]),
  };
  // A magnet link leaves out some web seeds, so it does not show all news.
  const hasNews =
    magnet !== old.magnet ||
    first !== old.metainfo ||
    metainfo?.webSeeds.length !== (first && (first.webSeeds?.length ?? 0));
  return { magnet, metainfo, hasNews, hasMoreFiles: selection?.length !== before.selection?.length };
}

function union<T>(first: readonly T[] = [], second: readonly T[] = []): T[] {
  return [...new Map([...first, ...second].map((item) => [JSON.stringify(item), item])).values()];
}

export function readMetainfo(host: Host, bytes: Uint8Array): Metainfo {
  try {
    return parseMetainfo(host.compute, bytes, { maxFiles: MAX_FILES });
  } catch (error) {
    if (!(error instanceof MetainfoError)) throw error;
    throw new ProblemError({ code: 'bad-metainfo', detail: error.message }, { cause: error });
  }
}

/** Removes trailing slashes. Throws ProblemError for any other form than a plain absolute path. */
export function absolutePath(path: string): string {
  if (path.startsWith('/') && !/\0|\/\.\.?(\/|$)/.test(path))
    return `/${path.split('/').filter(Boolean).join('/')}`;
  throw badRequest(
    `${path} is not a plain absolute path. Start it with '/' or '~/', and leave out '.' and '..'.`,
  );
}

/** Converts failures that the caller can correct, such as a missing file or a full disk, to ProblemError. */
export async function refuseOnFailure<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (signal?.aborted) throw badRequest('The request was cancelled.');
    throw error instanceof HostError || error instanceof MetainfoError ? badRequest(error.message) : error;
  }
}

export const badRequest = (detail: string) => new ProblemError({ code: 'bad-request', detail });
