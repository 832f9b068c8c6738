/**
 * Bencode (BEP 3), the encoding of .torrent files, DHT messages, extension messages and tracker responses.
 *
 * The decoder handles untrusted input. It makes one pass without recursion, enforces limits, and throws only
 * BencodeError. By default it rejects ambiguous input: leading zeros, -0, duplicate keys and trailing bytes.
 * Skep reads .torrent files with `tolerant`, because other clients accept such flaws in them.
 *
 * The decoder accepts unsorted keys, which BEP 3 forbids but real torrents contain. This is safe because the
 * infohash is computed from the original bytes (`ranges`).
 *
 * The encoder is npm `bencode`, which never sees untrusted bytes. The tests also use it as a reference.
 */
import bencode from 'bencode';

/** A decoded value. Strings stay bytes, because only the caller knows whether a field is text. */
export type BencodeValue = number | Uint8Array | BencodeValue[] | BencodeDict;

/** A dictionary in input order. Keys are decoded as latin1, one character per byte. */
export type BencodeDict = Map<string, BencodeValue>;

/** Input of `encodeBencode`. Strings are encoded as UTF-8, and undefined dictionary entries are omitted. */
export type EncodableValue =
  | number
  | string
  | Uint8Array
  | readonly EncodableValue[]
  | ReadonlyMap<string, EncodableValue | undefined>
  | { readonly [key: string]: EncodableValue | undefined };

/** The reason of a `BencodeError`. */
export type BencodeErrorCode =
  | 'truncated'
  | 'syntax'
  | 'duplicate-key'
  | 'integer-range'
  | 'trailing-bytes'
  | 'too-deep'
  | 'too-many-tokens'
  | 'too-large'
  | 'not-encodable';

/** The input is invalid or exceeds a limit. `offset` is the byte at which the error was detected. */
export class BencodeError extends Error {
  readonly code: BencodeErrorCode;
  readonly offset: number;
  constructor(code: BencodeErrorCode, what: string, offset: number) {
    super(`${what} (at byte ${offset})`);
    this.name = 'BencodeError';
    this.code = code;
    this.offset = offset;
  }
}

/** Limits that keep a hostile input from using much memory. Decoding throws `BencodeError` above them. */
export interface DecodeLimits {
  /** Max nesting depth of lists and dictionaries. @default 100 */
  readonly maxDepth?: number;
  /** Max total number of keys, strings, integers, lists and dictionaries. @default 3 million */
  readonly maxTokens?: number;
  /** Max input length, checked before decoding. @default 10 MB */
  readonly maxBytes?: number;
  /** Allows bytes after the value, as in a ut_metadata data message (BEP 9). @default false */
  readonly allowTrailing?: boolean;
  /**
   * Accepts the same flaws as other clients. The first duplicate key wins, leading zeros are ignored, and an
   * invalid or huge integer becomes NaN. @default false
   */
  readonly tolerant?: boolean;
}

/** Offsets into the input, from `start` up to but not including `end`. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

/**
 * A decoded value, with its place in the input. An infohash covers the original bytes, so callers need that place.
 */
export interface DecodedBencode {
  readonly value: BencodeValue;
  /** Number of bytes consumed. */
  readonly end: number;
  /** Input range of each value in the top-level dictionary. Empty if the top level is not a dictionary. */
  readonly ranges: ReadonlyMap<string, ByteRange>;
}

type Container = BencodeValue[] | BencodeDict;

const DEFAULT_MAX_DEPTH = 100;
const DEFAULT_MAX_TOKENS = 3_000_000;
const DEFAULT_MAX_BYTES = 10_000_000;
/** Max number of digits in tolerant mode, including leading zeros. */
const MAX_INTEGER_LENGTH = 64;

const COLON = 0x3a;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const DICTIONARY = 0x64;
const END = 0x65;
const INTEGER = 0x69;
const LIST = 0x6c;

/**
 * Decodes one value from the start of `bytes`. Decoded strings are views into `bytes`, so copy them before
 * you reuse the buffer. Throws only BencodeError.
 */
