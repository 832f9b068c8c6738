/**
 * Buffer pools for the data path, where allocation would otherwise be the main cost. Pieces use shared
 * memory, so worker threads can hash and write them without a copy.
 */
import type { PieceBuffer } from '../host.ts';

/** Maximum free memory that each pool keeps for reuse. */
const KEPT_BYTES = 64 * 2 ** 20;
const MIN_BUFFER_BYTES = 2 ** 14;
/** Larger than a node's `PieceBudget`, to allow for gaps between pieces. */
const ARENA_BYTES = 256 * 2 ** 20;

/** Recycles buffers in power-of-two size classes. */
class Pool<T extends { readonly byteLength: number }> {
  readonly #make: (byteLength: number) => T;
  readonly #free = new Map<number, T[]>();
  #keptBytes = 0;

  constructor(make: (byteLength: number) => T) {
    this.#make = make;
  }

  /** Returns a buffer of at least `length` bytes. It may contain old data. */
  take(length: number): T {
    const size = Math.max(MIN_BUFFER_BYTES, 2 ** Math.ceil(Math.log2(length)));
    const recycled = this.#free.get(size)?.pop();
    if (recycled === undefined) return this.#make(size);
    this.#keptBytes -= size;
    return recycled;
  }

  recycle(memory: T): void {
    if (this.#keptBytes + memory.byteLength > KEPT_BYTES) return;
    const free = this.#free.get(memory.byteLength);
    if (free === undefined) this.#free.set(memory.byteLength, [memory]);
    else free.push(memory);
    this.#keptBytes += memory.byteLength;
  }
}

/** Buffers for blocks that are read from disk and sent to a socket. */
export class ReadBuffers extends Pool<Uint8Array<ArrayBuffer>> {
  constructor() {
    super((length) => new Uint8Array(new ArrayBuffer(length)));
  }
}

/**
 * Cuts pieces from one arena, whose pages take memory only once they are used. Separate buffers would pile up:
 * the garbage collector does not count shared memory, and idle workers rarely collect their references to it.
 */
export class PiecePool {
  #arena: SharedArrayBuffer | undefined;
  /** One byte for each `MIN_BUFFER_BYTES` of the arena: 1 if a piece uses them. */
  readonly #used = Buffer.alloc(ARENA_BYTES / MIN_BUFFER_BYTES);
  readonly #overflow = new Pool((length) => new SharedArrayBuffer(length));

  /** The piece may contain old data. */
  allocate(length: number): SharedPiece {
    if (!Number.isSafeInteger(length) || length < 0)
      throw new RangeError(`a piece cannot have ${length} bytes`);
    const units = Math.ceil(length / MIN_BUFFER_BYTES);
    const at = this.#used.indexOf(new Uint8Array(units));
    if (at < 0) {
      const memory = this.#overflow.take(length);
      return new SharedPiece(new Uint8Array(memory, 0, length), () => this.#overflow.recycle(memory));
    }
    this.#arena ??= new SharedArrayBuffer(ARENA_BYTES);
    this.#used.fill(1, at, at + units);
    const bytes = new Uint8Array(this.#arena, at * MIN_BUFFER_BYTES, length);
    return new SharedPiece(bytes, () => this.#used.fill(0, at, at + units));
  }
}

/** A piece in shared memory. Its memory goes back to the pool once it is released and no job uses it. */
export class SharedPiece implements PieceBuffer {
  readonly length: number;
  readonly bytes: Uint8Array<SharedArrayBuffer>;
  readonly #recycle: () => void;
  #released = false;
  #users = 1;

  constructor(bytes: Uint8Array<SharedArrayBuffer>, recycle: () => void) {
    this.length = bytes.length;
    this.bytes = bytes;
    this.#recycle = recycle;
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
    if (--this.#users === 0) this.#recycle();
  }
}
