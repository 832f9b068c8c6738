/**
 * The default store and journal, in one SQLite file.
 *
 * The connection holds an exclusive lock, so that two control APIs cannot manage the same machines. It uses
 * WAL mode with full sync, so an acknowledged commit survives kill -9 and power loss.
 */

import { existsSync, linkSync, rmSync, statSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { type ClusterEvent, knownVersion } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { JOURNAL_CAPACITY, type Journal, type JournalHead } from '../ports/journal.ts';
import { type Json, type NewEvent, type Row, type Store, StoreError, type Write } from '../ports/store.ts';
import { type EncodedEvent, type EncodedWrite, encodeCommit } from './encoded-commit.ts';
import { Subscribers } from './subscribers.ts';

/** The format of these tables. Each cluster has its own format in its row `name/<name>`. */
const TABLES_FORMAT = 2;
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS rows (
    key TEXT PRIMARY KEY, version INTEGER NOT NULL, value TEXT NOT NULL
  ) STRICT;
  CREATE TABLE IF NOT EXISTS events (
    cluster TEXT NOT NULL, sequence INTEGER NOT NULL, lamport INTEGER NOT NULL, event TEXT NOT NULL,
    PRIMARY KEY (cluster, sequence)
  ) STRICT, WITHOUT ROWID;
`;
/** Old events are deleted once per this many appended events. */
const TRIM_EVERY = 1_000;
const RESTORE = 'Restore the file from a backup, or move it away to start with an empty store';

export class SqliteStore implements Store, Journal {
  readonly #database: DatabaseSync;
  readonly #statements: Record<keyof typeof queries, StatementSync>;
  readonly #subscribers = new Subscribers();

  /**
   * Opens or creates the file. Throws `UnreadableData` if it is newer, and `StoreError` on any other failure,
   * for example if the file is in use. A temporary store survives a crash of its process, but not a power
   * cut.
   */
  constructor(path: string, { isTemporary = false } = {}) {
    if (!existsSync(path)) attempt(`cannot create ${path}`, () => create(path, isTemporary));
    requireKnownFormat(path);
    this.#database = attempt(`cannot open ${path}`, () => new DatabaseSync(path, { timeout: 0 }));
    try {
      attempt(`cannot use ${path}`, () => {
        this.#database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL');
        this.#database.exec(`PRAGMA synchronous = ${isTemporary ? 'OFF' : 'FULL'}; BEGIN IMMEDIATE`);
        this.#database.exec(`${SCHEMA} PRAGMA user_version = ${TABLES_FORMAT}; COMMIT`);
      });
    } catch (error) {
      this.#database.close();
      throw error;
    }
    this.#statements = Object.fromEntries(
      Object.entries(queries).map(([name, sql]) => [name, this.#database.prepare(sql)]),
    ) as Record<keyof typeof queries, StatementSync>;
  }

  async get(key: string): Promise<Row | undefined> {
    const row = attempt('cannot read', () => this.#statements.get.get(key));
    return row && rowOf(row);
  }

  async list(prefix: string): Promise<readonly Row[]> {
    // The highest code point is a safe upper bound, because Skep's keys never contain it.
    const rows = attempt('cannot read', () => this.#statements.list.all(prefix, `${prefix}\u{10FFFF}`));
    return rows.map(rowOf);
  }

  async commit(writes: readonly Write[], events: readonly NewEvent[] = []): Promise<boolean> {
    const encoded = encodeCommit(writes, events);
    const committed = attempt('cannot write', () => {
      this.#database.exec('BEGIN IMMEDIATE');
      try {
        const done = encoded.writes.every((write) => this.#write(write));
        if (done) for (const event of encoded.events) this.#append(event);
        this.#database.exec(done ? 'COMMIT' : 'ROLLBACK');
        return done;
      } catch (error) {
        if (this.#database.isTransaction) this.#database.exec('ROLLBACK');
        throw error;
      }
    });
    if (committed) this.#subscribers.notify(events);
    return committed;
  }

  async head(clusterUid: string): Promise<JournalHead> {
    const head = attempt('cannot read', () => this.#statements.head.get(clusterUid))!;
    return { sequence: Number(head.sequence ?? 0), lamport: Number(head.lamport ?? 0) };
  }

  async read(clusterUid: string, after: number, limit: number): Promise<readonly ClusterEvent[]> {
    const rows = attempt('cannot read', () => this.#statements.read.all(clusterUid, after, limit));
    return rows.map(({ sequence, event }) => ({
      ...(JSON.parse(String(event)) as ClusterEvent),
      sequence: Number(sequence),
    }));
  }

  subscribe(clusterUid: string, onAppended: () => void): () => void {
    return this.#subscribers.add(clusterUid, onAppended);
  }

  async forget(clusterUid: string): Promise<void> {
    attempt('cannot write', () => this.#statements.forget.run(clusterUid));
  }

  /** Do not use the store after closing it. */
  close(): void {
    this.#database.close();
  }

  /** Returns false if the row had an unexpected version. */
  #write({ key, expectedVersion, text, remove }: EncodedWrite): boolean {
    const { insert, update, remove: removeRow, version } = this.#statements;
    if (remove) return removeRow.run(key, expectedVersion).changes === 1;
    if (text === undefined) return Number(version.get(key)?.version ?? 0) === expectedVersion;
    if (expectedVersion === 0) return insert.run(key, text).changes === 1;
    return update.run(text, key, expectedVersion).changes === 1;
  }

  #append({ clusterUid, lamport, text }: EncodedEvent): void {
    const { append, trim } = this.#statements;
    const sequence = Number(append.get(clusterUid, lamport, text)!.sequence);
    if (sequence % TRIM_EVERY === 0) trim.run(clusterUid, sequence - JOURNAL_CAPACITY);
  }
}

const queries = {
  get: 'SELECT key, version, value FROM rows WHERE key = ?',
  version: 'SELECT version FROM rows WHERE key = ?',
  list: 'SELECT key, version, value FROM rows WHERE key >= ? AND key < ? ORDER BY key',
  insert: 'INSERT INTO rows (key, version, value) VALUES (?, 1, ?) ON CONFLICT DO NOTHING',
  update: 'UPDATE rows SET version = version + 1, value = ? WHERE key = ? AND version = ?',
  remove: 'DELETE FROM rows WHERE key = ? AND version = ?',
  append: `INSERT INTO events (cluster, sequence, lamport, event)
    SELECT ?1, coalesce(max(sequence), 0) + 1, ?2, ?3 FROM events WHERE cluster = ?1 RETURNING sequence`,
  head: 'SELECT max(sequence) AS sequence, max(lamport) AS lamport FROM events WHERE cluster = ?',
  read: 'SELECT sequence, event FROM events WHERE cluster = ? AND sequence > ? ORDER BY sequence LIMIT ?',
  trim: 'DELETE FROM events WHERE cluster = ? AND sequence <= ?',
  forget: 'DELETE FROM events WHERE cluster = ?',
};

/** The file appears with its tables, so an empty one has lost its content. */
function create(path: string, isTemporary: boolean): void {
  const draft = `${path}.${process.pid}.new`;
  rmSync(draft, { force: true });
  try {
    const database = new DatabaseSync(draft);
    database.exec(`PRAGMA synchronous = ${isTemporary ? 'OFF' : 'FULL'}; BEGIN`);
    database.exec(`${SCHEMA} PRAGMA user_version = ${TABLES_FORMAT}; COMMIT`);
    database.close();
    // SQLite would apply the log of a store that was moved away to the new one.
    if (!existsSync(path)) rmSync(`${path}-wal`, { force: true });
    // A rename would replace the store of another control API that has just started.
    linkSync(draft, path);
  } catch (error) {
    if (!existsSync(path)) throw error;
  } finally {
    rmSync(draft, { force: true });
  }
}

/** Uses a connection that cannot write. Even closing a normal one would move the WAL into the file. */
function requireKnownFormat(path: string): void {
  // SQLite would take such a file for a new database, and delete its log.
  if (statSync(path).size === 0) throw new StoreError(`${path} is empty. ${RESTORE}.`);
  const { format, tables } = attempt(`cannot use ${path}`, () => {
    const database = new DatabaseSync(path, { timeout: 0, readOnly: true });
    try {
      const query =
        'SELECT user_version AS format, (SELECT count(*) FROM sqlite_schema) AS tables FROM pragma_user_version';
      return database.prepare(query).get()!;
    } finally {
      database.close();
    }
  });
  if (tables === 0) throw new StoreError(`${path} has lost its tables. ${RESTORE}.`);
  if (format === 0) throw new StoreError(`${path} is not a store of Skep. Move it away.`);
  knownVersion(format, TABLES_FORMAT, path);
}

function rowOf(row: Record<string, unknown>): Row {
  return {
    key: String(row.key),
    version: Number(row.version),
    value: JSON.parse(String(row.value)) as Json,
  };
}

const hints: readonly [RegExp, string][] = [
  [/locked|busy/, ' (is another control API running on this state directory?)'],
  [/malformed|not a database/, `. ${RESTORE}`],
];

function attempt<T>(what: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    const reason = messageOf(error);
    const [, hint = ''] = hints.find(([pattern]) => pattern.test(reason)) ?? [];
    throw new StoreError(`${what}: ${reason}${hint}`, { cause: error });
  }
}
