/** Reads a cluster from the table, so that these answers need no control API. */
import type { Owner, RunningCluster, UpdateView } from '@skep/contract';
import { ClusterRecord, type Store } from '@skep/control-api';
import { runningCluster, type TableName, updateView } from '@skep/control-api/decisions';

/** The cluster's latest rolling update. Throws `StoreError`. */
export async function readUpdate(store: Store, uid: string): Promise<UpdateView | undefined> {
  const { update } = await readTables(store, uid, ['update']);
  return update && updateView(update);
}

/** Throws `StoreError`. */
export async function readOwner(store: Store, uid: string): Promise<Owner | undefined> {
  return (await readTables(store, uid, ['about'])).about.owner;
}

/** Throws `StoreError`. */
export async function readRunningCluster(store: Store, uid: string): Promise<RunningCluster> {
  // The machines come last, so that each slot's machine is among them.
  return runningCluster(
    await readTables(store, uid, [
      'about',
      'earlierSpecs',
      'removedSlots',
      'disks',
      'memberships',
      'slots',
      'machines',
    ]),
  );
}

async function readTables(store: Store, uid: string, tables: readonly TableName[]): Promise<ClusterRecord> {
  const record = new ClusterRecord(uid);
  const rows = [];
  for (const table of tables) rows.push(await store.list(record.key(table, '')));
  record.load(rows.flat());
  return record;
}
