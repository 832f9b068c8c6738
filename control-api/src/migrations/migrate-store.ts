/**
 * Brings each cluster of a store to the current format, before the control API starts.
 *
 * A cluster does not fit into one commit, so the steps are ordered such that a crash at any point only
 * repeats them:
 * 1. Copy its rows to `copy/format-1/`. The copy of the name row comes last, and says that the copy is whole.
 * 2. Let the runner adopt its disks.
 * 3. Write the new rows, which depend only on the copy. They give each slot a new machine.
 * 4. Raise the format in the name row.
 */

import { type Address, BASE_FORMAT, type Fields, tableKeys, UnreadableData } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { countOf } from '@skep/contract/words';
import type { Clock } from '@skep/host';
import { ClusterRecord } from '../clusters/cluster-record.ts';
import { listNameRows, readNameRow } from '../clusters/stored-rows.ts';
import { replaceOnRequest } from '../decisions/healing/redeployment.ts';
import { wantsMachine } from '../decisions/state/intent.ts';
import type { Launcher } from '../ports/launcher.ts';
import { commitLimits, type Json, type Row, type Store, StoreError, type Write } from '../ports/store.ts';
import type { AdoptDisks } from './format-1/old-disks.ts';
import { fromFormat1, slotsWithDisks } from './format-1/rows.ts';
import { refuseOldMachines } from './old-machines.ts';

export interface MigrationComponents {
  readonly clock: Clock;
  readonly store: Store;
  readonly launcher: Pick<Launcher, 'abilities' | 'list'>;
  readonly adoptDisks: AdoptDisks;
  /** Gets a line before each cluster, because its disks may need minutes for a copy, and another line after it. */
  readonly onNote: (line: string) => void;
}

const COPY = 'copy/format-1/';

/**
 * Before it has changed anything, it rejects for unreadable data, and for a running machine whose agent is too old. Later
 * it rejects with the error of the store or the runner.
 */
export async function migrateStore(components: MigrationComponents): Promise<void> {
  const names = await listNameRows(components.store);
  const migrations = [];
  for (const row of names) {
    await refuseOldMachines(components, row);
    if (readNameRow(row).format < BASE_FORMAT) migrations.push(await prepare(components, row));
  }
  await migrateVolumeRows(components.store);
  for (const migrate of migrations) await migrate();
}

/**
 * In format 1, the Lambda functions kept the id of each volume in a row, which may outlast its cluster. Only
 * the tags record a disk now.
 */
async function migrateVolumeRows(store: Store): Promise<void> {
  for (const { key, version, value } of await store.list(tableKeys.disks())) {
    if (Object(value).state !== 'created') continue;
    await commit(store, [
      { key: COPY + key, expectedVersion: (await store.get(COPY + key))?.version ?? 0, put: value },
      { key, expectedVersion: version, put: { state: 'none' } },
    ]);
  }
}

/** Converts a cluster in memory. Returns the function that makes the changes. */
async function prepare(components: MigrationComponents, nameRow: Row): Promise<() => Promise<void>> {
  const { clock, store, launcher, adoptDisks, onNote } = components;
  const { uid } = readNameRow(nameRow);
  const prefix = ClusterRecord.prefix(uid);
  const hasCopy = (await store.get(COPY + nameRow.key)) !== undefined;
  const source = hasCopy ? COPY + prefix : prefix;
  const old = new Map(
    (await store.list(source)).map(({ key, value }) => [key.slice(source.length), value as Fields]),
  );
  const { record, rows } = convert(uid, () => fromFormat1(old, launcher.abilities ?? {}), clock.wallTime());
  const { name } = record.about;

  return async () => {
    onNote(`Cluster ${name} has the format 1 of an earlier Skep. Migrating it.`);
    if (!hasCopy) {
      await replaceRows(store, COPY + prefix, old);
      await commit(store, [{ key: COPY + nameRow.key, expectedVersion: 0, put: nameRow.value }]);
    }
    const disks = slotsWithDisks(old).map((slot) => {
      const listen = (record.slots.get(slot) ?? record.removedSlots.get(slot))?.addresses?.listen;
      return { slot, address: listen?.host === undefined ? undefined : (listen as Address) };
    });
    await adoptDisks({ name, uid, createdAtMs: record.about.createdAtMs, disks });
    await replaceRows(store, prefix, rows);
    const put = { ...Object(nameRow.value), format: BASE_FORMAT };
    await commit(store, [{ key: nameRow.key, expectedVersion: nameRow.version, put }]);
    const withDisks = disks.length > 0 ? `, with ${countOf(disks.length, 'disk')}` : '';
    onNote(
      `Migrated cluster ${name} to the format ${BASE_FORMAT}${withDisks}. Its nodes get new machines, and the store keeps a copy of the old rows.`,
    );
  };
}

/** Validates the new rows, and replaces each slot's machine as a redeployment does. Throws `UnreadableData`. */
function convert(uid: string, newRows: () => ReadonlyMap<string, Fields>, now: number) {
  const prefix = ClusterRecord.prefix(uid);
  const record = new ClusterRecord(uid);
  try {
    const rows = new Map<string, unknown>(newRows());
    record.load([...rows].map(([id, value]) => ({ key: prefix + id, version: 1, value: value as Json })));
    const request = {
      reason: 'Skep was upgraded',
      reportedTerm: record.lease.term,
      heard: false,
      drainMs: 0,
      // The runner no longer lists the machine, but a launcher has no other proof of its end.
      isForced: true,
    } as const;
    const slots = record.about.state === 'active' ? [...record.slots.values()] : [];
    for (const slot of slots.filter(wantsMachine)) {
      for (const change of replaceOnRequest(record, slot, request, now).changes) {
        const { key, put } = record.writeOf(change);
        if (put === undefined) rows.delete(key.slice(prefix.length));
        else rows.set(key.slice(prefix.length), put);
        record.apply(change);
      }
    }
    return { record, rows };
  } catch (error) {
    throw new UnreadableData(
      'damaged',
      `Skep cannot migrate the store's rows ${prefix} from the format 1, and has not changed them. Use the Skep that wrote them to copy your data out with \`skep cp\`. The reason: ${messageOf(error).split('. ')[0]}.`,
    );
  }
}

/** Makes the rows below `prefix` equal to `wanted`, in as many commits as that needs. */
async function replaceRows(
  store: Store,
  prefix: string,
  wanted: ReadonlyMap<string, unknown>,
): Promise<void> {
  const versions = new Map((await store.list(prefix)).map(({ key, version }) => [key, version]));
  const writes: Write[] = [...wanted].map(([id, value]) => ({
    key: prefix + id,
    expectedVersion: versions.get(prefix + id) ?? 0,
    put: value as Json,
  }));
  for (const [key, expectedVersion] of versions)
    if (!wanted.has(key.slice(prefix.length))) writes.push({ key, expectedVersion, remove: true });
  // So many rows fit into one commit even if each has the largest size.
  const size = Math.floor(commitLimits.bytes / commitLimits.valueBytes);
  for (let first = 0; first < writes.length; first += size)
    await commit(store, writes.slice(first, first + size));
}

async function commit(store: Store, writes: readonly Write[]): Promise<void> {
  if (await store.commit(writes)) return;
  throw new StoreError(
    'Another control API writes to the store during its migration. Stop that one, and start this one again.',
  );
}
