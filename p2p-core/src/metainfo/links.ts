/**
 * Symbolic links of a torrent (BEP 47). Only links that lead to a file or folder of the torrent are kept. The others
 * lead out of the torrent's folder, to nothing, to themselves, or in a circle.
 */

export interface TorrentLink {
  /** Has the form of a file's path, and is unlike all of them. */
  readonly path: string;
  /** Path of the file, folder or link that this one leads to, in the same form. */
  readonly target: string;
}

export interface LinkCandidate {
  readonly path: string;
  /** Where the link may lead, the likeliest first. The first that exists counts. */
  readonly targets: readonly (string | undefined)[];
}

/** Links followed from one path to its end, as on Linux. */
export const MAX_LINKS_FOLLOWED = 40;

/** Parts the links that lead somewhere from the paths of the others. */
export function soundLinks(
  files: readonly { readonly path: string }[],
  candidates: readonly LinkCandidate[],
): { links: TorrentLink[]; leftOut: string[] } {
  const links: TorrentLink[] = [];
  const leftOut: string[] = [];
  if (candidates.length === 0) return { links, leftOut };
  const known = withFolders([...files, ...candidates]);
  const targets = new Map<string, string>();
  for (const candidate of candidates) {
    const possible = candidate.targets.filter((target) => target !== undefined);
    const target = possible.find((each) => known.has(each)) ?? possible[0];
    if (target !== undefined) targets.set(candidate.path, target);
  }
  const findEnd = endFinder(targets, known);
  for (const { path } of candidates) {
    const target = targets.get(path);
    if (target !== undefined && findEnd(path) !== undefined) links.push({ path, target });
    else leftOut.push(path);
  }
  return { links, leftOut };
}

/** Path that `names` lead to from the folder `start`, or undefined if it is above all folders. */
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
 * Gives a function that finds the file or folder at the end of a link. It remembers what it found, so that a torrent
 * full of links costs no more than its length.
 */
function endFinder(
  targets: ReadonlyMap<string, string>,
  known: ReadonlySet<string>,
): (link: string, followed?: number) => string | undefined {
  const ends = new Map<string, string | undefined>();
  return function findEnd(link, followed = 0) {
    if (ends.has(link) || followed > MAX_LINKS_FOLLOWED) return ends.get(link);
    // A link that is met again on the way to its end is in a circle.
    ends.set(link, undefined);
    let path: string | undefined;
    for (const name of targets.get(link)!.split('/')) {
      const next: string = path === undefined ? name : `${path}/${name}`;
      path = targets.has(next) ? findEnd(next, followed + 1) : next;
      if (path === undefined) return undefined;
    }
    if (path !== undefined && known.has(path)) ends.set(link, path);
    return ends.get(link);
  };
}

/** All paths, and those of the folders that they are in. */
function withFolders(entries: readonly { readonly path: string }[]): Set<string> {
  const known = new Set<string>();
  for (const { path } of entries) {
    known.add(path);
    for (let slash = path.lastIndexOf('/'); slash > 0; slash = path.lastIndexOf('/', slash - 1)) {
      const folder = path.slice(0, slash);
      if (known.has(folder)) break; // and so are all above it
      known.add(folder);
    }
  }
  return known;
}