export function decodeBencode(bytes: Uint8Array, options: DecodeLimits = {}): DecodedBencode {
  const maxBytes = options.maxBytes ?? DEFAULT_MAX_BYTES;
  if (bytes.length > maxBytes) {
    throw new BencodeError('too-large', `${bytes.length} bytes exceed the limit of ${maxBytes}`, 0);
  }
  const reader = new BencodeReader(bytes, options);
  const ranges = new Map<string, ByteRange>();
  const value = reader.readValue(ranges);
  if (reader.end < bytes.length && options.allowTrailing !== true) {
    throw new BencodeError('trailing-bytes', 'unexpected bytes after the value', reader.end);
  }
  return { value, end: reader.end, ranges };
}

/**
 * Reads bencode value by value. Prefer `decodeBencode`, unless messages are so frequent that building their
 * dictionaries matters. All methods throw only BencodeError.
 */
export class BencodeReader {
  /** Number of bytes consumed. */
  end = 0;
  readonly #bytes: Uint8Array;
  /** Read once, because these getters of a Uint8Array are slow. */
  readonly #buffer: ArrayBufferLike;
  readonly #byteOffset: number;
  readonly #maxDepth: number;
  readonly #isTolerant: boolean;
  #tokensLeft: number;

  constructor(bytes: Uint8Array, options: DecodeLimits) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#byteOffset = bytes.byteOffset;
    this.#maxDepth = options.maxDepth ?? DEFAULT_MAX_DEPTH;
    this.#isTolerant = options.tolerant ?? false;
    this.#tokensLeft = options.maxTokens ?? DEFAULT_MAX_TOKENS;
  }

  /** Steps into a dictionary. Returns false and reads nothing if the next value has another type. */
  enterDictionary(): boolean {
    if (this.#bytes[this.end] !== DICTIONARY) return false;
    this.end++;
    return true;
  }

  /** Reads the next key of the entered dictionary, or leaves the dictionary and returns undefined at its end. */
  nextKey(): string | undefined {
    if (this.#bytes[this.end] !== END) return this.#readKey();
    this.end++;
    return undefined;
  }

  /** Like `readValue`, but returns a byte string as latin1 text, and undefined for other types. */
  readLatin1(): string | undefined {
    if (this.#isAtString()) return this.#readKey();
    this.readValue();
    return undefined;
  }

  /** Returns the next value without decoding it. */
  readBencoded(): Uint8Array {
    const start = this.end;
    this.readValue();
    return this.#bytes.subarray(start, this.end);
  }

  /** Reads the next value. If it is a dictionary, adds the input range of each of its values to `ranges`. */
  readValue(ranges?: Map<string, ByteRange>): BencodeValue {
    return this.#isAtString() ? this.#readString() : this.#readNested(ranges);
  }

  #isAtString(): boolean {
    return this.#bytes[this.end]! <= NINE;
  }

  #readNested(ranges: Map<string, ByteRange> | undefined): BencodeValue {
    const bytes = this.#bytes;
    /** Where the current value of the outermost dictionary starts. */
    let start = 0;
    // The stack of enclosing containers, with the pending key of each dictionary.
    const parents: (Container | undefined)[] = [];
    const parentKeys: string[] = [];
    let container: Container | undefined;
    let key = '';

    for (;;) {
      let value: BencodeValue;
      if (container !== undefined && bytes[this.end] === END) {
        this.end++;
        value = container;
        container = parents.pop();
        key = parentKeys.pop()!;
      } else {
        if (container instanceof Map) {
          this.#countToken();
          key = this.#readKey();
        }
        if (parents.length === 1) start = this.end;
        this.#countToken();
        const byte = bytes[this.end];
        if (byte === DICTIONARY || byte === LIST) {
          parents.push(container);
          parentKeys.push(key);
          container = this.#openContainer(parents.length);
          continue;
        }
        value = byte === INTEGER ? this.#readInteger() : this.#readString();
      }

      if (container === undefined) return value;
      if (Array.isArray(container)) container.push(value);
      else if (!container.has(key)) {
        container.set(key, value);
        if (parents.length === 1) ranges?.set(key, { start, end: this.end });
      } else if (!this.#isTolerant)
        throw new BencodeError('duplicate-key', 'a dictionary has the same key twice', this.end);
    }
  }

  #countToken(): void {
    if (--this.#tokensLeft < 0) throw new BencodeError('too-many-tokens', 'too many values', this.end);
  }

  #openContainer(depth: number): Container {
    if (depth > this.#maxDepth)
      throw new BencodeError('too-deep', 'lists and dictionaries are nested too deeply', this.end);
    return this.#bytes[this.end++] === LIST ? [] : new Map();
  }

  #readKey(): string {
    const length = this.#readLength();
    const start = this.end;
    this.end += length;
    return latin1Text(this.#bytes, start, this.end);
  }

  #readString(): Uint8Array {
    const length = this.#readLength();
    const start = this.end;
    this.end += length;
    // Avoid `subarray`. For a Buffer it returns another Buffer, whose `slice` would not give callers a copy.
    return new Uint8Array(this.#buffer, this.#byteOffset + start, length);
  }

  /** Reads `<digits>:` and checks that the input has that many bytes left. */
  #readLength(): number {
    const bytes = this.#bytes;
    const start = this.end;
    const limit = bytes.length;
    let position = start;
    let length = 0;
    for (; position < limit; position++) {
      const byte = bytes[position]!;
      if (byte < ZERO || byte > NINE) break;
      length = length * 10 + (byte - ZERO);
      // Stop early, before the number grows large enough to lose precision.
      if (length > limit) throw new BencodeError('truncated', 'a string is longer than the input', start);
    }
    if (position === limit) throw new BencodeError('truncated', 'the input ends too early', limit);
    if (position === start) throw new BencodeError('syntax', 'no value can begin with this byte', start);
    if (bytes[position] !== COLON) throw new BencodeError('syntax', "':' expected after a length", position);
    if (bytes[start] === ZERO && position > start + 1 && !this.#isTolerant) {
      throw new BencodeError('syntax', 'a length has leading zeros', start);
    }
    position++;
    if (length > limit - position) {
      throw new BencodeError('truncated', 'a string is longer than the input', start);
    }
    this.end = position;
    return length;
  }

  #readInteger(): number {
    return this.#isTolerant ? this.#readAnyInteger() : this.#readStrictInteger();
  }

  /** Reads `i<anything>e`. */
  #readAnyInteger(): number {
    const start = this.end + 1;
    const end = this.#bytes.indexOf(END, start);
    if (end < 0) throw new BencodeError('truncated', 'the input ends too early', this.#bytes.length);
    this.end = end + 1;
    const text = end - start <= MAX_INTEGER_LENGTH ? latin1Text(this.#bytes, start, end) : '';
    const value = /^\s*[-+]?\d+$/.test(text) ? Number(text) : Number.NaN;
    // Adding 0 turns -0 into 0.
    return Number.isSafeInteger(value) ? value + 0 : Number.NaN;
  }

  /** Reads `i<digits>e`. */
  #readStrictInteger(): number {
    const bytes = this.#bytes;
    const limit = bytes.length;
    const start = this.end;
    const negative = bytes[start + 1] === MINUS;
    const firstDigit = start + (negative ? 2 : 1);
    let position = firstDigit;
    let value = 0;
    for (; position < limit; position++) {
      const byte = bytes[position]!;
      if (byte < ZERO || byte > NINE) break;
      value = value * 10 + (byte - ZERO);
      if (value > Number.MAX_SAFE_INTEGER) {
        throw new BencodeError('integer-range', 'an integer exceeds 2^53 - 1', start);
      }
    }
    if (position >= limit) throw new BencodeError('truncated', 'the input ends too early', limit);
    if (position === firstDigit || bytes[position] !== END) {
      throw new BencodeError('syntax', 'an integer is empty or contains a non-digit', position);
    }
    if (bytes[firstDigit] === ZERO && (negative || position > firstDigit + 1)) {
      throw new BencodeError('syntax', 'an integer has leading zeros or is -0', start);
    }
    this.end = position + 1;
    return negative ? -value : value;
  }
}

