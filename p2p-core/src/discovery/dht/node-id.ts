/**
 * Kademlia node ids: 160-bit points under the XOR metric (BEP 5, "Overview"; Maymounkov and Mazières 2002).
 * Hot paths pack ids into arrays of 32-bit words and compare them in place.
 */
import type { Random } from '../../host/host.ts';

export const ID_LENGTH = 20;
export const ID_BITS = ID_LENGTH * 8;
/** Length of an id in 32-bit words. The most significant word comes first. */
export const ID_WORDS = ID_LENGTH / 4;

export function randomNodeId(random: Random): Uint8Array {
  return random.bytes(ID_LENGTH);
}

/** Copies the 20-byte id at offset `at` to the start of `words`. */
export function readIdWords(bytes: Uint8Array, at: number, words: Int32Array): void {
  for (let word = 0; word < ID_WORDS; word++) words[word] = readWord(bytes, at + word * 4);
}

/** Reads a signed 32-bit big-endian word. */
export function readWord(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

/** Writes a 32-bit big-endian word. */
export function writeWord(word: number, bytes: Uint8Array, at: number): void {
  bytes[at] = word >>> 24;
  bytes[at + 1] = word >>> 16;
  bytes[at + 2] = word >>> 8;
  bytes[at + 3] = word;
}

/** The distance between two ids, as a share of the id space. It uses only their first 32 bits. */
export function distanceOf(left: Uint8Array, right: Uint8Array): number {
  return ((readWord(left, 0) ^ readWord(right, 0)) >>> 0) / 2 ** 32;
}

/** Counts the common leading bits (0 to 160) of the ids at `left[0]` and `right[rightAt]`. */
export function sharedPrefixBits(left: Int32Array, right: Int32Array, rightAt: number): number {
  for (let word = 0; word < ID_WORDS; word++) {
    const difference = left[word]! ^ right[rightAt + word]!;
    if (difference !== 0) return word * 32 + Math.clz32(difference);
  }
  return ID_BITS;
}

/**
 * A random id that shares exactly `prefixBits` leading bits with `ownId` (0 to 159): a target for refreshing
 * the bucket at that depth.
 */
export function randomIdSharingPrefix(random: Random, ownId: Uint8Array, prefixBits: number): Uint8Array {
  const id = randomNodeId(random);
  const wholeBytes = prefixBits >> 3;
  id.set(ownId.subarray(0, wholeBytes));
  const bit = 0x80 >> (prefixBits & 7);
  const keep = 0xff & ~(bit * 2 - 1);
  const own = ownId[wholeBytes]!;
  id[wholeBytes] = (own & keep) | (~own & bit) | (id[wholeBytes]! & (bit - 1));
  return id;
}
