/** Buffer pools for the data path, where allocation would otherwise be the main cost. */
import type { PieceBuffer } from '../host.ts';
import { ReadQueue } from './disk/read-queue.ts';

const MIN_BUFFER_BYTES = 2 ** 14;
/** Alignment of file offsets and buffers that O_DIRECT requires. */
export const PAGE_BYTES = 4_096;

/** Room for the headers of 64 blocks. Without it, 1 MiB of blocks would need a buffer of 2 MiB. */
export const HEADER_BYTES = 1_024;

/** Recycles buffers in size classes, each a power of two plus `HEADER_BYTES`. */
export class ReadBuffers {
  /** A read for a peer takes its buffer only when it has its turn. */
  readonly turns = new ReadQueue();
  readonly #free = new Map<number, Uint8Array<ArrayBuffer>[]>();
  readonly #maxKeptBytes: number;
  #keptBytes = 0;

  /** Keeps at most `maxKeptBytes` of free buffers. */
  constructor(maxKeptBytes: number) {
    this.#maxKeptBytes = maxKeptBytes;
  }

  /** Returns a buffer of at least `length` bytes. It may contain old data. */
  take(length: number): Uint8Array<ArrayBuffer> {
    const size = 2 ** Math.ceil(Math.log2(Math.max(MIN_BUFFER_BYTES, length - HEADER_BYTES))) + HEADER_BYTES;
    const recycled = this.#free.get(size)?.pop();
    if (recycled === undefined) return new Uint8Array(size);
    this.#keptBytes -= size;
    return recycled;
  }

  recycle(memory: Uint8Array<ArrayBuffer>): void {
    if (this.#keptBytes + memory.byteLength > this.#maxKeptBytes) return;
    const free = this.#free.get(memory.byteLength);
    if (free === undefined) this.#free.set(memory.byteLength, [memory]);
    else free.push(memory);
    this.#keptBytes += memory.byteLength;
  }
}

const WASM_PAGE_BYTES = 2 ** 16;
const alignedArenas = new WeakSet<ArrayBufferLike>();

/** Only WebAssembly's memory is both page-aligned and fast. It reserves much address space, which may be limited. */
function newArena(bytes: number): ArrayBufferLike {
  const pages = Math.ceil(bytes / WASM_PAGE_BYTES);
  try {
    const { buffer } = new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
    alignedArenas.add(buffer);
    return buffer;
  } catch {
    return new SharedArrayBuffer(bytes);
  }
}

/** Whether `bytes` is known to start at a page of memory. */
export function isPageAligned({ buffer, byteOffset }: Uint8Array): boolean {
  return alignedArenas.has(buffer) && byteOffset % PAGE_BYTES === 0;
}

/**
 * Cuts pieces from one arena, whose pages take memory only once they are used. A piece always gets the first
 * gap that fits, so a fast download reuses the same few megabytes.
 */
export class PiecePool {
  /** Shared, because V8 would count an ordinary buffer in full and then collect garbage more often. */
  #arena: ArrayBufferLike | undefined;
  /** One byte for each `MIN_BUFFER_BYTES` of the arena: 1 if a piece uses them. */
  readonly #used: Buffer;

  /** A piece that does not fit into the arena gets a buffer of its own. */
  constructor(arenaBytes: number) {
    this.#used = Buffer.alloc(Math.ceil(arenaBytes / MIN_BUFFER_BYTES));
  }

  /** The piece may contain old data. */
  allocate(length: number): PooledPiece {
    if (!Number.isSafeInteger(length) || length < 0)
      throw new RangeError(`a piece cannot have ${length} bytes`);
    return new PooledPiece(this, length);
  }

  take(length: number): Uint8Array {
    const units = Math.ceil(length / MIN_BUFFER_BYTES);
    const at = this.#used.indexOf(new Uint8Array(units));
    if (at < 0) return new Uint8Array(length);
    this.#arena ??= newArena(this.#used.length * MIN_BUFFER_BYTES);
    this.#used.fill(1, at, at + units);
    return new Uint8Array(this.#arena, at * MIN_BUFFER_BYTES, length);
  }

  recycle({ buffer, byteOffset, length }: Uint8Array): void {
    const at = byteOffset / MIN_BUFFER_BYTES;
    if (buffer === this.#arena) this.#used.fill(0, at, at + Math.ceil(length / MIN_BUFFER_BYTES));
  }
}

/** A piece's memory goes back to the pool once the piece is released and no write uses it. */
export class PooledPiece implements PieceBuffer {
  readonly length: number;
  readonly #pool: PiecePool;
  #bytes: Uint8Array | undefined;
  #released = false;
  #users = 1;

  constructor(pool: PiecePool, length: number) {
    this.length = length;
    this.#pool = pool;
  }

  /** Takes memory on first use, because most started pieces still wait for their first block. */
  get bytes(): Uint8Array {
    this.#bytes ??= this.#pool.take(this.length);
    return this.#bytes;
  }

  get released(): boolean {
    return this.#released;
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.unpin();
  }

  /** Prevents reuse of the memory until `unpin`, even if the piece is released first. */
  pin(): void {
    this.#users++;
  }

  unpin(): void {
    if (--this.#users === 0 && this.#bytes !== undefined) this.#pool.recycle(this.#bytes);
  }
}
