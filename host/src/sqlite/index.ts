/** The SQLite engine behind `Host.databases`, real or simulated. Replace this file to run without Node. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { HostError, type HostErrorCode, type SqlRow, type SqlStatement, type SqlValue } from '../host.ts';

/** SQLite's primary result codes (https://sqlite.org/rescode.html). */
const failures: Readonly<Record<number, readonly [HostErrorCode, advice: string]>> = {
  5: ['locked', 'Stop the program that uses it.'],
  8: ['permission', 'Check the owner and permissions.'],
  11: ['damaged', 'Restore or remove the file.'],
  13: ['disk-full', 'Free some space.'],
  26: ['damaged', 'Restore or remove the file.'],
};
const MAX_PREPARED_STATEMENTS = 100;

/** A synchronous connection. All methods throw HostError. */
export class Sqlite {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #prepared = new Map<string, StatementSync>();

  /** Opens a file or `:memory:`, and locks it until `close`. */
  constructor(path: string) {
    this.#path = path;
    // Most processes open no database, so they should not load SQLite.
    const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
    this.#database = new DatabaseSync(path, { open: false });
    try {
      this.#database.open();
      this.#database.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;
        PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; PRAGMA temp_store = MEMORY; BEGIN EXCLUSIVE; COMMIT`);
    } catch (error) {
      this.close();
      throw this.#hostError(error);
    }
  }

  /** Includes the pages of a running transaction. */
  get sizeBytes(): number {
    return Number(
      this.read('SELECT page_count * page_size AS n FROM pragma_page_count, pragma_page_size')[0]!.n,
    );
  }

  read(sql: string, ...values: SqlValue[]): readonly SqlRow[] {
    try {
      return this.#prepare(sql).all(...values.map(toParameter)) as SqlRow[];
    } catch (error) {
      throw this.#hostError(error);
    }
  }

  /** Runs one transaction. `beforeCommit` can cancel it by throwing. */
  write(statements: readonly SqlStatement[], beforeCommit?: () => void): void {
    try {
      this.#prepare('BEGIN').run();
      for (const [sql, ...values] of statements) this.#prepare(sql).run(...values.map(toParameter));
      beforeCommit?.();
      this.#prepare('COMMIT').run();
    } catch (error) {
      if (this.#database.isOpen && this.#database.isTransaction) this.read('ROLLBACK');
      throw this.#hostError(error);
    }
  }

  close(): void {
    if (this.#database.isOpen) this.#database.close();
  }

  #prepare(sql: string): StatementSync {
    if (!this.#database.isOpen) throw new HostError('closed', `${this.#path} is closed. Open it again.`);
    if (this.#prepared.size > MAX_PREPARED_STATEMENTS) this.#prepared.clear();
    if (!this.#prepared.has(sql)) this.#prepared.set(sql, this.#database.prepare(sql));
    return this.#prepared.get(sql)!;
  }

  #hostError(cause: unknown): HostError {
    if (cause instanceof HostError) return cause;
    const { errcode = 0, message } = cause as Error & { errcode?: number };
    const [code, advice] = failures[errcode & 0xff] ?? ['io', ''];
    return new HostError(code, `${this.#path}: ${message}. ${advice}`.trim(), { cause });
  }
}

/** Node binds every number as a float, but FTS5 ignores a limit on `rowid` unless it is an integer. */
function toParameter(value: SqlValue): SqlValue | bigint {
  return typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value;
}
