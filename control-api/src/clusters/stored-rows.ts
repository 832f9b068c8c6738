/** Reads the rows of clusters. The row `name/<name>` has the format of all rows of its cluster. */
import { BASE_FORMAT, ClusterUid, knownVersion, LATEST_FORMAT, readStored, tableKeys } from '@skep/contract';
import * as z from 'zod';
import { type TableName, type Tables, tableSchemas } from '../decisions/state/rows.ts';
import { type Row, type Store, StoreError } from '../ports/store.ts';

const remedy =
  'Restore the store from a backup, or start with an empty one. The disks of programs stay in both cases.';
const placeOf = ({ key }: Pick<Row, 'key'>) => `The store's row ${key}`;

export const isTable = (name: string): name is TableName => Object.hasOwn(tableSchemas, name);

/** Throws `UnreadableData`. */
export function readRow<T extends TableName>(table: T, row: Pick<Row, 'key' | 'value'>): Tables[T] {
  const schema = tableSchemas[table] as z.ZodType;
  return readStored({ schema, versionOf: () => undefined, remedy }, row.value, placeOf(row)) as Tables[T];
}

/** The rows `name/<name>` of all clusters. Rejects with `UnreadableData` if the whole store needs a later release. */
export async function listNameRows(store: Pick<Store, 'list'>): Promise<Row[]> {
  const rows = await store.list(tableKeys.names);
  const own = rows.find(({ key }) => key === tableKeys.storeFormat);
  if (own) knownVersion(Object(own.value).format, LATEST_FORMAT, placeOf(own));
  return rows.filter((row) => row !== own);
}

/** Reads a row `name/<name>`, whose cluster may still need its migration. Throws `UnreadableData`. */
export function readNameRow(row: Row): { uid: string; format: number } {
  const format = knownVersion(Object(row.value).format, LATEST_FORMAT, placeOf(row));
  const schema = z.object({ uid: ClusterUid });
  return { ...readStored({ schema, versionOf: () => undefined, remedy }, row.value, placeOf(row)), format };
}

/** The uid in a row `name/<name>`. Throws if the cluster needs a migration, or a later release. */
export function currentUidOf(row: Row): string {
  const { uid, format } = readNameRow(row);
  if (format >= BASE_FORMAT) return uid;
  throw new StoreError(
    `${placeOf(row)} still has the format ${format}. The control API migrates it at its start, so wait for that.`,
  );
}
