/**
 * Parses the info dictionary of a v1 (BEP 3), v2 or hybrid (BEP 52) torrent, which lists the files and their
 * hashes. It comes from a .torrent file or from peers (BEP 9). Both are untrusted, so every field is validated.
 */

import { type Compute, digestBytes } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import {
  type BencodeDict,
  BencodeError,
  type BencodeValue,
  bytesOf,
  decodeBencode,
  dictOf,
  integerOf,
  listOf,
} from '../wire/bencode.ts';
import { invalidInfo, MetainfoError } from './errors.ts';
import { type FileList, readFileList, type TorrentFile } from './file-list.ts';
import { type HashedFile, readFileTree } from './file-tree.ts';
import type { TorrentLink } from './links.ts';

/** A hybrid torrent describes its content in both ways, so that all clients can share it. */
export type TorrentFormat = 'v1' | 'v2' | 'hybrid';

/** The info dictionary of a torrent: its files, and the hashes of its pieces. The infohash identifies it. */
export interface TorrentInfo {
  readonly format: TorrentFormat;
  /** The torrent's 20 bytes on the wire: the SHA-1 of `infoBytes`, or for `v2` the start of their SHA-256. */
  readonly infoHash: Uint8Array;
  /** The original bytes of the info dictionary. */
  readonly infoBytes: Uint8Array;
  /** The torrent's name, sanitized for use as a file name. */
  readonly name: string;
  readonly pieceLength: number;
  readonly pieceCount: number;
  /** SHA-1 of each piece, 20 bytes each, in order. Empty for `v2`. See `pieceHashAt`. */
  readonly pieceHashes: Uint8Array;
  /** Absent for `v1`. */
  readonly v2?: V2Hashes;
  /** Never empty. The content is the concatenation of these files, including padding. */
  readonly files: readonly TorrentFile[];
  /** Symbolic links. They add no bytes to the content. */
  readonly links: readonly TorrentLink[];
  /** The places of the links in the torrent's own list. BEP 53 counts them when it numbers the files. */
  readonly linkIndexes: readonly number[];
  /** Total size of all files in bytes, including padding. Always positive. See `sizeOf`. */
  readonly length: number;
  /** Peers may come from trackers only (BEP 27). */
  readonly private: boolean;
  /** Warnings about ignored parts of the info dictionary. */
  readonly warnings: readonly string[];
}

export interface V2Hashes {
  /** SHA-256 of the info dictionary, 32 bytes. */
  readonly infoHash: Uint8Array;
  readonly files: readonly HashedFile[];
  /** The verified piece layers that are known, by their root in hex. Files of one piece have none. */
  readonly layers: ReadonlyMap<string, Uint8Array>;
}

/** The size of the largest info dictionary that Skep accepts, in bytes. */
export const MAX_INFO_BYTES = 10_000_000;
/** Each piece must fit in memory, and no client creates larger ones. */
export const MAX_PIECE_LENGTH = 256 * 1024 * 1024;
/** As many as the largest v1 dictionary can have. A tiny v2 dictionary could claim any number. */
const MAX_PIECES = MAX_INFO_BYTES / digestBytes.sha1;

/**
 * Parses and hashes an info dictionary. The result references `infoBytes`, so do not modify them afterwards.
 * Throws MetainfoError.
 */
export function parseInfo(
  compute: Pick<Compute, 'hash'>,
  infoBytes: Uint8Array,
  { maxFiles = Number.POSITIVE_INFINITY }: { readonly maxFiles?: number } = {},
): TorrentInfo {
  const info = decodeInfo(infoBytes, { tolerant: true });
  if (Math.max(listOf(info.get('files'))?.length ?? 0, countLeaves(info.get('file tree'))) > maxFiles)
    throw new MetainfoError('too-large', `This torrent has more than ${maxFiles} files.`);
  const format = formatOf(info);
  // BEP 52 forbids the flaws that clients tolerate in v1.
  if (format !== 'v1' && !isSorted(decodeInfo(infoBytes, { tolerant: false })))
    throw invalidInfo('its keys are not sorted');
  const pieceHashes = format === 'v2' ? new Uint8Array() : bytesOf(info.get('pieces'));
  if (pieceHashes === undefined) throw invalidInfo("'pieces' is missing or not a byte string");
  const pieceLength = integerOf(info.get('piece length'));
  if (pieceLength === undefined || pieceLength < 1 || pieceLength > MAX_PIECE_LENGTH) {
    throw invalidInfo(`'piece length' is not an integer from 1 to ${MAX_PIECE_LENGTH}`);
  }
  const warnings: string[] = [];
  const tree = format === 'v1' ? undefined : readFileTree(info, pieceLength, format === 'v2' ? warnings : []);
  const list = format === 'v2' ? tree! : readFileList(info, warnings);
  const { name, files, links, linkIndexes } = list;
  const length = files.reduce((sum, file) => sum + file.length, 0);
  if (!Number.isSafeInteger(length)) throw invalidInfo('the total size of its files is too large');
  if (length === 0) throw invalidInfo('its files are all empty');
  const pieceCount = Math.ceil(length / pieceLength);
  const hashBytes = pieceCount * digestBytes.sha1;
  if (format !== 'v2' && pieceHashes.length !== hashBytes) {
    throw invalidInfo(
      `${length} bytes need ${pieceCount} pieces, so 'pieces' must have ${hashBytes} bytes, not ${pieceHashes.length}`,
    );
  }
  if (pieceCount > MAX_PIECES) throw invalidInfo(`it has more than ${MAX_PIECES} pieces`);
  if (tree !== undefined) checkTree(tree, list, pieceCount);
  const v2 = tree && { infoHash: compute.hash('sha256', infoBytes), files: tree.hashed, layers: new Map() };
  return {
    format,
    infoHash: format === 'v2' ? wireHashOf(v2!.infoHash) : compute.hash('sha1', infoBytes),
    infoBytes,
    name,
    pieceLength,
    pieceCount,
    pieceHashes,
    ...(v2 && { v2 }),
    files,
    links,
    linkIndexes,
    length,
    private: isPrivate(info, warnings),
    warnings,
  };
}

