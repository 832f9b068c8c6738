import type { SqlStatement } from '@skep/host';
import { ShapedHost } from '@skep/host/shaped';
import { expect, it } from 'vitest';
import { SimWorld } from '../sim-world.ts';

const insert: SqlStatement = ['INSERT INTO t VALUES (zeroblob(50000))'];
const ALL = 'SELECT rowid FROM t';

async function start(seed = 1) {
  const world = new SimWorld({ seed });
  const host = world.createHost({ address: '10.0.0.1', disk: { latencyMs: 10 } });
  const shaped = new ShapedHost(host);
  const database = await world.complete(shaped.databases.open('/data'));
  await world.complete(database.write([['CREATE TABLE t (v)'], insert]));
  return { world, host, shaped, database };
}

it('power loss keeps finished transactions, and all or nothing of a running one', async () => {
  const counts = new Set<number>();
  for (let seed = 0; seed < 12; seed++) {
    const { world, host, database } = await start(seed);
    void database.write([insert, insert]);
    expect(database.read(ALL)).toHaveLength(1);
    world.at(world.nowMs + 5, () => host.crash({ kind: 'machine', unsyncedLossRate: 1 }));
    await world.run();
    counts.add((await world.complete(host.restart().databases.open('/data'))).read(ALL).length);
  }
  expect(counts).toEqual(new Set([1, 3]));
});

it('a transaction that does not fit on the disk changes nothing', async () => {
  const { world, host, database } = await start();
  host.disk.capacityBytes = 130_000;
  await expect(world.complete(database.write([insert, insert]))).rejects.toMatchObject({ code: 'disk-full' });
  await world.complete(database.write([insert]));
  expect(database.read(ALL)).toHaveLength(2);
});

it('disk conditions make databases slow or fail', async () => {
  const { world, shaped, database } = await start();
  shaped.setConditions({ disk: { full: true, readErrorRate: 1 } });
  await expect(world.complete(database.write([insert]))).rejects.toMatchObject({ code: 'disk-full' });
  expect(() => database.read(ALL)).toThrow(/the disk failed/);
  shaped.setConditions({ disk: { delayMs: 500 } });
  const startMs = world.nowMs;
  await world.complete(database.write([insert]));
  expect(world.nowMs - startMs).toBe(510);
  expect(database.read(ALL)).toHaveLength(2);
});
