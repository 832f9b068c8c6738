/** Byte array helpers: hex, base64, comparison, concatenation and file names. They need no Node APIs. */

const hexOfByte: readonly string[] = Array.from({ length: 256 }, (_, byte) =>
  byte.toString(16).padStart(2, '0'),
);

/** Encodes bytes as lower-case hex. */
export function toHex(bytes: Uint8Array): string {
  let text = '';
  for (let index = 0; index < bytes.length; index++) text += hexOfByte[bytes[index]!];
  return text;
}

/** Decodes upper- or lower-case hex. Returns undefined unless the text is an even number of hex digits. */
export function fromHex(text: string): Uint8Array | undefined {
  if (text.length % 2 !== 0) return undefined;
  const bytes = new Uint8Array(text.length / 2);
  for (let index = 0; index < bytes.length; index++) {
    const high = hexDigit(text.charCodeAt(index * 2));
    const low = hexDigit(text.charCodeAt(index * 2 + 1));
    if (high < 0 || low < 0) return undefined;
    bytes[index] = high * 16 + low;
  }
  return bytes;
}

function hexDigit(charCode: number): number {
  if (charCode >= 0x30 && charCode <= 0x39) return charCode - 0x30;
  const lowered = charCode | 0x20;
  return lowered >= 0x61 && lowered <= 0x66 ? lowered - 0x61 + 10 : -1;
}

/** Does not run in constant time, so do not use it to compare secrets. */
export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  for (let index = 0; index < left.length; index++) {
    if (left[index] !== right[index]) return false;
  }
  return true;
}

/** Compares lexicographically; a prefix sorts first. Returns a negative number, zero or a positive number. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shorter = Math.min(left.length, right.length);
  for (let index = 0; index < shorter; index++) {
    const difference = left[index]! - right[index]!;
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/** Copies all `parts` into a new array. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/**
 * Reads a whole stream, such as an HTTP body. If it has more than `maxBytes`, cancels it and returns undefined.
 * `onChunk` receives the length of each chunk, and may throw to stop the reading.
 */
export async function readAtMost(
  stream: ReadableStream<Uint8Array> | null,
  maxBytes: number,
  onChunk?: (bytes: number) => void,
): Promise<Uint8Array | undefined> {
  // A list of chunks would be simpler, but tiny chunks would take a hundred times more memory than their bytes.
  let buffer = new Uint8Array(0);
  let length = 0;
  const reader = stream?.getReader();
  try {
    for (let part = await reader?.read(); part?.value !== undefined; part = await reader?.read()) {
      const end = length + part.value.length;
      onChunk?.(part.value.length);
      if (end > maxBytes) return undefined;
      if (end > buffer.length) {
        const larger = new Uint8Array(Math.min(maxBytes, Math.max(end, 2 * length)));
        larger.set(buffer);
        buffer = larger;
      }
      buffer.set(part.value, length);
      length = end;
    }
    return buffer.subarray(0, length);
  } finally {
    reader?.cancel().catch(() => {});
  }
}

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder('utf-8', { ignoreBOM: true });
/** An invalid UTF-8 byte is decoded as the lone surrogate `ESCAPE + byte`. */
const ESCAPE = 0xdc00;
const escapedBytes = /([\udc80-\udcff]+)/u;

/**
 * Decodes a file name, which on Linux need not be UTF-8. Invalid bytes become lone surrogates (PEP 383), so
 * that `encodeFileName` can restore them.
 */
export function decodeFileName(bytes: Uint8Array): string {
  let text = '';
  let start = 0;
  for (let at = 0; at < bytes.length; ) {
    const length = utf8LengthAt(bytes, at);
    if (length > 0) {
      at += length;
    } else {
      text += utf8Decoder.decode(bytes.subarray(start, at)) + String.fromCharCode(ESCAPE + bytes[at]!);
      start = ++at;
    }
  }
  return text + utf8Decoder.decode(bytes.subarray(start));
}

/** The inverse of `decodeFileName`. Ordinary text is encoded as UTF-8. */
export function encodeFileName(name: string): Uint8Array {
  if (name.isWellFormed()) return utf8Encoder.encode(name);
  const parts = name.split(escapedBytes);
  return concatBytes(
    parts.map((part, index) =>
      index % 2 === 0
        ? utf8Encoder.encode(part)
        : Uint8Array.from(part, (character) => character.charCodeAt(0) - ESCAPE),
    ),
  );
}

/** Length of the character at `at`, or 0 if the bytes there are not UTF-8 (RFC 3629, section 4). */
function utf8LengthAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  for (let index = at + 1; index < at + length; index++) if ((bytes[index] ?? 0) >> 6 !== 2) return 0;
  const second = bytes[at + 1]!;
  const isOverlong = (first === 0xe0 && second < 0xa0) || (first === 0xf0 && second < 0x90);
  const isSurrogateOrTooHigh = (first === 0xed && second > 0x9f) || (first === 0xf4 && second > 0x8f);
  return isOverlong || isSurrogateOrTooHigh ? 0 : length;
}

/** Decodes base64. Throws DOMException if the text is invalid. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const characters = atob(text);
  // Copy with a plain loop, because `Uint8Array.from` takes a hundred times as long.
  const bytes = new Uint8Array(characters.length);
  for (let index = 0; index < bytes.length; index++) bytes[index] = characters.charCodeAt(index);
  return bytes;
}

const BASE64_STRIDE = 0x6000;

/** Encodes bytes as base64, with padding. */
export function toBase64(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += BASE64_STRIDE) {
    text += btoa(String.fromCharCode(...bytes.subarray(at, at + BASE64_STRIDE)));
  }
  return text;
}
