import { noBytes } from './packet.ts';

/** A queue of bytes in one buffer. It never overwrites a byte, so its views stay valid. */
export class ByteQueue {
  #buffer: Uint8Array = noBytes;
  #start = 0;
  length = 0;

  /** The memory in use: at most four times `length`. */
  get heldBytes(): number {
    return this.#buffer.length;
  }

  push(bytes: Uint8Array): void {
    if (this.#start + this.length + bytes.length > this.#buffer.length)
      this.#resize(2 * this.length + bytes.length);
    this.#buffer.set(bytes, this.#start + this.length);
    this.length += bytes.length;
  }

  peek(length = this.length): Uint8Array {
    return this.#buffer.subarray(this.#start, this.#start + length);
  }

  drop(length: number): void {
    this.#start += length;
    this.length -= length;
    if (4 * this.length < this.#buffer.length) this.#resize(this.length);
  }

  #resize(capacity: number): void {
    const buffer = capacity === 0 ? noBytes : new Uint8Array(capacity);
    buffer.set(this.peek());
    this.#buffer = buffer;
    this.#start = 0;
  }
}
