/**
 * Parses the info dictionary of a v1 torrent (BEP 3), which lists the files and piece hashes. It comes from a
 * .torrent file or from peers (BEP 9). Both are untrusted, so every field is validated.
 */

import type { Compute } from '../host/host.ts';
import {
  type BencodeDict,
  BencodeError,
  bytesOf,
  decodeBencode,
  dictOf,
  integerOf,
} from '../wire/bencode.ts';
import { invalidInfo, MetainfoError } from './errors.ts';
import { readFileList, type TorrentFile } from './file-list.ts';
import type { TorrentLink } from './links.ts';

export interface TorrentInfo {
  /** SHA-1 of `infoBytes`, 20 bytes. */
  readonly infoHash: Uint8Array;
  /** The original bytes of the info dictionary. */
  readonly infoBytes: Uint8Array;
  /** The torrent's name, sanitized for use as a file name. */
  readonly name: string;
  readonly pieceLength: number;
  readonly pieceCount: number;
  /** SHA-1 of each piece, 20 bytes each, in order. */
  readonly pieceHashes: Uint8Array;
  /** Never empty. The content is the concatenation of these files, including padding. */
  readonly files: readonly TorrentFile[];
  /** Symbolic links. They add no bytes to the content. */
  readonly links: readonly TorrentLink[];
  /** Total size of all files in bytes. Always positive. */
  readonly length: number;
  /** Peers may come from trackers only (BEP 27). */
  readonly private: boolean;
  /** Warnings about ignored parts of the info dictionary. */
  readonly warnings: readonly string[];
}

export const MAX_INFO_BYTES = 10_000_000;
/** Each piece must fit in memory, and no client creates larger ones. */
export const MAX_PIECE_LENGTH = 256 * 1024 * 1024;
const HASH_LENGTH = 20;

/**
 * Parses and hashes an info dictionary. The result references `infoBytes`, so do not modify them afterwards.
 * Throws MetainfoError.
 */
export function parseInfo(compute: Pick<Compute, 'hash'>, infoBytes: Uint8Array): TorrentInfo {
  const info = decodeInfo(infoBytes);
  const pieceHashes = bytesOf(info.get('pieces'));
  if (pieceHashes === undefined) {
    if (info.get('meta version') === 2) {
      throw new MetainfoError('v2-unsupported', 'This is a v2 torrent (BEP 52), which is not supported yet.');
    }
    throw invalidInfo("'pieces' is missing or not a byte string");
  }
  const pieceLength = integerOf(info.get('piece length'));
  if (pieceLength === undefined || pieceLength < 1 || pieceLength > MAX_PIECE_LENGTH) {
    throw invalidInfo(`'piece length' is not an integer from 1 to ${MAX_PIECE_LENGTH}`);
  }
  const warnings: string[] = [];
  const { name, files, links } = readFileList(info, warnings);
  let length = 0;
  for (const file of files) {
    length += file.length;
    if (!Number.isSafeInteger(length)) throw invalidInfo('the total size of its files is too large');
  }
  if (length === 0) throw invalidInfo('its files are all empty');
  const pieceCount = Math.ceil(length / pieceLength);
  if (pieceHashes.length !== pieceCount * HASH_LENGTH) {
    throw invalidInfo(
      `${length} bytes need ${pieceCount} pieces, so 'pieces' must have ${pieceCount * HASH_LENGTH} bytes, not ${pieceHashes.length}`,
    );
  }
  return {
    infoHash: compute.hash('sha1', infoBytes),
    infoBytes,
    name,
    pieceLength,
    pieceCount,
    pieceHashes,
    files,
    links,
    length,
    private: isPrivate(info, warnings),
    warnings,
  };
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

function decodeInfo(infoBytes: Uint8Array): BencodeDict {
  let info: BencodeDict | undefined;
  try {
    info = dictOf(decodeBencode(infoBytes, { maxBytes: MAX_INFO_BYTES, tolerant: true }).value);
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
