/**
 * Limits the memory that all TCP connections of a Host hold in unfinished messages and unsent data. Limits per
 * connection are not enough, because an attacker can fill the connections of every torrent.
 */
import { HostError } from './host.ts';

interface Holder {
  destroy(error: HostError): void;
}

export class HeldMemory {
  /** The connection that has held memory for the longest time comes first. */
  readonly #bytes = new Map<Holder, number>();
  readonly #maxTotalBytes: number;
  readonly #freeBytes: number;
  #totalBytes = 0;

  /** Most connections stay below `freeBytes`, and need no bookkeeping. */
  constructor(maxTotalBytes: number, freeBytes = 32 * 2 ** 10) {
    this.#maxTotalBytes = maxTotalBytes;
    this.#freeBytes = freeBytes;
  }

  /** Records how much a connection holds now. Above the limit, destroys the oldest holders. */
  set(holder: Holder, bytes: number): void {
    this.#totalBytes -= this.#bytes.get(holder) ?? 0;
    if (bytes <= this.#freeBytes) return void this.#bytes.delete(holder);
    this.#bytes.set(holder, bytes);
    this.#totalBytes += bytes;
    while (this.#totalBytes > this.#maxTotalBytes) {
      const [oldest] = this.#bytes.keys();
      this.set(oldest!, 0);
      oldest!.destroy(
        new HostError('too-large', 'slow connections hold too much memory, and this is the oldest'),
      );
    }
  }
}
