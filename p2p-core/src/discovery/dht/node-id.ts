/**
 * Kademlia node ids: 160-bit points under the XOR metric (BEP 5, "Overview"; Maymounkov and Mazières 2002).
 */
import type { Random } from '@skep/host';

export const ID_LENGTH = 20;
export const ID_BITS = ID_LENGTH * 8;

/**
 * An id as five signed 32-bit words, the most significant first. Tables and lookups hold many ids, and this form
 * is one small object, whereas a Uint8Array is three.
 */
export interface NodeId {
  readonly w0: number;
  readonly w1: number;
  readonly w2: number;
  readonly w3: number;
  readonly w4: number;
}

const wordsOf = ({ w0, w1, w2, w3, w4 }: NodeId): number[] => [w0, w1, w2, w3, w4];

export function randomNodeId(random: Random): Uint8Array {
  return random.bytes(ID_LENGTH);
}

/** Reads the 20 bytes at offset `at`. */
export function readId(bytes: Uint8Array, at = 0): NodeId {
  return {
    w0: readWord(bytes, at),
    w1: readWord(bytes, at + 4),
    w2: readWord(bytes, at + 8),
    w3: readWord(bytes, at + 12),
    w4: readWord(bytes, at + 16),
  };
}

/** Writes 20 bytes at offset `at`, and returns `bytes`. */
export function writeId(id: NodeId, bytes: Uint8Array = new Uint8Array(ID_LENGTH), at = 0): Uint8Array {
  writeWord(id.w0, bytes, at);
  writeWord(id.w1, bytes, at + 4);
  writeWord(id.w2, bytes, at + 8);
  writeWord(id.w3, bytes, at + 12);
  writeWord(id.w4, bytes, at + 16);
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
  return ((left.w0 ^ right.w0) >>> 0) / 2 ** 32;
}

/** Negative if `left` is nearer to the target than `right`, and 0 if they are the same id. */
export function compareDistance(target: NodeId, left: NodeId, right: NodeId): number {
  return (
    compareWords(target.w0, left.w0, right.w0) ||
    compareWords(target.w1, left.w1, right.w1) ||
    compareWords(target.w2, left.w2, right.w2) ||
    compareWords(target.w3, left.w3, right.w3) ||
    compareWords(target.w4, left.w4, right.w4)
  );
}

function compareWords(target: number, left: number, right: number): number {
  if (left === right) return 0;
  return (left ^ target) >>> 0 < (right ^ target) >>> 0 ? -1 : 1;
}

/** Counts the common leading bits, 0 to 160. */
export function sharedPrefixBits(left: NodeId, right: NodeId): number {
  if (left.w0 !== right.w0) return Math.clz32(left.w0 ^ right.w0);
  const [ours, theirs] = [wordsOf(left), wordsOf(right)];
  const index = ours.findIndex((word, at) => word !== theirs[at]);
  return index < 0 ? ID_BITS : index * 32 + Math.clz32(ours[index]! ^ theirs[index]!);
}

export const isSameId = (left: NodeId, right: NodeId): boolean => compareDistance(left, left, right) === 0;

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