const characterOfByte: readonly string[] = Array.from({ length: 256 }, (_, byte) =>
  String.fromCharCode(byte),
);

/** Short strings such as keys and method names repeat often. A direct-mapped cache avoids rebuilding them. */
const CACHED_TEXT_MAX_LENGTH = 16;
const TEXT_CACHE_SIZE = 256;
const textCache: string[] = new Array<string>(TEXT_CACHE_SIZE).fill('');

function latin1Text(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start;
  if (length === 1) return characterOfByte[bytes[start]!]!;
  if (length === 0) return '';
  if (length > CACHED_TEXT_MAX_LENGTH) return latin1TextUncached(bytes, start, end);
  let hash = length;
  for (let index = start; index < end; index++) hash = (Math.imul(hash, 31) + bytes[index]!) | 0;
  const slot = (hash ^ (hash >>> 8)) & (TEXT_CACHE_SIZE - 1);
  const cached = textCache[slot]!;
  if (cached.length === length) {
    let index = 0;
    while (index < length && cached.charCodeAt(index) === bytes[start + index]) index++;
    if (index === length) return cached;
  }
  const text = latin1TextUncached(bytes, start, end);
  textCache[slot] = text;
  return text;
}

const CHUNK_BYTES = 4096;

function latin1TextUncached(bytes: Uint8Array, start: number, end: number): string {
  let text = '';
  for (let chunk = start; chunk < end; chunk += CHUNK_BYTES) {
    text += String.fromCharCode(...bytes.subarray(chunk, Math.min(chunk + CHUNK_BYTES, end)));
  }
  return text;
}

