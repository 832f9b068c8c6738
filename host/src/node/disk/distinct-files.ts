/** Finds paths of a torrent that lead to the same file on disk. */
import { basename, dirname, join } from 'node:path';
import { HostError } from '../../host.ts';
import { type LayoutFile, NO_FILE } from './file-layout.ts';
import * as fs from './fs.ts';

/**
 * Rejects with `unsafe-path` if two paths refer to one file, because their writes would overwrite each other.
 * Allows it if both indices are in `unchanged`. Hard links count as distinct, because a write separates them.
 */
export async function checkDistinct(
  root: string,
  files: readonly Pick<LayoutFile, 'path' | 'expectedId' | 'hasOneName'>[],
  unchanged?: ReadonlySet<number>,
): Promise<void> {
  const indices = new Map<string, number>();
  const listings: Listings = new Map();
  for (const [index, { path, expectedId = NO_FILE, hasOneName }] of files.entries()) {
    if (expectedId === NO_FILE) continue;
    const key =
      expectedId !== '' && hasOneName
        ? expectedId
        : await storedSpelling(await realPath(join(root, path)), listings);
    const other = indices.get(key);
    if (other !== undefined && !(unchanged?.has(other) && unchanged.has(index)))
      throw new HostError(
        'unsafe-path',
        `${files[other]!.path} and ${path} are the same file, because of a link or a disk that ignores case. Remove the link, or choose another disk.`,
      );
    indices.set(key, index);
  }
}

const realPath = (file: string): Promise<string> => fs.realpath(file).catch(() => file);

/** The names in each folder, grouped by `foldCase`. */
type Listings = Map<string, Map<string, string[]>>;

const foldCase = (name: string): string => name.normalize('NFC').toUpperCase();

/** Spells an absolute path as its folders list it. A disk that ignores case also accepts other spellings. */
async function storedSpelling(path: string, listings: Listings): Promise<string> {
  if (dirname(path) === path) return path;
  const folder = await storedSpelling(dirname(path), listings);
  if (!listings.has(folder)) {
    const names = (await fs.readdir(folder).catch(() => [])).map(({ name }) => name);
    listings.set(folder, Map.groupBy(names, foldCase));
  }
  const name = basename(path);
  const similar = listings.get(folder)!.get(foldCase(name)) ?? [name];
  return join(folder, similar.includes(name) ? name : similar[0]!);
}
