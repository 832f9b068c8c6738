/** The bencoded messages of index nodes. Every decoder checks all fields and throws IndexError `bad-message`. */

import type { Compute } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import {
  type BencodeDict,
  BencodeError,
  type BencodeValue,
  bytesOf,
  decodeBencode,
  dictOf,
  encodeBencode,
  integerOf,
  listOf,
  textOf,
} from '../wire/bencode.ts';
import { IndexError } from './errors.ts';
import {
  cleanName,
  type IndexRow,
  MAX_FILE_NAMES_BYTES,
  MAX_NAME_BYTES,
  ROWS_PER_PAGE,
  type SearchPage,
  splitFileNames,
} from './row.ts';

export const HASH_BYTES = 20;
/** Replicas list mostly torrents that both already have, so they send only the start of each infohash. */
export const PREFIX_BYTES = 5;
const MINUTE_MS = 60_000;

export const UID_BYTES = 8;
/** Max infohashes in an announcement or a page of changes. */
export const MAX_LISTED = 1_000;
/** Max rows in one request. */
export const MAX_FETCHED = 200;
export const MAX_UPLOAD_BYTES = 4 * 2 ** 20;
export const MAX_LIST_BYTES = MAX_LISTED * HASH_BYTES + 100;
export const MAX_ANSWER_BYTES = MAX_FETCHED * (MAX_NAME_BYTES + MAX_FILE_NAMES_BYTES + 100);

/** A change number, and the uid of the store that assigned it. */
export interface Position {
  readonly store: string;
  readonly after: number;
}

export interface Change {
  /** In a decoded page, this may be only a prefix. */
  readonly infoHash: Uint8Array;
  /** Time since the last announcement. Messages carry ages because clocks can be wrong. */
  readonly ageMs: number;
}

export interface ChangePage {
  readonly store: string;
  /** The store's highest change number. */
  readonly last: number;
  /** The next request's `after`. It equals `last` on the last page. */
  readonly next: number;
  readonly changes: readonly Change[];
  /** `digestOf` the changes. It shows whether the reader has completed each prefix correctly. */
  readonly digest: Uint8Array;
}

export interface Progress {
  /** False while a node that has just started may still lack rows that its partners have. */
  readonly isCaughtUp: boolean;
}

/** Hashes the infohashes of a page, in order. */
export function digestOf(compute: Compute, changes: readonly Change[]): Uint8Array {
  return compute.hash('sha256', concatBytes(changes.map(({ infoHash }) => infoHash)));
}

/** Encodes `{t: infohashes or prefixes, joined}`. */
export function encodeHashes(infoHashes: readonly Uint8Array[]): Uint8Array {
  return encodeBencode({ t: concatBytes(infoHashes) });
}

export function decodeHashes(bytes: Uint8Array, maxCount: number, width = HASH_BYTES): Uint8Array[] {
  return records(dictionary(bytes).get('t'), width, maxCount);
}

/** Encodes `{store, last, next, digest, ready, t}`. Each change has `width` bytes of infohash and two of minutes. */
export function encodeChanges(
  { changes, isCaughtUp, ...rest }: ChangePage & Progress,
  width: number,
): Uint8Array {
  const parts = changes.flatMap(({ infoHash, ageMs }) => {
    const minutes = Math.ceil(ageMs / MINUTE_MS);
    return [infoHash.subarray(0, width), Uint8Array.of(minutes >> 8, minutes)];
  });
  return encodeBencode({ ...rest, ready: Number(isCaughtUp), t: concatBytes(parts) });
}

export function decodeChanges(bytes: Uint8Array, width: number): ChangePage & Progress {
  const message = dictionary(bytes);
  const store = textOf(message.get('store'));
  return {
    store: store?.length === UID_BYTES * 2 && /^[0-9a-f]+$/.test(store) ? store : invalid(),
    last: count(message.get('last')),
    digest: bytesOf(message.get('digest')) ?? invalid(),
    next: count(message.get('next')),
    isCaughtUp: message.get('ready') === 1,
    changes: records(message.get('t'), width + 2, MAX_LISTED).map((record) => ({
      infoHash: record.subarray(0, width),
      ageMs: (record[width]! * 256 + record[width + 1]!) * MINUTE_MS,
    })),
  };
}

/** Encodes `{rows: [[infohash, name, length, file count, file names as lines]]}`. */
export function encodeRows(rows: readonly IndexRow[]): Uint8Array {
  return encodeBencode({ rows: rows.map(fieldsOf) });
}

export function decodeRows(bytes: Uint8Array): IndexRow[] {
  return rowsIn(dictionary(bytes), MAX_FETCHED);
}

/** Encodes `{rows, before, ready}`. */
export function encodeResults({ rows, before, isCaughtUp }: SearchPage & Progress): Uint8Array {
  return encodeBencode({ rows: rows.map(fieldsOf), before, ready: Number(isCaughtUp) });
}

export function decodeResults(bytes: Uint8Array): SearchPage & Progress {
  const message = dictionary(bytes);
  return {
    rows: rowsIn(message, ROWS_PER_PAGE),
    before: message.has('before') ? count(message.get('before')) : undefined,
    isCaughtUp: message.get('ready') === 1,
  };
}

function fieldsOf({ infoHash, name, length, fileCount, fileNames }: IndexRow) {
  return [infoHash, name, length, fileCount, fileNames.join('\n')];
}

function rowsIn(message: BencodeDict, maxCount: number): IndexRow[] {
  const rows = listOf(message.get('rows')) ?? invalid();
  if (rows.length > maxCount) invalid();
  return rows.map((row) => {
    const [infoHash, name, length, fileCount, fileNames] = listOf(row) ?? invalid();
    return {
      infoHash: records(infoHash, HASH_BYTES, 1)[0] ?? invalid(),
      name: cleanName(textOf(name) ?? invalid()),
      length: count(length),
      fileCount: count(fileCount),
      fileNames: splitFileNames(textOf(fileNames) ?? invalid()),
    };
  });
}

function dictionary(bytes: Uint8Array): BencodeDict {
  try {
    return dictOf(decodeBencode(bytes, { maxTokens: MAX_FETCHED * 10 }).value) ?? invalid();
  } catch (error) {
    if (error instanceof BencodeError) invalid();
    throw error;
  }
}

function records(value: BencodeValue | undefined, size: number, maxCount: number): Uint8Array[] {
  const bytes = bytesOf(value) ?? invalid();
  const length = bytes.length / size;
  if (!Number.isInteger(length) || length > maxCount) invalid();
  return Array.from({ length }, (_, index) => bytes.subarray(index * size, (index + 1) * size));
}

function count(value: BencodeValue | undefined): number {
  const number = integerOf(value) ?? invalid();
  return number >= 0 ? number : invalid();
}

function invalid(): never {
  throw new IndexError('bad-message', 'The message does not follow the index protocol.');
}
