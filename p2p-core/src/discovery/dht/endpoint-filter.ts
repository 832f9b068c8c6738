/**
 * A counting Bloom filter with one hash (Fan et al. 2000). It lets the routing table skip a full scan for
 * most endpoints that it does not contain.
 */

const CELLS = 1_024;
/** A saturated cell is never decremented, because its true count is unknown. */
const FULL = 0xff;

export class EndpointFilter {
  readonly #counts = new Uint8Array(CELLS);

  /** May return false positives, but never false negatives. */
  mayContain(ip: number, port: number): boolean {
    return this.#counts[cellOf(ip, port)] !== 0;
  }

  add(ip: number, port: number): void {
    const cell = cellOf(ip, port);
    if (this.#counts[cell]! < FULL) this.#counts[cell]!++;
  }

  /** Undoes one `add`. */
  remove(ip: number, port: number): void {
    const cell = cellOf(ip, port);
    if (this.#counts[cell]! < FULL) this.#counts[cell]!--;
  }
}

function cellOf(ip: number, port: number): number {
  return Math.imul(ip ^ Math.imul(port, 0x85ebca6b), 0x9e3779b1) >>> 22;
}
