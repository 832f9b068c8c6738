/** Compliance tests for Databases. */
import { describe, expect } from 'vitest';
import { codeOf, pattern } from './probe.ts';
import type { HostWorld, WorldTest } from './world.ts';

async function create({ machines: [{ host, scratch }] }: HostWorld) {
  const path = `${scratch}/a/b/data.sqlite`;
  const database = await host.databases.open(path);
  await database.write([['CREATE TABLE t (v UNIQUE)']]);
  return { host, path, database };
}

export function describeDatabases(test: WorldTest): void {
  describe('Databases', () => {
    test('values of every type survive closing and opening', async (world) => {
      const { host, path, database } = await create(world);
      const values = [null, 0.5, Number.MAX_SAFE_INTEGER, 'blåbær', pattern(20)];
      await database.write(values.map((value) => ['INSERT INTO t VALUES (?)', value]));
      database.close();
      const again = await host.databases.open(path);
      expect(again.read('SELECT v FROM t ORDER BY rowid').map(({ v }) => v)).toEqual(values);
    });

    test('a failed statement cancels its transaction, and the next one works', async (world) => {
      const { database } = await create(world);
      const insert = ['INSERT INTO t VALUES (1)'] as const;
      expect(await codeOf(database.write([insert, insert]))).toBe('io');
      expect(database.read('SELECT v FROM t')).toEqual([]);
      await database.write([insert]);
    });

    test('an open database is locked, and a closed one rejects calls', async (world) => {
      const { host, path, database } = await create(world);
      expect(await codeOf(host.databases.open(path))).toBe('locked');
      database.close();
      await host.databases.open(path);
      database.close();
      expect(await codeOf(host.databases.open(path))).toBe('locked');
      expect(await codeOf(database.write([]))).toBe('closed');
      expect(() => database.read('SELECT 1')).toThrow(/closed/);
    });

    test('removing the file removes the data, and other files do not open', async (world) => {
      const { host, path, database } = await create(world);
      database.close();
      await host.files.remove(path);
      expect((await host.databases.open(path)).read('SELECT name FROM sqlite_schema')).toEqual([]);
      await host.files.writeAtomic(`${path}2`, pattern(5_000));
      expect(await codeOf(host.databases.open(`${path}2`))).toBe('damaged');
    });

    test('full-text search works with a limit on the row id', async (world) => {
      const { database } = await create(world);
      await database.write([
        ['CREATE VIRTUAL TABLE w USING fts5(v)'],
        ["INSERT INTO w VALUES ('red fox'), ('hen'), ('red hen')"],
      ]);
      expect(database.read('SELECT v FROM w(?) WHERE rowid < ?', 're*', 3)).toEqual([{ v: 'red fox' }]);
    });
  });
}
