/** Tests the simulated disk's timing, faults and crash behaviour. */
import { describe, expect, test } from 'vitest';
import type { SimHost } from '../sim-host.ts';
import { SimWorld } from '../sim-world.ts';
import type { DiskOptions } from './disk.ts';
import { hardDisk } from './disk.ts';
import { RealExtent } from './extent.ts';
import { SimPiece } from './piece.ts';

const MIB = 2 ** 20;

function machine(disk: DiskOptions = {}, seed = 1): { world: SimWorld; host: SimHost } {
  const world = new SimWorld({ seed });
  return { world, host: world.createHost({ address: '10.0.0.1', disk }) };
}

/** Returns the virtual time in milliseconds that an operation takes. */
async function timeOf(world: SimWorld, start: () => Promise<unknown>): Promise<number> {
  const startMs = world.nowMs;
  await world.complete(start());
  return world.nowMs - startMs;
}

async function openFilm({ world, host }: { world: SimWorld; host: SimHost }, length = 64 * MIB) {
  host.disk.putSynthetic('/data/film', { seed: 'film', length });
  return world.complete(host.payload.openContent({ root: '/data', files: [{ path: 'film', length }] }));
}

describe('time', () => {
  test('only non-sequential accesses need a seek', async () => {
    const here = machine({ latencyMs: 0, seekMs: 10 });
    const content = await openFilm(here);
    const readAt = (mib: number) => timeOf(here.world, () => content.hashRange(mib * MIB, MIB, 'sha1'));
    expect(await readAt(3)).toBeCloseTo(10);
    expect([await readAt(4), await readAt(5)]).toEqual([0, 0]);
    expect(await readAt(7)).toBeCloseTo(10);
    expect(await readAt(7)).toBeCloseTo(10);
    await here.world.complete(here.host.files.writeAtomic('/other', new Uint8Array(1)));
    expect(await readAt(8)).toBeCloseTo(10);
  });

  test('reads and writes share the throughput, and their latencies overlap', async () => {
    const here = machine({ latencyMs: 5, bytesPerSecond: 100 * MIB });
    const content = await openFilm(here);
    const elapsed = await timeOf(here.world, () =>
      Promise.all([
        content.hashRange(0, 10 * MIB, 'sha1'),
        here.host.files.append('/log', new Uint8Array(10 * MIB)),
        content.hashRange(0, 10 * MIB, 'sha1'),
      ]),
    );
    expect(elapsed).toBeCloseTo(305);
  });

  test('sequential reads on a hard disk are much faster than random reads', async () => {
    const here = machine(hardDisk);
    const content = await openFilm(here);
    const read = (order: (i: number) => number) =>
      timeOf(here.world, () =>
        Promise.all(
          Array.from({ length: 64 }, (_, i) => content.hashRange(order(i) * 65_536, 65_536, 'sha1')),
        ),
      );
    const inOrder = await read((i) => i);
    expect(inOrder).toBeLessThan(40);
    expect(await read((i) => (i * 37) % 1_024)).toBeGreaterThan(20 * inOrder);
  });
});

describe('faults', () => {
  test('corrupting one byte damages its whole sector for all later reads', async () => {
    const here = machine();
    const { world, host } = here;
    const content = await openFilm(here, MIB / 2);
    const hash = () => world.complete(content.hashRange(0, MIB / 2, 'sha1'));
    const right = await hash();
    const bytes = await world.complete(host.files.read('/data/film', MIB));
    host.disk.corrupt('/data/film', { offset: MIB / 4, length: 1 });
    expect(await hash()).not.toEqual(right);
    const after = await world.complete(host.files.read('/data/film', MIB));
    expect(after.filter((byte, at) => byte !== bytes[at]).length).toBe(4_096);
  });

  test('synthetic files use disk space and are rejected if they do not fit', async () => {
    const { host } = machine({ capacityBytes: 10 * MIB });
    host.disk.putSynthetic('/a', { seed: 1, length: 6 * MIB });
    expect(host.disk.freeBytes).toBe(4 * MIB);
    expect(() => host.disk.putSynthetic('/b', { seed: 1, length: 5 * MIB })).toThrow('no space');
    host.disk.putSynthetic('/a', { seed: 2, length: 10 * MIB });
    expect(host.disk.usedBytes).toBe(10 * MIB);
    host.disk.erase();
    expect(host.disk.usedBytes).toBe(0);
  });
});

