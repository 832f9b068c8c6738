/**
 * Limits the memory that all TCP connections of a Host hold in unfinished messages and unsent data. Limits per
 * connection are not enough, because an attacker can fill the connections of every torrent.
 */
import { HostError } from './host.ts';

const MAX_TOTAL_BYTES = 64 * 2 ** 20;
/** Most connections stay below this, and need no bookkeeping. */
const FREE_BYTES = 32 * 2 ** 10;

interface Holder {
  destroy(error: HostError): void;
}

export class HeldMemory {
  /** The connection that has held memory for the longest time comes first. */
  readonly #bytes = new Map<Holder, number>();
  #totalBytes = 0;

  /** Records how much a connection holds now. Above the limit, destroys the oldest holders. */
  set(holder: Holder, bytes: number): void {
    this.#totalBytes -= this.#bytes.get(holder) ?? 0;
    if (bytes <= FREE_BYTES) return void this.#bytes.delete(holder);
    this.#bytes.set(holder, bytes);
    this.#totalBytes += bytes;
    while (this.#totalBytes > MAX_TOTAL_BYTES) {
      const [oldest] = this.#bytes.keys();
      this.set(oldest!, 0);
      oldest!.destroy(
        new HostError('too-large', 'slow connections hold too much memory, and this is the oldest'),
      );
    }
  }
}
