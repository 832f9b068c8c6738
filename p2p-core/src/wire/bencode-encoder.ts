/** Encodes bencode (BEP 3). Import it through bencode.ts. */
import { BencodeError, COLON, DICTIONARY, END, LIST, ZERO } from './bencode-syntax.ts';

/** Input of `encodeBencode`. Strings are encoded as UTF-8, and undefined dictionary entries are omitted. */
export type EncodableValue =
  | number
  | string
  | Uint8Array
  | Bencoded
  | readonly EncodableValue[]
  | ReadonlyMap<string, EncodableValue | undefined>
  | { readonly [key: string]: EncodableValue | undefined };

/** Bytes that are bencoded already. The encoder copies them unchanged, so that their hash stays the same. */
export class Bencoded {
  readonly bytes: Uint8Array;
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/**
 * Encodes a value, with keys sorted by their bytes as BEP 3 requires. Keys are latin1, as in the decoder, so
 * decoded values round-trip. Throws BencodeError `not-encodable` for numbers that are not safe integers, keys
 * that are not latin1, and unsupported types.
 */
export function encodeBencode(value: EncodableValue): Uint8Array {
  return new BencodeEncoder().encode(value).slice();
}

const utf8 = new TextEncoder();

/** Encodes many values without allocating a buffer for each. */
export class BencodeEncoder {
  #buffer = new Uint8Array(64);
  #length = 0;

  /** Like `encodeBencode`, but the result is valid only until the next call. */
  encode(value: EncodableValue): Uint8Array {
    this.#length = 0;
    this.#value(value);
    return this.#buffer.subarray(0, this.#length);
  }

  #value(value: EncodableValue): void {
    if (typeof value === 'string') this.#text(value);
    else if (typeof value === 'number') this.#integer(value);
    else if (value instanceof Uint8Array) this.#string(value);
    else if (value instanceof Bencoded) this.#bytes(value.bytes);
    else if (Array.isArray(value)) this.#list(value);
    else if (value instanceof Map) this.#dictionary(Object.fromEntries(value));
    else if (typeof value === 'object' && value !== null)
      this.#dictionary(value as Record<string, EncodableValue>);
    else throw new BencodeError('not-encodable', `a value of type ${typeof value} has no encoding`, 0);
  }

  #integer(value: number): void {
    if (!Number.isSafeInteger(value))
      throw new BencodeError('not-encodable', `${value} is not an integer that bencode can hold`, 0);
    this.#latin1(`i${value}e`);
  }

  #list(values: readonly EncodableValue[]): void {
    this.#byte(LIST);
    for (const value of values) this.#value(value);
    this.#byte(END);
  }

  #dictionary(dict: Readonly<Record<string, EncodableValue | undefined>>): void {
    this.#byte(DICTIONARY);
    // Most callers list their keys in order, and the check is much faster than sorting.
    if (hasSortedKeys(dict)) for (const key in dict) this.#entry(key, dict[key]);
    else for (const key of Object.keys(dict).sort()) this.#entry(key, dict[key]);
    this.#byte(END);
  }

  #entry(key: string, value: EncodableValue | undefined): void {
    if (value === undefined) return;
    this.#lengthPrefix(key.length);
    this.#latin1(key);
    this.#value(value);
  }

  #text(text: string): void {
    // TextEncoder is slow for short texts, and most of them are ASCII.
    if (isAsciiText(text)) {
      this.#lengthPrefix(text.length);
      this.#latin1(text);
    } else this.#string(utf8.encode(text));
  }

  #string(bytes: Uint8Array): void {
    this.#lengthPrefix(bytes.length);
    this.#bytes(bytes);
  }

  #lengthPrefix(length: number): void {
    this.#digits(length);
    this.#byte(COLON);
  }

  #digits(value: number): void {
    if (value >= 10) this.#digits(Math.floor(value / 10));
    this.#byte(ZERO + (value % 10));
  }

  #latin1(text: string): void {
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index);
      if (code > 0xff)
        throw new BencodeError('not-encodable', `the key ${JSON.stringify(text)} is not latin1`, 0);
      this.#byte(code);
    }
  }

  #byte(byte: number): void {
    if (this.#length === this.#buffer.length) this.#grow(1);
    this.#buffer[this.#length++] = byte;
  }

  #bytes(bytes: Uint8Array): void {
    if (this.#length + bytes.length > this.#buffer.length) this.#grow(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  #grow(extraBytes: number): void {
    const larger = new Uint8Array(2 * (this.#length + extraBytes));
    larger.set(this.#buffer);
    this.#buffer = larger;
  }
}

function hasSortedKeys(dict: object): boolean {
  let previous = '';
  for (const key in dict) {
    if (key < previous) return false;
    previous = key;
  }
  return true;
}

function isAsciiText(text: string): boolean {
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) return false;
  return true;
}
