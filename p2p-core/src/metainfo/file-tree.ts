/** Reads the `file tree` of a v2 or hybrid torrent (BEP 52). */
import { LEAF_BYTES, NODE_BYTES } from '@skep/host';
import { type BencodeDict, type BencodeValue, bytesOf, dictOf, integerOf } from '../wire/bencode.ts';
import { invalidInfo } from './errors.ts';
import { attributesOf, type FileList, MAX_NAMES, readFileList } from './file-list.ts';

/** A file with content. It starts at the beginning of a piece. */
export interface HashedFile {
  /** The root of the file's Merkle tree, 32 bytes. */
  readonly root: Uint8Array;
  readonly length: number;
  readonly firstPiece: number;
  readonly pieceCount: number;
}

interface Leaf {
  readonly path: Uint8Array[];
  readonly fields: BencodeDict;
}

/**
 * Lists the files as a v1 torrent would, with padding up to the next piece after each. A tree with a single file
 * at its top stands for that file without a folder, unless the torrent also has a v1 file list. Throws
 * MetainfoError.
 */
export function readFileTree(
  info: BencodeDict,
  pieceLength: number,
  warnings: string[],
): FileList & { readonly hashed: HashedFile[] } {
  if (pieceLength < LEAF_BYTES || (pieceLength & (pieceLength - 1)) !== 0)
    throw invalidInfo(`'piece length' is not a power of two from ${LEAF_BYTES} up`);
  const leaves = leavesOf(info.get('file tree'));
  const hashed: HashedFile[] = [];
  const files: BencodeDict[] = [];
  let firstPiece = 0;
  for (const { path, fields } of leaves) {
    const attributes = attributesOf(fields);
    if (attributes.includes('p')) throw invalidInfo("'file tree' contains padding");
    files.push(withFields(fields, { path, 'path.utf-8': path }));
    const length = attributes.includes('l') ? 0 : (integerOf(fields.get('length')) ?? 0);
    if (length <= 0) continue;
    const root = bytesOf(fields.get('pieces root'));
    if (root?.length !== NODE_BYTES || root.every((byte) => byte === 0))
      throw invalidInfo("a file has no valid 'pieces root'");
    const pieceCount = Math.ceil(length / pieceLength);
    hashed.push({ root, length, firstPiece, pieceCount });
    firstPiece += pieceCount;
    const padding = pieceCount * pieceLength - length;
    if (padding > 0) files.push(withFields(new Map(), { attr: bytesOfKey('p'), length: padding }));
  }
  const [{ path, fields }] = leaves as [Leaf];
  if (leaves.length > 1 || path.length > 1 || info.has('files'))
    return { ...readFileList(withFields(info, { files }), warnings), hashed };
  const single = withFields(fields, { name: path[0]!, 'name.utf-8': path[0]! });
  single.delete('files');
  return { ...readFileList(single, warnings), hashed };
}

/** Returns at least one leaf. The decoder has limited the depth. */
function leavesOf(tree: BencodeValue | undefined): Leaf[] {
  const leaves: Leaf[] = [];
  const path: Uint8Array[] = [];
  let names = 0;
  const visit = (value: BencodeValue | undefined): void => {
    const folder = dictOf(value);
    if (folder === undefined) throw invalidInfo("'file tree' is missing or contains invalid entries");
    const fields = folder.size === 1 && path.length > 0 ? dictOf(folder.get('')) : undefined;
    if (fields !== undefined) {
      names += path.length;
      if (names > MAX_NAMES) throw invalidInfo(`it has more than ${MAX_NAMES} names of files and folders`);
      leaves.push({ path: [...path], fields });
      return;
    }
    for (const [name, child] of folder) {
      if (name === '') throw invalidInfo("a name in 'file tree' is empty");
      path.push(bytesOfKey(name));
      visit(child);
      path.pop();
    }
  };
  visit(tree);
  if (leaves.length === 0) throw invalidInfo("'file tree' has no files");
  return leaves;
}

const withFields = (dict: BencodeDict, fields: Record<string, BencodeValue>): BencodeDict =>
  new Map([...dict, ...Object.entries(fields)]);

/** Bencode keys have one character per byte. */
const bytesOfKey = (key: string): Uint8Array => Uint8Array.from(key, (byte) => byte.charCodeAt(0));

/** Inverse of `bytesOfKey`, for short keys. */
export const keyOfBytes = (bytes: Uint8Array): string => String.fromCharCode(...bytes);
