/**
 * The durable state of the control API: versioned rows with string keys, changed only by atomic
 * compare-and-set.
 *
 * Events are committed together with the rows that they describe, so a crash leaves both or neither. All
 * three stores (memory, SQLite, DynamoDB) can do this in one transaction. Storing events as rows and copying
 * them to the journal later (the outbox pattern) would double every write and need deduplication.
 */
import type { JournalEvent } from '@skep/contract';

export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json };

export interface Row {
  readonly key: string;
  /** Starts at 1 and increases by 1 with every change. */
  readonly version: number;
  readonly value: Json;
}

/**
 * An operation on one row. `put` sets the value and `remove` deletes the row. With neither, the commit only
 * checks the version. An `expectedVersion` of 0 means that the row must not exist.
 */
export interface Write {
  readonly key: string;
  readonly expectedVersion: number;
  readonly put?: Json;
  readonly remove?: true;
}

/** An event to append. The journal assigns its sequence number. */
export type NewEvent = JournalEvent & {
  readonly clusterUid: string;
  readonly cluster: string;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** When the event happened, if known. In that case `atMs` is the time when it was recorded. */
  readonly happenedAtMs?: number;
  readonly lamport: number;
};

/** Limits for one commit. All stores enforce them, so that every commit fits into a DynamoDB transaction. */
export const commitLimits = {
  /** Rows written or checked. A row may appear only once. */
  writes: 80,
  events: 200,
  /** Distinct clusters among the events. */
  clusters: 2,
  /** Size of one value or event, as UTF-8 JSON. */
  valueBytes: 380_000,
  /** Total size of all values and events. */
  bytes: 3_000_000,
} as const;

export interface Store {
  get(key: string): Promise<Row | undefined>;
  /** Rows whose key begins with `prefix`, sorted by key in code-unit order. */
  list(prefix: string): Promise<readonly Row[]>;
  /**
   * Applies all writes and events atomically.
   * - Resolves with true once the commit is durable.
   * - Resolves with false and changes nothing if any row has an unexpected version.
   * - Rejects with `RangeError` and changes nothing if the commit exceeds `commitLimits`.
   * - Rejects with `StoreError` if the store fails. Read the rows to learn whether the commit was applied.
   */
  commit(writes: readonly Write[], events?: readonly NewEvent[]): Promise<boolean>;
}

/** The underlying database failed. */
export class StoreError extends Error {
  override readonly name = 'StoreError';
}
