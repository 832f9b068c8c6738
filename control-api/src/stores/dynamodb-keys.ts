/**
 * The key layout of the table. Rows that are listed together share a partition key (`pk`), so that listing
 * them takes one Query. A row's sort key (`sk`) is its full key.
 *
 * | item                              | pk               | sk                                     |
 * | --------------------------------- | ---------------- | -------------------------------------- |
 * | row `cluster/<uid>/<table>/<id>`  | `cluster/<uid>/` | the key                                |
 * | row `<kind>/<rest>`               | `<kind>/`        | the key                                |
 * | row with no slash in its key      | `/`              | the key                                |
 * | events of a cluster               | `events/<uid>`   | sequence of the last one in the item   |
 * | head of a cluster's journal       | `events/<uid>`   | `head`                                 |
 */

const sequenceDigits = String(Number.MAX_SAFE_INTEGER).length;

/** Sorts after the keys of all events. */
export const HEAD_KEY = 'head';

export function partitionOf(key: string): string {
  const [kind, uid, ...rest] = key.split('/');
  if (uid === undefined) return '/';
  return kind === 'cluster' && rest.length > 0 ? `cluster/${uid}/` : `${kind}/`;
}

/** Returns the partition that holds all keys with this prefix, or undefined if they can span several. */
export function partitionOfAll(prefix: string): string | undefined {
  const [kind, ...rest] = prefix.split('/');
  if (kind === 'cluster') return rest.length > 1 ? partitionOf(prefix) : undefined;
  return rest.length > 0 ? `${kind}/` : undefined;
}

export function journalPartition(clusterUid: string): string {
  return `events/${clusterUid}`;
}

/** Pads the number, so that string order matches numeric order. */
export function sequenceKey(sequence: number): string {
  return String(sequence).padStart(sequenceDigits, '0');
}
