/** Finds the entries of a routing table that are nearest to a target. See table-layout.ts for the offsets. */
import { ID_WORDS, readIdWords, sharedPrefixBits } from './node-id.ts';
import { bucketAt, ENTRIES, ENTRY_WORDS, IN_USE, PORT_AND_FAILURES, startOf } from './table-layout.ts';

/** The entries that the last `findNearest` found, nearest first. Searches are synchronous, so tables share it. */
export const nearest = new Int32Array(ENTRIES);
/** The first word of each distance in `nearest`. */
const distances = new Uint32Array(ENTRIES);
const id = new Int32Array(ID_WORDS);

/**
 * Fills `nearest` with up to `count` entries, and returns their number. If the target belongs in bucket p, then
 * bucket p is nearest, followed by all deeper buckets as one group, then p-1, p-2 and so on.
 */
export function findNearest(
  words: Int32Array,
  buckets: number,
  target: Uint8Array,
  count: number,
  maxFailures: number,
): number {
  readIdWords(target, 0, id);
  const home = Math.min(sharedPrefixBits(words, id, 0), buckets - 1);
  let found = collect(words, count, home, home + 1, 0, maxFailures);
  if (found < count) found = collect(words, count, home + 1, buckets, found, maxFailures);
  for (let depth = home - 1; depth >= 0 && found < count; depth--)
    found = collect(words, count, depth, depth + 1, found, maxFailures);
  return found;
}

/** Insertion-sorts the nodes of buckets [from, to) after the first `found` results, which are all nearer. */
function collect(
  words: Int32Array,
  count: number,
  from: number,
  to: number,
  found: number,
  maxFailures: number,
): number {
  let end = found;
  for (let depth = from; depth < to; depth++) {
    const start = startOf(depth, IN_USE);
    const stop = start + words[bucketAt(depth) + IN_USE]! * ENTRY_WORDS;
    for (let entry = start; entry < stop; entry += ENTRY_WORDS) {
      if (words[entry + PORT_AND_FAILURES]! >>> 16 >= maxFailures) continue;
      const distance = (words[entry]! ^ id[0]!) >>> 0;
      let index = end;
      while (index > found && isNearer(words, entry, distance, index - 1)) index--;
      if (index >= count) continue;
      end = Math.min(end + 1, count);
      for (let moved = end - 1; moved > index; moved--) {
        nearest[moved] = nearest[moved - 1]!;
        distances[moved] = distances[moved - 1]!;
      }
      nearest[index] = entry;
      distances[index] = distance;
    }
  }
  return end;
}

/** Whether an entry is nearer to the target than result `index`. `distance` is only the first word. */
function isNearer(words: Int32Array, entry: number, distance: number, index: number): boolean {
  const other = distances[index]!;
  if (distance !== other) return distance < other;
  for (let word = 1; word < ID_WORDS; word++) {
    const mine = (words[entry + word]! ^ id[word]!) >>> 0;
    const others = (words[nearest[index]! + word]! ^ id[word]!) >>> 0;
    if (mine !== others) return mine < others;
  }
  return false;
}
