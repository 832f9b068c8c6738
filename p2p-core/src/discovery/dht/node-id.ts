/**
 * Kademlia node ids: 160-bit points under the XOR metric (BEP 5, "Overview"; Maymounkov and Mazières 2002).
 */
import type { Random } from '../../host/host.ts';

export const ID_LENGTH = 20;
export const ID_BITS = ID_LENGTH * 8;

/**
 * An id as five signed 32-bit words, the most significant first. Tables and lookups hold many ids, and this form
 * needs less than half the memory of a Uint8Array.
 */
export type NodeId = readonly number[];

export function randomNodeId(random: Random): Uint8Array {
  return random.bytes(ID_LENGTH);
}

/** Reads the 20 bytes at offset `at`. */
export function readId(bytes: Uint8Array, at = 0): NodeId {
  return [
    readWord(bytes, at),
    readWord(bytes, at + 4),
    readWord(bytes, at + 8),
    readWord(bytes, at + 12),
    readWord(bytes, at + 16),
  ];
}

/** Writes 20 bytes at offset `at`, and returns `bytes`. */
export function writeId(id: NodeId, bytes: Uint8Array = new Uint8Array(ID_LENGTH), at = 0): Uint8Array {
  for (let index = 0; index < id.length; index++) writeWord(id[index]!, bytes, at + 4 * index);
  return bytes;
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
export function distanceOf(left: NodeId, right: NodeId): number {
  return ((left[0]! ^ right[0]!) >>> 0) / 2 ** 32;
}

/** Negative if `left` is nearer to the target than `right`, and 0 if they are the same id. */
export function compareDistance(target: NodeId, left: NodeId, right: NodeId): number {
  for (let index = 0; index < target.length; index++) {
    if (left[index] === right[index]) continue;
    return (left[index]! ^ target[index]!) >>> 0 < (right[index]! ^ target[index]!) >>> 0 ? -1 : 1;
  }
  return 0;
}

/** Counts the common leading bits, 0 to 160. */
export function sharedPrefixBits(left: NodeId, right: NodeId): number {
  for (let index = 0; index < left.length; index++)
    if (left[index] !== right[index]) return index * 32 + Math.clz32(left[index]! ^ right[index]!);
  return ID_BITS;
}

export const isSameId = (left: NodeId, right: NodeId): boolean => sharedPrefixBits(left, right) === ID_BITS;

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