/** Whether all dictionaries have sorted keys. The decoder has limited the depth. */
function isSorted(value: BencodeValue): boolean {
  if (!(value instanceof Map)) return listOf(value)?.every(isSorted) ?? true;
  const keys = [...value.keys()];
  return keys.every((key, at) => (at === 0 || keys[at - 1]! < key) && isSorted(value.get(key)!));
}

/** Shortens a v2 infohash to the 20 bytes that peers, trackers and the DHT use. */
export const wireHashOf = (infoHashV2: Uint8Array): Uint8Array => infoHashV2.slice(0, digestBytes.sha1);

/** Whether `infoHash` (20 bytes) is the v1 or the v2 name of this info dictionary. */
export function matchesInfoHash(
  compute: Pick<Compute, 'hash'>,
  infoBytes: Uint8Array,
  infoHash: Uint8Array,
): boolean {
  if (equalBytes(compute.hash('sha1', infoBytes), infoHash)) return true;
  return equalBytes(wireHashOf(compute.hash('sha256', infoBytes)), infoHash);
}

/** The bytes of the files without padding, which is the size that users know. */
export const sizeOf = ({ files }: Pick<TorrentInfo, 'files'>): number =>
  files.reduce((sum, file) => sum + (file.isPadding ? 0 : file.length), 0);

function formatOf(info: BencodeDict): TorrentFormat {
  const version = integerOf(info.get('meta version')) ?? 1;
  if (version > 2) throw invalidInfo(`it has version ${version}, and Skep knows only versions 1 and 2`);
  if (version === 2) return info.has('files') || info.has('length') ? 'hybrid' : 'v2';
  if (dictOf(info.get('file tree'))) throw invalidInfo("it has a 'file tree' without 'meta version' 2");
  return 'v1';
}

function countLeaves(tree: unknown): number {
  if (!(tree instanceof Map)) return 0;
  return tree.has('') ? 1 : [...tree.values()].reduce((sum, child) => sum + countLeaves(child), 0);
}

/** Both parts of a hybrid torrent must put the same files at the same offsets. */
function checkTree(tree: FileList & { hashed: HashedFile[] }, list: FileList, pieceCount: number): void {
  const describe = ({ files }: FileList) => {
    let end = 0;
    return files.flatMap(({ path, length, isPadding }) => {
      end += length;
      return isPadding || length === 0 ? [] : [`${end} ${length} ${path}`];
    });
  };
  const last = tree.hashed.at(-1);
  const isSame = tree === list || describe(tree).join('\0') === describe(list).join('\0');
  if (!isSame || last === undefined || last.firstPiece + last.pieceCount !== pieceCount)
    throw invalidInfo('its v1 and v2 parts list different files');
  const piecesByRoot = new Map<string, number>();
  for (const { root, pieceCount: count } of tree.hashed.filter((file) => file.pieceCount > 1)) {
    if ((piecesByRoot.get(toHex(root)) ?? count) !== count)
      throw invalidInfo("files of different sizes have the same 'pieces root'");
    piecesByRoot.set(toHex(root), count);
  }
}

/** Peers of a private torrent must not leak, so an invalid field counts as private. */
function isPrivate(info: BencodeDict, warnings: string[]): boolean {
  const flag = info.get('private');
  if (flag === undefined || flag === 0) return false;
  if (flag !== 1) warnings.push("The field 'private' is neither 0 nor 1. The torrent is treated as private.");
  return true;
}

/** Returns the length of a piece. Only the last can be short. Throws RangeError for an invalid index. */
export function pieceLengthAt(
  info: Pick<TorrentInfo, 'pieceLength' | 'pieceCount' | 'length'>,
  index: number,
): number {
  if (!Number.isInteger(index) || index < 0 || index >= info.pieceCount) {
    throw new RangeError(`Piece ${index} is out of range. The torrent has ${info.pieceCount} pieces.`);
  }
  return index < info.pieceCount - 1 ? info.pieceLength : info.length - index * info.pieceLength;
}

function decodeInfo(infoBytes: Uint8Array, { tolerant }: { tolerant: boolean }): BencodeDict {
  let info: BencodeDict | undefined;
  try {
    info = dictOf(decodeBencode(infoBytes, { maxBytes: MAX_INFO_BYTES, tolerant }).value);
  } catch (error) {
    if (!(error instanceof BencodeError)) throw error;
    if (error.code === 'too-large') {
      throw new MetainfoError('too-large', `The info dictionary is larger than ${MAX_INFO_BYTES} bytes.`);
    }
    throw invalidInfo(error.message, error);
  }
  if (info === undefined) throw invalidInfo('it is not a dictionary');
  return info;
}
