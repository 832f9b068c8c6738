/**
 * The data of one simulated file. Tracks unsynced writes so that a power loss can revert them. Ranges that
 * were never written (holes) read as zeros and use no space.
 */

import type { RandomStream } from '@skep/host';
import type { Extent } from './extent.ts';
import { joinExtents, partsOf, Zeros } from './extent.ts';
import { ExtentMap } from './extent-map.ts';

/** The unit that a disk writes atomically. */
const SECTOR_BYTES = 4_096;
/** Limits the cost of tearing a long range: it is split into about this many groups of sectors. */
const MAX_TORN_PARTS = 1_024;

export class SparseFile {
  readonly #current = new ExtentMap();
  #length = 0;
  /** Previous contents of the ranges overwritten since the last sync, up to `#syncedLength`. */
  #before: ExtentMap | undefined;
  #syncedLength = 0;

  get length(): number {
    return this.#length;
  }

  /** Disk space used, excluding holes. */
  get storedBytes(): number {
    return this.#current.storedBytes;
  }

  /** Returns the additional disk space that writing this range would use. */
  missingIn(offset: number, length: number): number {
    return this.#current.missingIn(offset, length);
  }

  /** Reads a range, which must be within the file. */
  read(offset: number, length: number): Extent {
    return this.#current.read(offset, length);
  }

  write(offset: number, extent: Extent): void {
    this.#saveSyncedData(offset, Math.min(offset + extent.length, this.#syncedLength));
    this.#current.write(offset, written(extent));
    this.#length = Math.max(this.#length, offset + extent.length);
  }

  /** Simulates a write interrupted by a crash. Overwrites random sectors and appends only a random prefix. */
  writeTorn(offset: number, extent: Extent, random: RandomStream): void {
    const end = offset + extent.length;
    const inside = Math.min(Math.max(this.#length, offset), end);
    for (const [from, to] of tornParts(offset, inside))
      if (random.chance(0.5)) this.write(from, extent.sub(from - offset, to - offset));
    const grown = Math.floor(random.float() * (end - inside + 1));
    if (grown > 0) this.write(inside, extent.sub(inside - offset, inside - offset + grown));
  }

  /** Truncates the file or extends it with a hole. The change survives power loss. */
  resize(length: number): void {
    if (length < this.#length) {
      this.#truncate(length);
      this.#before?.clear(length, Number.POSITIVE_INFINITY);
      this.#syncedLength = Math.min(this.#syncedLength, length);
      return;
    }
    if (this.#syncedLength < this.#length) {
      const grown = this.#length - this.#syncedLength;
      this.#before ??= new ExtentMap();
      this.#before.write(this.#syncedLength, new Zeros(grown, true));
    }
    this.#length = length;
    this.#syncedLength = length;
  }

  sync(): void {
    this.#before = undefined;
    this.#syncedLength = this.#length;
  }

  /** Corrupts the stored bytes of all sectors that overlap a range. */
  corrupt(offset: number, length: number): void {
    const from = Math.floor(offset / SECTOR_BYTES) * SECTOR_BYTES;
    const to = Math.min(Math.ceil((offset + length) / SECTOR_BYTES) * SECTOR_BYTES, this.#length);
    const wrong: { readonly at: number; readonly extent: Extent }[] = [];
    for (const { offset: start, extent } of this.#current.entries()) {
      const cutFrom = Math.max(from - start, 0);
      const cutTo = Math.min(to - start, extent.length);
      if (cutFrom < cutTo)
        wrong.push({ at: start + cutFrom, extent: extent.sub(cutFrom, cutTo).corrupted() });
    }
    for (const { at, extent } of wrong) this.#current.write(at, extent);
  }

  /**
   * Simulates power loss. Each unsynced sector is reverted with probability `lossRate`. Appended data is
   * truncated within its first lost sector.
   */
  loseUnsynced(lossRate: number, random: RandomStream): void {
    const partBytes = tornPartBytes(this.#before?.storedBytes ?? 0);
    let part = -1;
    let isLost = false;
    for (const { offset, extent } of this.#before?.entries() ?? [])
      for (const [from, to] of partsBetween(offset, offset + extent.length, partBytes)) {
        const isNext = Math.floor(from / partBytes) !== part;
        part = Math.floor(from / partBytes);
        if (isNext) isLost = random.chance(lossRate);
        if (isLost) this.#restore(from, extent.sub(from - offset, to - offset));
      }
    for (const [from, to] of tornParts(this.#syncedLength, this.#length)) {
      if (!random.chance(lossRate)) continue;
      this.#truncate(lossRate < 1 ? from + Math.floor(random.float() * (to - from)) : from);
      break;
    }
    this.sync();
  }

  #truncate(length: number): void {
    this.#current.clear(length, this.#length - length);
    this.#length = length;
  }

  /** Saves the synced contents of a range before they are first overwritten. */
  #saveSyncedData(from: number, to: number): void {
    if (from >= to) return;
    this.#before ??= new ExtentMap();
    for (const [start, end] of this.#before.gaps(from, to - from))
      this.#before.write(start, this.#current.read(start, end - start));
  }

  #restore(offset: number, extent: Extent): void {
    let at = offset;
    for (const part of partsOf(extent)) {
      if (part instanceof Zeros && part.isHole) this.#current.clear(at, part.length);
      else this.#current.write(at, part);
      at += part.length;
    }
  }
}

/** Converts holes into written zeros, which use disk space. */
function written(extent: Extent): Extent {
  const parts = partsOf(extent);
  if (!parts.some((part) => part instanceof Zeros && part.isHole)) return extent;
  return joinExtents(parts.map((part) => (part instanceof Zeros ? new Zeros(part.length, false) : part)));
}

function tornParts(from: number, to: number): Iterable<[from: number, to: number]> {
  return partsBetween(from, to, tornPartBytes(to - from));
}

/** Returns the unit in which a range is torn: one sector, or several for a long range. */
function tornPartBytes(lengthBytes: number): number {
  return SECTOR_BYTES * Math.max(1, Math.ceil(lengthBytes / SECTOR_BYTES / MAX_TORN_PARTS));
}

/** Splits a range at multiples of `partBytes`. */
function* partsBetween(from: number, to: number, partBytes: number): Generator<[from: number, to: number]> {
  for (let at = from; at < to; ) {
    const next = Math.min(to, (Math.floor(at / partBytes) + 1) * partBytes);
    yield [at, next];
    at = next;
  }
}
