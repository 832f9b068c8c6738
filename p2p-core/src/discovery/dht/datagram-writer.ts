/**
 * Writes a small bencoded value into a reused buffer. `encodeBencode` allocates a buffer for each part of a value,
 * which is too slow for a simulated DHT with millions of messages.
 */

/** Texts must be ASCII, and numbers must be integers. Undefined dictionary entries are omitted. */
export type Writable = number | string | Uint8Array | Bencoded | readonly Writable[] | Dictionary;
type Dictionary = { readonly [key: string]: Writable | undefined };

/** Bytes that are bencoded already. The writer copies them unchanged, so that their hash stays the same. */
export class Bencoded {
  readonly bytes: Uint8Array;
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

const COLON = 0x3a;
const ZERO = 0x30;

export class DatagramWriter {
  readonly #buffer: Uint8Array;
  /** Keeps counting past the end of the buffer, where a Uint8Array ignores writes. */
  #length = 0;

  constructor(maxBytes: number) {
    this.#buffer = new Uint8Array(maxBytes);
  }

  /** The result is valid only until the next call. Throws RangeError if it exceeds `maxBytes`. */
  write(value: Writable): Uint8Array {
    this.#length = 0;
    this.#value(value);
    if (this.#length <= this.#buffer.length) return this.#buffer.subarray(0, this.#length);
    throw new RangeError(
      `This DHT message has ${this.#length} bytes, but the limit is ${this.#buffer.length}. Send less data.`,
    );
  }

  #value(value: Writable): void {
    if (typeof value === 'string') this.#text(value);
    else if (typeof value === 'number') this.#ascii(`i${value}e`);
    else if (value instanceof Uint8Array) this.#string(value);
    else if (value instanceof Bencoded) this.#bytes(value.bytes);
    else if (Array.isArray(value)) this.#list(value);
    else this.#dictionary(value as Dictionary);
  }

  #list(values: readonly Writable[]): void {
    this.#ascii('l');
    for (const value of values) this.#value(value);
    this.#ascii('e');
  }

  #dictionary(dict: Dictionary): void {
    this.#ascii('d');
    // Most callers list their keys in order, and the check is much faster than sorting.
    if (hasSortedKeys(dict)) for (const key in dict) this.#entry(key, dict[key]);
    else for (const key of Object.keys(dict).sort()) this.#entry(key, dict[key]);
    this.#ascii('e');
  }

  #entry(key: string, value: Writable | undefined): void {
    if (value === undefined) return;
    this.#text(key);
    this.#value(value);
  }

  #text(text: string): void {
    this.#lengthPrefix(text.length);
    this.#ascii(text);
  }

  #string(bytes: Uint8Array): void {
    this.#lengthPrefix(bytes.length);
    this.#bytes(bytes);
  }

  #lengthPrefix(length: number): void {
    this.#digits(length);
    this.#buffer[this.#length++] = COLON;
  }

  #digits(value: number): void {
    if (value >= 10) this.#digits(Math.floor(value / 10));
    this.#buffer[this.#length++] = ZERO + (value % 10);
  }

  #ascii(text: string): void {
    for (let index = 0; index < text.length; index++) this.#buffer[this.#length++] = text.charCodeAt(index);
  }

  #bytes(bytes: Uint8Array): void {
    if (this.#length + bytes.length <= this.#buffer.length) this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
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
