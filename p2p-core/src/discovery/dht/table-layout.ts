/** Offsets of the buckets and entries in the routing table's Int32Array. */
import { ID_WORDS } from './node-id.ts';

/** Nodes per bucket and per response (Kademlia's k). */
export const BUCKET_SIZE = 8;

export const ENTRIES = 2 * BUCKET_SIZE;

// Entry layout: id (5 words), host key, port with the failure count in the high bits, last-seen time.
export const ENTRY_WORDS = 8;
export const IP = ID_WORDS;
export const PORT_AND_FAILURES = IP + 1;
export const LAST_SEEN = IP + 2;
export const MAX_FAILURES = 0xff;

// Bucket layout: a header, 8 entries in use, then 8 replacements. The header holds the count of each half and
// the time of the last change. It is padded to the size of an entry, for cache alignment.
export const IN_USE = 0;
export const REPLACEMENTS = 1;
export const CHANGED_AT = 2;
export const FIRST_ENTRY = ENTRY_WORDS;
export const FIRST_REPLACEMENT = FIRST_ENTRY + BUCKET_SIZE * ENTRY_WORDS;
const BUCKET_WORDS = FIRST_ENTRY + ENTRIES * ENTRY_WORDS;

// The array starts with our own id, followed by the buckets.
export const OWN_ID = 0;
const FIRST_BUCKET = ENTRY_WORDS;

export function bucketAt(depth: number): number {
  return FIRST_BUCKET + depth * BUCKET_WORDS;
}

/** Offset of the first entry in one half of a bucket. */
export function startOf(depth: number, half: number): number {
  return bucketAt(depth) + FIRST_ENTRY + half * BUCKET_SIZE * ENTRY_WORDS;
}

/** Offset of the bucket that contains an entry. */
export function bucketHolding(entry: number): number {
  return bucketAt(((entry - FIRST_BUCKET) / BUCKET_WORDS) | 0);
}
