/** Lists a folder for torrent creation. All returned paths start with the torrent's name. */
import { type FileEntry, type FileStat, type Host, HostError, targetOf } from '@skep/host';
import { forEachLimit } from '@skep/host/timing';
import { MetainfoError } from './errors.ts';
import { isPaddingName } from './file-list.ts';
import { type LinkCandidate, type TorrentLink, validateLinks } from './links.ts';

/** Max files checked concurrently. */
export const FILE_CONCURRENCY = 16;

/** A file on disk, with its metadata from before hashing. */
export interface SourceFile {
  readonly path: string;
  readonly stat: FileStat;
}

export interface FolderListing {
  /** In depth-first order, with each folder sorted by UTF-16 code units. */
  readonly files: readonly SourceFile[];
  /** Links whose target exists inside the folder. */
  readonly links: readonly TorrentLink[];
  /** One warning for each kind of skipped entry. */
  readonly warnings: readonly string[];
}

/** See `CreateOptions`. */
interface FolderChoice {
  readonly folder: string;
  readonly name: string;
  readonly leaveOut?: string | undefined;
  readonly select?: ((path: string) => boolean) | undefined;
}

/** Rejects with MetainfoError `changed` if an entry disappears during the listing. */
export async function listFolder(
  host: Host,
  { folder, name, leaveOut, select }: FolderChoice,
  signal: AbortSignal | undefined,
): Promise<FolderListing> {
  const unreadable: string[] = [];
  const others: string[] = [];
  const padding: string[] = [];
  const empty: string[] = [];
  const found: {
    path: string;
    kind: 'file' | 'link';
    stat?: FileStat;
    text?: string;
  }[] = [];
  const diskPathOf = (path: string) => folder + path.slice(name.length);
  /** On a permission error, records the path as unreadable and returns undefined. */
  const unlessUnreadable = async <T>(path: string, work: () => Promise<T>): Promise<T | undefined> => {
    signal?.throwIfAborted();
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      if (error.code === 'not-found') throw changed(path, error);
      if (error.code !== 'permission' || path === name) throw error;
      unreadable.push(path);
      return undefined;
    }
  };
  const pending: { path: string; kind: FileEntry['kind'] }[] = [{ path: name, kind: 'directory' }];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { path, kind } = next;
    if (diskPathOf(path) === leaveOut) continue;
    if (kind !== 'directory' && select?.(path.slice(name.length + 1)) === false) continue;
    if (kind === 'directory') {
      const entries = await unlessUnreadable(path, () => host.files.list(diskPathOf(path)));
      if (entries?.length === 0 && path !== name && select?.(path.slice(name.length + 1)) !== false)
        empty.push(path);
      // Push in reverse, so that the stack pops the entries in order.
      for (const entry of entries?.toReversed() ?? [])
        pending.push({ path: `${path}/${entry.name}`, kind: entry.kind });
    } else if (isPaddingName(path.slice(path.lastIndexOf('/') + 1))) padding.push(path);
    else if (kind === 'other') others.push(path);
    else found.push({ path, kind });
  }
  await forEachLimit(found, FILE_CONCURRENCY, (one) =>
    unlessUnreadable(one.path, async () => {
      const diskPath = diskPathOf(one.path);
      if (one.kind === 'link') one.text = await host.files.readLink(diskPath);
      else {
        const stat = await host.files.stat(diskPath);
        if (stat?.kind !== 'file') throw changed(one.path);
        await requireReadable(host, diskPath);
        one.stat = stat;
      }
    }),
  );
  const files = found.flatMap(({ path, stat }) => (stat === undefined ? [] : [{ path, stat }]));
  const texts = new Map(
    found.flatMap(({ path, text }) => (text === undefined ? [] : [[path, text] as const])),
  );
  const candidates: LinkCandidate[] = [];
  for (const [path, text] of texts) {
    const target = await targetOf(path, text, async (other) => texts.get(other));
    // Ask the disk too, because `missing/../file` looks like a path to `file`.
    const isWorking = target !== undefined && (await host.files.stat(diskPathOf(path)).catch(() => false));
    candidates.push({ path, targets: isWorking ? [target] : [] });
  }
  const { links, leftOut } = validateLinks(files, candidates);
  const warnings = [
    ...warningOf('Symbolic links that are absolute, are broken or point outside the folder', leftOut),
    ...warningOf('Files and folders without read permission', unreadable.sort()),
    ...warningOf('Sockets, pipes and devices', others),
    ...warningOf('Files with names that clients treat as padding', padding),
    ...warningOf('Empty folders', empty),
  ];
  return { files, links, warnings };
}

function warningOf(what: string, paths: readonly string[]): string[] {
  return paths.length === 0 ? [] : [`${what} were left out: ${paths.join(', ')}.`];
}

/** Opens the file without reading it. Rejects with HostError `permission` if it is unreadable. */
async function requireReadable(host: Host, diskPath: string): Promise<void> {
  try {
    await host.files.read(diskPath, 0);
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'too-large')) throw error;
  }
}

export function changed(path: string, cause?: Error): MetainfoError {
  const message = `'${path}' changed or disappeared while it was being read. Try again when no program is changing it.`;
  return new MetainfoError('changed', message, { cause });
}
