/** The databases of a Host. */

/** SQLite with FTS5. Statements must use neither `random()` nor the time, so that simulated runs repeat. */
export interface Databases {
  /** Opens or creates a database and its parent directories. Rejects with `locked` or `damaged`. */
  open(path: string): Promise<Database>;
}

/** An open SQLite database. */
export interface Database {
  /** Runs a query on the main thread. It sees only writes that have reached the disk. Throws `io` or `damaged`. */
  read(sql: string, ...values: SqlValue[]): readonly SqlRow[];
  /** Runs all statements or none. Once resolved, they survive power loss. Rejects with `disk-full` or `io`. */
  write(statements: readonly SqlStatement[]): Promise<void>;
  /** Later calls fail with `closed`. Writes that are still pending may fail too. */
  close(): void;
}

/** A value in a column, or for a `?` parameter. */
export type SqlValue = null | number | string | Uint8Array;

/** One row of a result, by the names of its columns. */
export type SqlRow = Readonly<Record<string, SqlValue>>;
/** One statement, followed by the values of its `?` parameters. */
export type SqlStatement = readonly [sql: string, ...values: SqlValue[]];

/** Estimates the bytes that a transaction writes, for models of disk speed: one page plus its values. */
export function bytesWrittenBy(statements: readonly SqlStatement[]): number {
  let bytes = 4096;
  for (const [, ...values] of statements)
    for (const value of values) bytes += value === null || typeof value === 'number' ? 8 : value.length;
  return bytes;
}