describe('crashes', () => {
  const LENGTH = 64 * 4_096;
  const layout = { root: '/data', files: [{ path: 'film', length: LENGTH }] };

  /** Overwrites zeros with ones and crashes `ms` later. Returns the file's bytes after a restart. */
  async function crashedAt(ms: number, kind: 'process' | 'machine', isSynced = false) {
    const { world, host } = machine({ latencyMs: 10 });
    await world.complete(host.files.makeDirectory('/data'));
    const content = await world.complete(host.payload.openContent(layout));
    await world.complete(content.createFiles());
    await world.complete(content.sync());
    const piece = host.payload.allocatePiece(LENGTH) as SimPiece;
    expect(piece).toBeInstanceOf(SimPiece);
    const ones = new Uint8Array(LENGTH).fill(1);
    piece.put(0, RealExtent.of(ones));
    const stored = content.storePiece(piece, 0, 'sha1', host.compute.hash('sha1', ones));
    if (isSynced) void stored.then(() => content.sync());
    await world.run({ untilMs: world.nowMs + ms });
    host.crash({ kind });
    const next = host.restart();
    return world.complete(next.files.read('/data/film', LENGTH));
  }

  const sectorsOf = (bytes: Uint8Array): number[] =>
    Array.from({ length: LENGTH / 4_096 }, (_, i) => {
      const sector = bytes.subarray(i * 4_096, (i + 1) * 4_096);
      expect(new Set(sector).size).toBe(1);
      return sector[0]!;
    });

  test('a process crash tears a running write at sector boundaries and keeps completed writes', async () => {
    const torn = sectorsOf(await crashedAt(5, 'process'));
    expect(new Set(torn)).toEqual(new Set([0, 1]));
    expect(new Set(sectorsOf(await crashedAt(15, 'process')))).toEqual(new Set([1]));
  });

  test('a machine crash tears unsynced writes and keeps synced writes', async () => {
    const torn = sectorsOf(await crashedAt(15, 'machine'));
    expect(new Set(torn)).toEqual(new Set([0, 1]));
    expect(new Set(sectorsOf(await crashedAt(25, 'machine', true)))).toEqual(new Set([1]));
  });

  test('an atomic write leaves the old or the new content, and is durable once completed', async () => {
    const outcomes = new Set<number>();
    for (let ms = 0.5; ms < 20; ms++) {
      const { world, host } = machine({ latencyMs: 10 }, ms);
      await world.complete(host.files.writeAtomic('/state', new Uint8Array(50_000).fill(1)));
      let isCompleted = false;
      void host.files.writeAtomic('/state', new Uint8Array(40_000).fill(2)).then(() => {
        isCompleted = true;
      });
      await world.run({ untilMs: world.nowMs + ms });
      host.crash({ kind: 'machine', unsyncedLossRate: 1 });
      const bytes = await world.complete(host.restart().files.read('/state', 50_000));
      const [value] = bytes;
      expect(bytes).toEqual(value === 1 ? new Uint8Array(50_000).fill(1) : new Uint8Array(40_000).fill(2));
      if (isCompleted) expect(value).toBe(2);
      outcomes.add(value!);
    }
    expect(outcomes).toEqual(new Set([1, 2]));
  });

  test('an interrupted append leaves a prefix of its data', async () => {
    const lengths = new Set<number>();
    for (let seed = 0; seed < 20; seed++) {
      const { world, host } = machine({ latencyMs: 10 }, seed);
      const line = (from: number) => Uint8Array.from({ length: 100 }, (_, i) => from + i);
      await world.complete(host.files.append('/log', line(0)));
      void host.files.append('/log', line(100));
      await world.run({ untilMs: world.nowMs + 5 });
      host.crash();
      const log = await world.complete(host.restart().files.read('/log', 200));
      expect(log.length).toBeGreaterThanOrEqual(100);
      expect(log).toEqual(Uint8Array.from({ length: log.length }, (_, i) => i));
      lengths.add(log.length);
    }
    expect(lengths.size).toBeGreaterThan(5);
  });

  test('writes that have not started are discarded', async () => {
    const { world, host } = machine({ latencyMs: 0, bytesPerSecond: 1_000 });
    void host.files.append('/busy', new Uint8Array(1_000));
    void host.files.append('/waiting', new Uint8Array(1_000));
    await world.run({ untilMs: 500 });
    host.crash();
    const next = host.restart();
    expect(await world.complete(next.files.stat('/waiting'))).toBeUndefined();
  });
});
