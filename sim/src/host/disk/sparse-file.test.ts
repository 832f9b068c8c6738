/**
 * Compares SparseFile with a simple model: one byte array for the current data and one for the synced data.
 */

import { RandomStream } from '@skep/host';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Extent } from './extent.ts';
import { joinExtents, RealExtent, SyntheticExtent, SyntheticSource, Zeros } from './extent.ts';
import { SparseFile } from './sparse-file.ts';

const SECTOR = 4_096;
const SIZE = 10 * SECTOR;
const film = new SyntheticSource('film');

/** Real bytes follow a pattern that is cheap to generate and exposes off-by-one errors. */
const part: fc.Arbitrary<Extent> = fc.oneof(
  fc
    .tuple(fc.nat(255), fc.nat(2 * SECTOR))
    .map(([start, length]) => RealExtent.of(new Uint8Array(length).map((_, i) => 1 + ((start + i) % 251)))),
  fc.tuple(fc.nat(9_999), fc.nat(SECTOR)).map(([at, length]) => new SyntheticExtent(film, at, length)),
  fc.nat(SECTOR).map((length) => new Zeros(length, true)),
);
const write = fc.record({
  offset: fc.nat(3 * SECTOR),
  extent: fc.array(part, { maxLength: 3 }).map(joinExtents),
  isAppended: fc.boolean(),
  isSynced: fc.boolean(),
});
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

class Model {
  readonly bytes = new Uint8Array(40 * SECTOR);
  readonly isWritten = new Set<number>();
  length = 0;
  /** The bytes and length at the last sync. */
  synced = this.bytes.slice();
  syncedLength = 0;

  write(offset: number, extent: Extent): void {
    this.bytes.set(extent.bytes(), offset);
    for (let i = 0; i < extent.length; i++) this.isWritten.add(offset + i);
    this.length = Math.max(this.length, offset + extent.length);
  }

  sync(): void {
    this.synced = this.bytes.slice();
    this.syncedLength = this.length;
  }
}

function play(writes: readonly Write[]): { file: SparseFile; model: Model } {
  const file = new SparseFile();
  const model = new Model();
  for (const { offset, extent, isAppended, isSynced } of writes) {
    const at = isAppended ? file.length : offset;
    file.write(at, extent);
    model.write(at, extent);
    if (!isSynced) continue;
    file.sync();
    model.sync();
  }
  return { file, model };
}

const same = (a: Uint8Array, b: Uint8Array) => Buffer.compare(a, b) === 0;
const bytesOf = (file: SparseFile) => file.read(0, file.length).bytes();
const writes = fc.array(write, { maxLength: 8 });

test('reads and space usage match the model after random writes', () => {
  fc.assert(
    fc.property(writes, fc.nat(SIZE), fc.nat(SIZE), (played, x, y) => {
      const { file, model } = play(played);
      expect(file.length).toBe(model.length);
      expect(same(bytesOf(file), model.bytes.subarray(0, model.length))).toBe(true);
      const [from, to] = [Math.min(x, y, file.length), Math.min(Math.max(x, y), file.length)];
      expect(same(file.read(from, to - from).bytes(), model.bytes.subarray(from, to))).toBe(true);
      expect(file.storedBytes).toBe(model.isWritten.size);
      let missing = 0;
      for (let at = x; at < x + SECTOR; at++) if (!model.isWritten.has(at)) missing++;
      expect(file.missingIn(x, SECTOR)).toBe(missing);
    }),
    { numRuns: 60 },
  );
});

