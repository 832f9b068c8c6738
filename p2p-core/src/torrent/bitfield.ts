/** A set of piece indices in wire format (BEP 3): one bit per piece, starting at the highest bit. */
export class Bitfield {
  readonly size: number;
  readonly #bytes: Uint8Array;
  #count = 0;

  constructor(size: number) {
    this.size = size;
    this.#bytes = new Uint8Array((size + 7) >>> 3);
  }

  /**
   * Copies `bytes`, or returns undefined if their length does not match `size` bits. Clears the spare bits at
   * the end, which some clients set.
   */
  static from(bytes: Uint8Array, size: number): Bitfield | undefined {
    if (bytes.length !== (size + 7) >>> 3) return undefined;
    const spare = bytes.length * 8 - size;
    const field = new Bitfield(size);
    field.#bytes.set(bytes);
    if (size > 0) field.#bytes[bytes.length - 1]! &= 0xff << spare;
    for (const byte of field.#bytes) field.#count += population[byte]!;
    return field;
  }

  static full(size: number): Bitfield {
    const field = new Bitfield(size);
    field.setAll();
    return field;
  }

  /** Number of set bits. */
  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#count === this.size;
  }

  /** Returns false for an index that is out of range. */
  has(index: number): boolean {
    return (this.#bytes[index >>> 3]! & (0x80 >>> (index & 7))) !== 0;
  }

  /** True if the bit was clear. The index must be in range. */
  set(index: number): boolean {
    if (this.has(index)) return false;
    this.#bytes[index >>> 3]! |= 0x80 >>> (index & 7);
    this.#count++;
    return true;
  }

  /** True if the bit was set. */
  clear(index: number): boolean {
    if (!this.has(index)) return false;
    this.#bytes[index >>> 3]! &= ~(0x80 >>> (index & 7));
    this.#count--;
    return true;
  }

  setAll(): void {
    this.#bytes.fill(0xff);
    const spare = this.#bytes.length * 8 - this.size;
    if (spare > 0) this.#bytes[this.#bytes.length - 1] = (0xff << spare) & 0xff;
    this.#count = this.size;
  }

  clone(): Bitfield {
    return Bitfield.from(this.toBytes(), this.size)!;
  }

  /** Returns a copy in wire format. */
  toBytes(): Uint8Array {
    return this.#bytes.slice();
  }

  *[Symbol.iterator](): Generator<number> {
    for (let at = 0; at < this.#bytes.length; at++) {
      if (this.#bytes[at] === 0) continue;
      for (let index = at * 8; index < at * 8 + 8; index++) if (this.has(index)) yield index;
    }
  }
}

const population = new Uint8Array(256);
for (let byte = 1; byte < 256; byte++) population[byte] = population[byte >>> 1]! + (byte & 1);
