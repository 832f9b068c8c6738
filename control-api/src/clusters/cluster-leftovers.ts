/**
 * Removes the rows of deleted and partly created clusters.
 *
 * A large cluster does not fit in one commit. It exists only while its `about` row and its name row exist, so
 * creation writes these two last and deletion removes them first. A marker row, `gone/<uid>`, tracks the
 * other rows during both operations. After a crash, the sweep finds them through that marker.
 */

import type { Journal } from '../ports/journal.ts';
import { commitLimits, type Row, type Store, type Write } from '../ports/store.ts';
import { ClusterRecord } from './cluster-record.ts';

/** The marker row. `makingSinceMs` is set while the cluster is being created. */
interface Leftovers {
  readonly name: string;
  readonly makingSinceMs?: number;
}

/** If creation takes longer than this, the creating process is assumed to have died. */
const CREATION_TIMEOUT_MS = 600_000;

function leftoversKey(uid: string): string {
  return `gone/${uid}`;
}

/** Writes the marker before the first rows of a new cluster. */
export function markCreating(uid: string, name: string, now: number): Write {
  return { key: leftoversKey(uid), expectedVersion: 0, put: { name, makingSinceMs: now } };
}

/** Removes the marker when creation completes. Conflicts if a sweep has started to remove the rows. */
export function markCreated(uid: string): Write {
  return { key: leftoversKey(uid), expectedVersion: 1, remove: true };
}

/** Writes the marker of a deleted cluster. */
export function markDeleted(uid: string, name: string): Write {
  return { key: leftoversKey(uid), expectedVersion: 0, put: { name } };
}

/** Removes leftover rows in batches. After a conflict, the cluster is left for the next sweep. */
export async function sweepLeftovers(
  components: { store: Store; journal: Journal },
  now: number,
): Promise<void> {
  for (const row of await components.store.list(leftoversKey(''))) await sweepCluster(components, row, now);
}

async function sweepCluster(
  { store, journal }: { store: Store; journal: Journal },
  { key, version, value }: Row,
  now: number,
): Promise<void> {
  const { name, makingSinceMs } = value as unknown as Leftovers;
  let expectedVersion = version;
  if (makingSinceMs !== undefined) {
    if (now - makingSinceMs < CREATION_TIMEOUT_MS) return;
    // Changing the marker's version prevents a slow creation from completing.
    if (!(await store.commit([{ key, expectedVersion, put: { name } }]))) return;
    expectedVersion += 1;
  }
  const uid = key.slice(leftoversKey('').length);
  const rows = await store.list(ClusterRecord.prefix(uid));
  for (let first = 0; first < rows.length; first += commitLimits.writes) {
    const batch = rows.slice(first, first + commitLimits.writes);
    if (!(await store.commit(batch.map(removal)))) return;
  }
  await journal.forget(uid);
  await store.commit([{ key, expectedVersion, remove: true }]);
}

function removal({ key, version }: Row): Write {
  return { key, expectedVersion: version, remove: true };
}