describe('power loss', () => {
  test('reverts all unsynced writes at a loss rate of 1', () => {
    fc.assert(
      fc.property(writes, (played) => {
        const { file, model } = play(played);
        file.loseUnsynced(1, new RandomStream(1, 'loss'));
        expect(file.length).toBe(model.syncedLength);
        expect(same(bytesOf(file), model.synced.subarray(0, file.length))).toBe(true);
      }),
      { numRuns: 60 },
    );
  });

  test('keeps all writes at a loss rate of 0', () => {
    fc.assert(
      fc.property(writes, (played) => {
        const { file, model } = play(played);
        file.loseUnsynced(0, new RandomStream(1, 'loss'));
        expect(same(bytesOf(file), model.bytes.subarray(0, model.length))).toBe(true);
        // Data that survived one power loss is durable.
        file.loseUnsynced(1, new RandomStream(1, 'loss'));
        expect(same(bytesOf(file), model.bytes.subarray(0, model.length))).toBe(true);
      }),
      { numRuns: 60 },
    );
  });

  test('leaves each sector old or new, and keeps a prefix of the appended data', () => {
    let torn = 0;
    fc.assert(
      fc.property(writes, fc.integer(), (played, seed) => {
        const { file, model } = play(played);
        file.loseUnsynced(0.5, new RandomStream(seed, 'loss'));
        expect(file.length).toBeGreaterThanOrEqual(model.syncedLength);
        expect(file.length).toBeLessThanOrEqual(model.length);
        const bytes = bytesOf(file);
        const outcomes = new Set<string>();
        for (let from = 0; from < file.length; from += SECTOR) {
          // Bytes beyond the synced length have no old version, so compare them only with the new data.
          const to = Math.min(from + SECTOR, file.length);
          const old = Math.min(to, Math.max(from, model.syncedLength));
          const isNew = same(bytes.subarray(from, old), model.bytes.subarray(from, old));
          const isOld = same(bytes.subarray(from, old), model.synced.subarray(from, old));
          expect(isNew || isOld).toBe(true);
          if (isNew !== isOld) outcomes.add(isNew ? 'new' : 'old');
          expect(same(bytes.subarray(old, to), model.bytes.subarray(old, to))).toBe(true);
        }
        if (outcomes.size === 2) torn++;
      }),
      { numRuns: 200 },
    );
    expect(torn).toBeGreaterThan(0);
  });

  test('keeps the length set by resize, and turns earlier unsynced writes into holes', () => {
    const file = new SparseFile();
    file.write(0, RealExtent.of(new Uint8Array(100).fill(1)));
    file.resize(1_000);
    file.loseUnsynced(1, new RandomStream(1, 'loss'));
    expect([file.length, file.storedBytes]).toEqual([1_000, 0]);
    expect(bytesOf(file)).toEqual(new Uint8Array(1_000));
  });

  test('does not restore truncated data', () => {
    const file = new SparseFile();
    file.write(0, RealExtent.of(new Uint8Array(100).fill(1)));
    file.sync();
    file.write(50, RealExtent.of(new Uint8Array(50).fill(2)));
    file.resize(60);
    expect(bytesOf(file)).toEqual(new Uint8Array(60).map((_, at) => (at < 50 ? 1 : 2)));
    file.loseUnsynced(1, new RandomStream(1, 'loss'));
    expect(bytesOf(file)).toEqual(new Uint8Array(60).fill(1));
  });

  test('handles a 4 TiB file without visiting every sector', () => {
    const file = new SparseFile();
    file.resize(2 ** 42);
    file.sync();
    file.write(0, new SyntheticExtent(film, 0, 2 ** 42));
    file.loseUnsynced(0.5, new RandomStream(1, 'loss'));
    expect(file.storedBytes).toBeGreaterThan(2 ** 40);
    expect(file.storedBytes).toBeLessThan(2 ** 42);
    expect(file.storedBytes % SECTOR).toBe(0);
  });
});

test('a torn write leaves each existing sector old or new, and keeps a prefix of the appended data', () => {
  let torn = 0;
  fc.assert(
    fc.property(writes, write, fc.integer(), (played, { offset, extent }, seed) => {
      const { file, model } = play(played);
      const old = model.bytes.slice();
      const oldLength = model.length;
      const at = Math.min(offset, oldLength);
      file.writeTorn(at, extent, new RandomStream(seed, 'tear'));
      model.write(at, extent);
      expect(file.length).toBeLessThanOrEqual(model.length);
      const bytes = bytesOf(file);
      const outcomes = new Set<string>();
      for (let from = 0; from < oldLength; from += SECTOR) {
        const to = Math.min(from + SECTOR, oldLength);
        const isNew = same(bytes.subarray(from, to), model.bytes.subarray(from, to));
        const isOld = same(bytes.subarray(from, to), old.subarray(from, to));
        expect(isNew || isOld).toBe(true);
        if (isNew !== isOld) outcomes.add(isNew ? 'new' : 'old');
      }
      expect(same(bytes.subarray(oldLength), model.bytes.subarray(oldLength, file.length))).toBe(true);
      if (outcomes.size === 2) torn++;
    }),
    { numRuns: 200 },
  );
  expect(torn).toBeGreaterThan(0);
});

test('corrupt() changes every stored byte of the affected sectors and nothing else', () => {
  fc.assert(
    fc.property(writes, fc.nat(SIZE), fc.nat(SECTOR), (played, offset, length) => {
      const { file, model } = play(played);
      file.corrupt(offset, length);
      const bytes = bytesOf(file);
      const from = Math.floor(offset / SECTOR) * SECTOR;
      const to = Math.ceil((offset + length) / SECTOR) * SECTOR;
      for (let at = 0; at < file.length; at++) {
        const isWrong = at >= from && at < to && model.isWritten.has(at);
        if ((bytes[at] !== model.bytes[at]) !== isWrong) expect.unreachable(`byte ${at}`);
      }
      expect(file.storedBytes).toBe(model.isWritten.size);
    }),
    { numRuns: 60 },
  );
});

test('blocks written out of order merge into one extent', () => {
  const blocks = Array.from({ length: 64 }, (_, i) => i * SECTOR).sort(
    (a, b) => ((a * 7) % 13) - ((b * 7) % 13),
  );
  const file = new SparseFile();
  for (const at of blocks) file.write(at, new SyntheticExtent(film, at, SECTOR));
  expect(file.read(0, file.length)).toEqual(new SyntheticExtent(film, 0, 64 * SECTOR));
});
