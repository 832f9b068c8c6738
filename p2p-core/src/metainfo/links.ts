/**
 * Validates the symbolic links of a torrent (BEP 47). A link is kept only if it resolves to a file or folder
 * in the torrent.
 */
import { MAX_LINKS_FOLLOWED } from '@skep/host';
import { invalidInfo } from './errors.ts';

/** Checking links among more folders would block the event loop for seconds. */
const MAX_FOLDERS = 50_000;

/** A symbolic link in a torrent (BEP 47). */
export interface TorrentLink {
  /** Same format as `TorrentFile.path`. No file has the same path. */
  readonly path: string;
  /** Path of the target file, folder or link, in the same format. */
  readonly target: string;
}

export interface LinkCandidate {
  readonly path: string;
  /** Possible targets, most likely first. The first one that exists is used. */
  readonly targets: readonly (string | undefined)[];
}

interface ResolvedLink {
  readonly target: string;
  /** The file or folder that `target` leads to. */
  readonly end: string;
}

const folderOf = (path: string) => path.slice(0, Math.max(0, path.lastIndexOf('/')));
const nameOf = (path: string) => path.slice(path.lastIndexOf('/') + 1);

/** Returns the valid links, and the paths of the invalid ones in `leftOut`. Throws MetainfoError. */
export function validateLinks(
  files: readonly { readonly path: string }[],
  candidates: readonly LinkCandidate[],
): { links: TorrentLink[]; leftOut: string[] } {
  const links: TorrentLink[] = [];
  const leftOut: string[] = [];
  if (candidates.length === 0) return { links, leftOut };
  const known = withFolders([...files, ...candidates]);
  const resolveLink = createLinkResolver(candidates, known);
  const linksTo = Map.groupBy(candidates, ({ path }) => resolveLink(path)?.end);
  const absent = absentPaths(known, linksTo);
  for (const { path } of candidates) {
    const target = resolveLink(path)?.target;
    if (target !== undefined && !absent.has(path)) links.push({ path, target });
    else leftOut.push(path);
  }
  return { links, leftOut };
}

/**
 * Returns the paths that a download does not create: broken links, folders that hold only such paths, and
 * links to such paths. `linksTo` groups the links by final target, with the broken ones under undefined.
 */
function absentPaths(
  known: ReadonlySet<string>,
  linksTo: ReadonlyMap<string | undefined, readonly LinkCandidate[]>,
): Set<string> {
  const entries = Map.groupBy(known, folderOf);
  const absent = new Set(linksTo.get(undefined)?.map(({ path }) => path));
  // The loop also visits the paths that it adds.
  for (const path of absent) {
    for (const link of linksTo.get(path) ?? []) absent.add(link.path);
    // Only the number of remaining entries matters.
    const remaining = entries.get(folderOf(path))!;
    remaining.pop();
    if (remaining.length === 0) absent.add(folderOf(path));
  }
  return absent;
}

/** Resolves path components relative to `start`. Returns undefined if they leave the top folder. */
export function resolveNames(start: readonly string[], names: readonly string[]): string | undefined {
  const path = [...start];
  for (const name of names) {
    if (name === '..') path.pop();
    else if (name !== '' && name !== '.') path.push(name);
    if (path.length === 0) return undefined;
  }
  return path.join('/');
}

/**
 * Returns a function that resolves a link to its final file or folder. Results are cached, so that resolving
 * all links takes linear time.
 */
function createLinkResolver(
  candidates: readonly LinkCandidate[],
  known: ReadonlySet<string>,
): (link: string) => ResolvedLink | undefined {
  const targets = new Map(candidates.map(({ path, targets }) => [path, targets]));
  const resolved = new Map<string, ResolvedLink | undefined>();
  // Each step looks up one name. Building its path would be slow, because a short link can lead to a long path.
  const entries = new Map<string, Map<string, string>>();
  for (const [folder, paths] of Map.groupBy(known, folderOf))
    entries.set(folder, new Map(paths.map((path) => [nameOf(path), path])));
  function follow(target: string, followed: number): ResolvedLink | undefined {
    let end: string | undefined = '';
    for (const name of target.split('/')) {
      const next: string | undefined = entries.get(end)?.get(name);
      end = next !== undefined && targets.has(next) ? resolveLink(next, followed + 1)?.end : next;
      if (end === undefined) return undefined;
    }
    return { target, end };
  }
  function resolveLink(link: string, followed = 0): ResolvedLink | undefined {
    if (resolved.has(link) || followed > MAX_LINKS_FOLLOWED) return resolved.get(link);
    // Mark the link as unresolved first, so that a cycle resolves to undefined.
    resolved.set(link, undefined);
    let found: ResolvedLink | undefined;
    for (const target of targets.get(link)!) if (target !== undefined) found ??= follow(target, followed);
    resolved.set(link, found);
    return found;
  }
  return resolveLink;
}

/** Returns the paths of the entries and of all their parent folders. */
function withFolders(entries: readonly { readonly path: string }[]): Set<string> {
  const known = new Set<string>();
  let folders = 0;
  for (const { path } of entries) {
    known.add(path);
    for (let slash = path.lastIndexOf('/'); slash > 0; slash = path.lastIndexOf('/', slash - 1)) {
      const folder = path.slice(0, slash);
      if (known.has(folder)) break; // Its parents are already in the set.
      known.add(folder);
      if (++folders > MAX_FOLDERS) throw invalidInfo(`it has links and more than ${MAX_FOLDERS} folders`);
    }
  }
  return known;
}
