/**
 * An extent is an immutable range of payload bytes that is cheap to slice, pass and store. Simulated disks,
 * connections and pieces all hold extents, so blocks move between machines without being copied.
 *
 * A real extent is a view of bytes in memory. A synthetic extent only describes bytes that can be generated
 * from a random seed, so even a 4 GiB file is one small object.
 *
 * By default, the simulator hashes this description instead of the bytes (see digests.ts). Synthetic content
 * must therefore travel from disk to disk as extents. A copy made with `bytes()` has a different digest.
 */
import { fnv1a, type HashAlgorithm, mix } from '@skep/host';

export interface Extent {
  readonly length: number;
  /** Returns the range [from, to), which must be within this extent. */
  sub(from: number, to: number): Extent;
  /** Returns the bytes. Do not modify them. Synthetic bytes are generated on every call. */
  bytes(): Uint8Array;
  /** Merges this extent with `next`. Returns undefined if they cannot be represented as one extent. */
  joined(next: Extent): Extent | undefined;
  /** Returns an extent with every byte inverted. Data that is already corrupt stays unchanged. */
  corrupted(): Extent;
}

/** Cached digests for one source, algorithm and extent length. */
export interface DigestTable {
  readonly algorithm: HashAlgorithm;
  readonly length: number;
  readonly byOffset: Map<number, Uint8Array>;
}

/** Immutable bytes and the cached digests of their ranges. */
interface RealSource {
  readonly bytes: Uint8Array;
  readonly isCorrupt: boolean;
  tables: DigestTable[] | undefined;
}

export class RealExtent implements Extent {
  readonly source: RealSource;
  readonly offset: number;
  readonly length: number;

  private constructor(source: RealSource, offset: number, length: number) {
    this.source = source;
    this.offset = offset;
    this.length = length;
  }

  /** Takes ownership of `bytes`. The caller must not modify them afterwards. */
  static of(bytes: Uint8Array): RealExtent {
    return new RealExtent({ bytes, isCorrupt: false, tables: undefined }, 0, bytes.length);
  }

  sub(from: number, to: number): Extent {
    if (from === 0 && to === this.length) return this;
    return new RealExtent(this.source, this.offset + from, to - from);
  }

  bytes(): Uint8Array {
    const { bytes } = this.source;
    return this.length === bytes.length ? bytes : bytes.subarray(this.offset, this.offset + this.length);
  }

  joined(next: Extent): Extent | undefined {
    return next instanceof RealExtent &&
      next.source === this.source &&
      next.offset === this.offset + this.length
      ? new RealExtent(this.source, this.offset, this.length + next.length)
      : undefined;
  }

  corrupted(): Extent {
    if (this.source.isCorrupt) return this;
    const source = { bytes: inverted(this.bytes()), isCorrupt: true, tables: undefined };
    return new RealExtent(source, 0, this.length);
  }
}

/**
 * An infinite, deterministic byte sequence generated from a seed, with random access. A world has one
 * instance per seed.
 */
export class SyntheticSource {
  readonly seed: string;
  tables: DigestTable[] | undefined;
  readonly #low: number;
  readonly #high: number;
  readonly #last: number;

  constructor(seed: string) {
    this.seed = seed;
    this.#low = fnv1a(seed, 0x811c9dc5);
    this.#high = fnv1a(seed, 0x9747b28c);
    this.#last = fnv1a(seed, 0x3c6ef372);
  }

  /** Generates bytes for tests and for handlers that inspect payload. Not cryptographically secure. */
  bytes(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    let at = 0;
    while (at < length) {
      const place = offset + at;
      let word = this.#word(Math.floor(place / 4)) >>> ((place % 4) * 8);
      for (let left = 4 - (place % 4); left > 0 && at < length; left--) {
        bytes[at++] = word;
        word >>>= 8;
      }
    }
    return bytes;
  }

