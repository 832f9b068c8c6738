/** NodeHost's implementation of Databases. */
import { dirname, resolve } from 'node:path';
import type { Database, Databases } from '../../host.ts';
import { hostErrorFrom } from '../errors.ts';
import { makeDurableDirectory } from './files.ts';

export class NodeDatabases implements Databases {
  readonly #open = new Set<Database>();

  async open(path: string): Promise<Database> {
    const { Sqlite } = await import('../../sqlite/index.ts');
    await makeDurableDirectory(dirname(path)).catch((error) => {
      throw hostErrorFrom(error, `opening ${path}`);
    });
    const sqlite = new Sqlite(resolve(path));
    const database: Database = {
      read: (sql, ...values) => sqlite.read(sql, ...values),
      async write(statements) {
        // Let sockets and timers run between the commits of a long job.
        await new Promise((next) => setImmediate(next));
        sqlite.write(statements);
      },
      close: () => {
        this.#open.delete(database);
        sqlite.close();
      },
    };
    this.#open.add(database);
    return database;
  }

  /** Closes all open databases. */
  close(): void {
    for (const database of this.#open) database.close();
  }
}
