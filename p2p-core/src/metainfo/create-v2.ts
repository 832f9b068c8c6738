/** The parts of torrent creation that only v2 and hybrid torrents need (BEP 52). */
import { compareBytes, encodeFileName } from '@skep/host/bytes';
import type { EncodableValue } from '../wire/bencode.ts';
import { keyOfBytes } from './file-tree.ts';

/** Sorts by the bytes of each name, which is the order of a `file tree`. */
export function inTreeOrder<Entry extends { readonly path: string }>(entries: readonly Entry[]): Entry[] {
  // A NUL sorts before every byte of a name, so a folder's content stays together.
  const keyed = entries.map((entry) => ({ entry, key: encodeFileName(entry.path.replaceAll('/', '\0')) }));
  return keyed.sort((a, b) => compareBytes(a.key, b.key)).map(({ entry }) => entry);
}

/** Nests the fields of each file under the names of its path. */
export function fileTreeOf(
  entries: readonly { readonly names: readonly Uint8Array[]; readonly fields: EncodableValue }[],
): EncodableValue {
  type Folder = Map<string, EncodableValue>;
  const tree: Folder = new Map();
  for (const { names, fields } of entries) {
    let folder = tree;
    for (const key of names.map(keyOfBytes)) {
      if (!folder.has(key)) folder.set(key, new Map());
      folder = folder.get(key) as Folder;
    }
    folder.set('', fields);
  }
  return tree;
}