  /** Returns the 32-bit word at `index`: the index mixed with the MurmurHash3 finaliser (Appleby). */
  #word(index: number): number {
    let word = mix((index ^ this.#low) | 0);
    word = mix((word + Math.imul(Math.floor(index / 2 ** 32) + this.#high, 0x9e3779b1)) | 0);
    return mix(word ^ this.#last);
  }
}

/** The synthetic sources of one world, by seed. */
export class SyntheticSources {
  readonly #bySeed = new Map<string, SyntheticSource>();

  of(seed: number | string): SyntheticSource {
    const key = String(seed);
    let source = this.#bySeed.get(key);
    if (source === undefined) {
      source = new SyntheticSource(key);
      this.#bySeed.set(key, source);
    }
    return source;
  }
}

export class SyntheticExtent implements Extent {
  readonly source: SyntheticSource;
  readonly offset: number;
  readonly length: number;
  readonly isCorrupt: boolean;

  constructor(source: SyntheticSource, offset: number, length: number, isCorrupt = false) {
    this.source = source;
    this.offset = offset;
    this.length = length;
    this.isCorrupt = isCorrupt;
  }

  sub(from: number, to: number): Extent {
    if (from === 0 && to === this.length) return this;
    return new SyntheticExtent(this.source, this.offset + from, to - from, this.isCorrupt);
  }

  bytes(): Uint8Array {
    const bytes = this.source.bytes(this.offset, this.length);
    return this.isCorrupt ? inverted(bytes) : bytes;
  }

  joined(next: Extent): Extent | undefined {
    return next instanceof SyntheticExtent &&
      next.source === this.source &&
      next.isCorrupt === this.isCorrupt &&
      next.offset === this.offset + this.length
      ? new SyntheticExtent(this.source, this.offset, this.length + next.length, this.isCorrupt)
      : undefined;
  }

  corrupted(): Extent {
    return this.isCorrupt ? this : new SyntheticExtent(this.source, this.offset, this.length, true);
  }
}

const zeroBytes = new Uint8Array(64 * 1024);

/** A range of zeros. A hole is a range that was never written and uses no disk space. */
export class Zeros implements Extent {
  readonly length: number;
  readonly isHole: boolean;

  constructor(length: number, isHole: boolean) {
    this.length = length;
    this.isHole = isHole;
  }

  sub(from: number, to: number): Extent {
    return new Zeros(to - from, this.isHole);
  }

  bytes(): Uint8Array {
    return this.length <= zeroBytes.length ? zeroBytes.subarray(0, this.length) : new Uint8Array(this.length);
  }

  joined(next: Extent): Extent | undefined {
    return next instanceof Zeros && next.isHole === this.isHole
      ? new Zeros(this.length + next.length, this.isHole)
      : undefined;
  }

  corrupted(): Extent {
    return RealExtent.of(this.bytes()).corrupted();
  }
}

/** Consecutive extents that cannot be merged, such as data from two files or partly corrupt data. */
class CompositeExtent implements Extent {
  readonly length: number;
  /** At least two parts. None is composite or empty, and no adjacent parts can be merged. */
  readonly parts: readonly Extent[];

  constructor(parts: readonly Extent[]) {
    this.parts = parts;
    this.length = parts.reduce((sum, part) => sum + part.length, 0);
  }

  sub(from: number, to: number): Extent {
    if (from === 0 && to === this.length) return this;
    const within: Extent[] = [];
    let start = 0;
    for (const part of this.parts) {
      const [cutFrom, cutTo] = [Math.max(from - start, 0), Math.min(to - start, part.length)];
      if (cutFrom < cutTo) within.push(part.sub(cutFrom, cutTo));
      start += part.length;
    }
    return joinExtents(within);
  }

  bytes(): Uint8Array {
    return joinSlices(this.parts.map((part) => part.bytes()));
  }

  joined(next: Extent): Extent {
    return joinExtents([this, next]);
  }

  corrupted(): Extent {
    return joinExtents(this.parts.map((part) => part.corrupted()));
  }
}

/** Concatenates extents, merging adjacent ones where possible. */
export function joinExtents(extents: readonly Extent[]): Extent {
  const parts: Extent[] = [];
  for (const extent of extents)
    for (const part of partsOf(extent)) {
      if (part.length === 0) continue;
      const joined = parts.at(-1)?.joined(part);
      if (joined === undefined) parts.push(part);
      else parts[parts.length - 1] = joined;
    }
  return parts.length === 1 ? parts[0]! : parts.length === 0 ? empty : new CompositeExtent(parts);
}

/** Returns the parts of a composite extent. Any other extent is its own single part. */
export function partsOf(extent: Extent): readonly Extent[] {
  return extent instanceof CompositeExtent ? extent.parts : [extent];
}

const empty = new Zeros(0, false);

/** Concatenates byte arrays into a new array. */
export function joinSlices(slices: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(slices.reduce((sum, slice) => sum + slice.length, 0));
  let at = 0;
  for (const slice of slices) {
    whole.set(slice, at);
    at += slice.length;
  }
  return whole;
}

function inverted(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte) => byte ^ 0xff);
}
