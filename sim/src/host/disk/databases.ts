/**
 * Implements `Databases` with real SQLite in memory. Each database belongs to a file on the simulated disk. The
 * file holds only zeros, but it takes the database's space, and removing it removes the database.
 */
import { bytesWrittenBy, type Database, type Databases, HostError } from '@skep/host';
import { Sqlite } from '@skep/host/sqlite';
import type { SimProcess } from '../sim-process.ts';
import type { SimDisk } from './disk.ts';
import type { DiskFile } from './disk-tree.ts';
import { Zeros } from './extent.ts';

const stored = new WeakMap<DiskFile, Sqlite>();

export class SimDatabases implements Databases {
  readonly #process: SimProcess;
  readonly #disk: SimDisk;
  readonly #openFiles = new Map<DiskFile, Database>();

  constructor(process: SimProcess, disk: SimDisk) {
    this.#process = process;
    this.#disk = disk;
  }

  open(path: string): Promise<Database> {
    const disk = this.#disk;
    return disk.run(this.#process, { lengthBytes: 0 }, () => {
      disk.tree.makeDirectory(`${path}/..`, disk.wallTime());
      const file = disk.tree.openFile(path, disk.wallTime());
      if (this.#openFiles.has(file)) throw new HostError('locked', `${path} is in use. Close it first.`);
      if (!stored.has(file)) {
        if (file.data.length > 0)
          throw new HostError('damaged', `${path} is not a database. Check the path.`);
        stored.set(file, new Sqlite(':memory:'));
      }
      return this.#connect(path, file);
    });
  }

  #connect(path: string, file: DiskFile): Database {
    const isOpen = () => this.#openFiles.get(file) === database;
    const sqlite = () => {
      if (!isOpen()) throw new HostError('closed', `${path} is closed. Open it again.`);
      return stored.get(file)!;
    };
    const database: Database = {
      read: (sql, ...values) => sqlite().read(sql, ...values),
      write: (statements) => {
        const access = { lengthBytes: bytesWrittenBy(statements), isTearable: true };
        return this.#disk.run(this.#process, access, (torn) => {
          // A crash leaves all or nothing of a running transaction.
          if (!torn?.chance(0.5)) sqlite().write(statements, () => this.#grow(file, sqlite().sizeBytes));
        });
      },
      close: () => {
        if (isOpen()) this.#openFiles.delete(file);
      },
    };
    this.#openFiles.set(file, database);
    return database;
  }

  /** Throws `disk-full`. */
  #grow(file: DiskFile, sizeBytes: number): void {
    const { length } = file.data;
    if (sizeBytes <= length || !file.isLinked) return;
    this.#disk.write(file, length, new Zeros(sizeBytes - length, false));
    file.data.sync();
  }
}
