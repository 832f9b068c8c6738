/** Lists the folder that a torrent is made of. Paths have the form that they get in the torrent: they begin with its name. */
import { eachAtOnce } from '../host/each-at-once.ts';
import { type FileEntry, type FileStat, type Host, HostError } from '../host/host.ts';
import { MetainfoError } from './errors.ts';
import { isPaddingName } from './file-list.ts';
import { MAX_LINKS_FOLLOWED, soundLinks, type TorrentLink } from './links.ts';

/** Files that are looked at together. */
export const FILES_AT_ONCE = 16;

/** A file found on disk, with its state before it was read. */
export interface SourceFile {
  readonly path: string;
  readonly stat: FileStat;
}

export interface FolderListing {
  /** By name in code-unit order. The files of a folder come where the folder's name stands. */
  readonly files: readonly SourceFile[];
  /** Links that lead to something in the folder. */
  readonly links: readonly TorrentLink[];
  /** One sentence for each kind of thing that was left out. */
  readonly warnings: readonly string[];
}

/** Rejects with MetainfoError `changed` if something vanishes meanwhile. */
export async function listFolder(
  host: Host,
  {
    folder,
    name,
    leaveOut,
  }: { readonly folder: string; readonly name: string; readonly leaveOut?: string | undefined },
  signal: AbortSignal | undefined,
): Promise<FolderListing> {
  const unreadable: string[] = [];
  const others: string[] = [];
  const padding: string[] = [];
  const found: {
    path: string;
    kind: 'file' | 'link';
    stat?: FileStat;
    text?: string;
  }[] = [];
  const placeOf = (path: string) => folder + path.slice(name.length);
  /** Gives undefined for what must be left out. */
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
    if (placeOf(path) === leaveOut) continue;
    if (kind === 'directory') {
      const entries = await unlessUnreadable(path, () => host.files.list(placeOf(path)));
      // Last in, first out: pushed backwards to come in order.
      for (const entry of entries?.toReversed() ?? [])
        pending.push({ path: `${path}/${entry.name}`, kind: entry.kind });
    } else if (isPaddingName(path.slice(path.lastIndexOf('/') + 1))) padding.push(path);
    else if (kind === 'other') others.push(path);
    else found.push({ path, kind });
  }
  await eachAtOnce(found, FILES_AT_ONCE, (one) =>
    unlessUnreadable(one.path, async () => {
      const place = placeOf(one.path);
      if (one.kind === 'link') one.text = await host.files.readLink(place);
      else {
        const stat = await host.files.stat(place);
        if (stat?.kind !== 'file') throw changed(one.path);
        await requireReadable(host, place);
        one.stat = stat;
      }
    }),
  );
  const files = found.flatMap(({ path, stat }) => (stat === undefined ? [] : [{ path, stat }]));
  const texts = new Map(
    found.flatMap(({ path, text }) => (text === undefined ? [] : [[path, text] as const])),
  );
  const candidates = [...texts.keys()].map((path) => ({ path, targets: [targetOf(path, texts)] }));
  const { links, leftOut } = soundLinks(files, candidates);
  const warnings = [
    ...warningOf('Links that are absolute, leave the folder or lead to nothing', leftOut),
    ...warningOf('Files and folders that this user may not read', unreadable.sort()),
    ...warningOf('Sockets, pipes and devices', others),
    ...warningOf('Files that all clients take for padding because of their names', padding),
  ];
  return { files, links, warnings };
}

function warningOf(what: string, paths: readonly string[]): string[] {
  return paths.length === 0 ? [] : [`${what} were left out: ${paths.join(', ')}.`];
}

/**
 * Resolves a link, given the `texts` of all links by path. Returns undefined if it leaves the folder, runs in a circle or
 * is absolute: absolute links lead elsewhere on another machine.
 */
function targetOf(link: string, texts: ReadonlyMap<string, string>): string | undefined {
  const path = link.split('/');
  const rest: string[] = [];
  let text = texts.get(link);
  for (let followed = 0; text !== undefined; followed++) {
    if (text.startsWith('/') || followed > MAX_LINKS_FOLLOWED) return undefined;
    path.pop();
    rest.unshift(...text.split('/').filter((name) => name !== '' && name !== '.'));
    text = undefined;
    while (text === undefined && rest.length > 0) {
      const name = rest.shift()!;
      if (name === '..') path.pop();
      else path.push(name);
      if (path.length === 0) return undefined;
      // A later `..` goes up from the link's target, not from the link.
      if (rest.includes('..')) text = texts.get(path.join('/'));
    }
  }
  return path.join('/');
}

/** Opens the file without reading any of it. Rejects permission. */
async function requireReadable(host: Host, place: string): Promise<void> {
  try {
    await host.files.read(place, 0);
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'too-large')) throw error;
  }
}

export function changed(path: string, cause?: Error): MetainfoError {
  const message = `'${path}' vanished or changed while it was being read; try again when it is at rest.`;
  return new MetainfoError('changed', message, { cause });
}
