/** The bencoded messages of index nodes. Every decoder checks all fields and throws IndexError `bad-message`. */
import { concatBytes } from '../bytes.ts';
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

const HASH_BYTES = 20;
/** An infohash, and its age in minutes as two bytes. */
const CHANGE_BYTES = HASH_BYTES + 2;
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
}

export interface Progress {
  /** False while a node that has just started may still lack rows that its partners have. */
  readonly isCaughtUp: boolean;
}

/** Encodes `{t: 20 bytes per infohash}`. */
export function encodeHashes(infoHashes: readonly Uint8Array[]): Uint8Array {
  return encodeBencode({ t: concatBytes(infoHashes) });
}

export function decodeHashes(bytes: Uint8Array, maxCount: number): Uint8Array[] {
  return records(dictionary(bytes).get('t'), HASH_BYTES, maxCount);
}

/** Encodes `{store, last, next, ready, t: 22 bytes per change}`. */
export function encodeChanges({ store, last, next, changes, isCaughtUp }: ChangePage & Progress): Uint8Array {
  const parts = changes.flatMap(({ infoHash, ageMs }) => {
    const minutes = Math.min(Math.ceil(ageMs / MINUTE_MS), 0xffff);
    return [infoHash, Uint8Array.of(minutes >> 8, minutes)];
  });
  return encodeBencode({ store, last, next, ready: Number(isCaughtUp), t: concatBytes(parts) });
}

export function decodeChanges(bytes: Uint8Array): ChangePage & Progress {
  const message = dictionary(bytes);
  const store = textOf(message.get('store'));
  return {
    store: store?.length === UID_BYTES * 2 && /^[0-9a-f]+$/.test(store) ? store : invalid(),
    last: count(message.get('last')),
    next: count(message.get('next')),
    isCaughtUp: message.get('ready') === 1,
    changes: records(message.get('t'), CHANGE_BYTES, MAX_LISTED).map((record) => ({
      infoHash: record.subarray(0, HASH_BYTES),
      ageMs: (record[HASH_BYTES]! * 256 + record[HASH_BYTES + 1]!) * MINUTE_MS,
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
