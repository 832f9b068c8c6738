/**
 * A counting Bloom filter with one hash (Fan et al. 2000). It lets the routing table skip a full scan for
 * most subnets that it does not contain.
 */

const CELLS = 1_024;
/** A saturated cell is never decremented, because its true count is unknown. */
const FULL = 0xff;

export class HostFilter {
  readonly #counts = new Uint8Array(CELLS);

  /** The count may be too high, but below 255 it is never too low. */
  estimate(ip: number): number {
    return this.#counts[cellOf(ip)]!;
  }

  add(ip: number): void {
    const cell = cellOf(ip);
    if (this.#counts[cell]! < FULL) this.#counts[cell]!++;
  }

  /** Undoes one `add`. */
  remove(ip: number): void {
    const cell = cellOf(ip);
    if (this.#counts[cell]! < FULL) this.#counts[cell]!--;
  }
}

function cellOf(ip: number): number {
  return Math.imul(ip, 0x9e3779b1) >>> 22;
}