// ---------------------------------------------------------------- encoding

/**
 * Encodes a value, with keys sorted by their bytes as BEP 3 requires. Keys are latin1, as in the decoder, so
 * decoded values round-trip. Throws BencodeError `not-encodable` for numbers that are not safe integers, keys
 * that are not latin1, and unsupported types.
 */
export function encodeBencode(value: EncodableValue): Uint8Array {
  return bencode.encode(forEncoder(value));
}

/** Rejects values that npm `bencode` would silently accept or change, and converts keys for it. */
function forEncoder(value: EncodableValue | undefined): unknown {
  if (typeof value === 'string' || value instanceof Uint8Array) return value;
  if (typeof value === 'number') {
    if (Number.isSafeInteger(value)) return value;
    throw new BencodeError('not-encodable', `${value} is not an integer that bencode can hold`, 0);
  }
  if (Array.isArray(value)) return value.map(forEncoder);
  if (typeof value !== 'object' || value === null) {
    throw new BencodeError('not-encodable', `a value of type ${typeof value} has no encoding`, 0);
  }
  const entries = value instanceof Map ? value.entries() : Object.entries(value);
  const dict = new Map<unknown, unknown>();
  for (const [key, entry] of entries) {
    if (entry !== undefined) dict.set(keyForEncoder(key), forEncoder(entry));
  }
  return dict;
}

function keyForEncoder(key: string): string | Uint8Array {
  let ascii = true;
  for (let index = 0; index < key.length; index++) {
    const code = key.charCodeAt(index);
    if (code > 0xff)
      throw new BencodeError('not-encodable', `the key ${JSON.stringify(key)} is not latin1`, 0);
    if (code > 0x7f) ascii = false;
  }
  if (ascii) return key;
  // Pass the key as bytes, because npm `bencode` would write a string as UTF-8. Override `toString`, which it
  // uses to sort keys.
  const bytes = Uint8Array.from(key, (character) => character.charCodeAt(0));
  return Object.assign(bytes, { toString: () => key });
}

// Typed readers. Each returns undefined if the value has a different type.

/** Returns the value if it is a dictionary, and otherwise undefined. */
export function dictOf(value: BencodeValue | undefined): BencodeDict | undefined {
  return value instanceof Map ? value : undefined;
}

/** Returns the value if it is a list, and otherwise undefined. */
export function listOf(value: BencodeValue | undefined): BencodeValue[] | undefined {
  return Array.isArray(value) ? value : undefined;
}

/** Returns the value if it is a byte string, and otherwise undefined. */
export function bytesOf(value: BencodeValue | undefined): Uint8Array | undefined {
  return value instanceof Uint8Array ? value : undefined;
}

/** Returns the value if it is an integer that a `number` holds exactly, and otherwise undefined. */
export function integerOf(value: BencodeValue | undefined): number | undefined {
  return Number.isSafeInteger(value) ? (value as number) : undefined;
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Also returns undefined if the bytes are not valid UTF-8. */
export function textOf(value: BencodeValue | undefined): string | undefined {
  if (!(value instanceof Uint8Array)) return undefined;
  if (value.length <= CACHED_TEXT_MAX_LENGTH && isAscii(value)) return latin1Text(value, 0, value.length);
  try {
    return strictUtf8.decode(value);
  } catch {
    return undefined;
  }
}

function isAscii(bytes: Uint8Array): boolean {
  for (let index = 0; index < bytes.length; index++) {
    if (bytes[index]! > 0x7f) return false;
  }
  return true;
}
