/** The part of `node:sqlite` that Skep uses, on SQLite's WebAssembly build. It is a bundle of its own. */
import initialize, { type BindingSpec } from '@sqlite.org/sqlite-wasm';

const sqlite = await initialize();

export class DatabaseSync {
  readonly #database = new sqlite.oo1.DB(':memory:');

  get isOpen(): boolean {
    return this.#database.isOpen();
  }

  get isTransaction(): boolean {
    return sqlite.capi.sqlite3_get_autocommit(this.#database) === 0;
  }

  open(): void {}

  exec(sql: string): void {
    this.#database.exec(sql);
  }

  prepare(sql: string) {
    const all = (...values: unknown[]) =>
      this.#database.selectObjects(sql, values.length > 0 ? (values as BindingSpec) : undefined);
    return { all, run: all };
  }

  close(): void {
    this.#database.close();
  }
}
