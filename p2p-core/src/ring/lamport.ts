/**
 * Lamport's logical clock (Communications of the ACM 21(7), 1978). Every ring event has a timestamp from it,
 * so the merged log of all nodes never shows an effect before its cause.
 */

export class LamportClock {
  #time = 0;

  /** The most recent timestamp. */
  get time(): number {
    return this.#time;
  }

  /** Returns the timestamp for a local event or an outgoing message. */
  tick(): number {
    this.#time += 1;
    return this.#time;
  }

  /** Advances past the timestamp of a received message and returns the new time. */
  merge(seen: number): number {
    if (seen > this.#time) this.#time = seen;
    return this.tick();
  }
}

export interface Acceptance {
  readonly fresh: boolean;
  readonly newest: boolean;
}

const seen: Acceptance = { fresh: false, newest: false };
const late: Acceptance = { fresh: true, newest: false };
const newestTimestamps: Acceptance = { fresh: true, newest: true };

/**
 * Rejects replayed and duplicated datagrams from one sender, but accepts reordered ones. It stores the most
 * recently accepted sequence numbers, and rejects any number at or below one that it has evicted.
 */
export class ReplayWindow {
  static readonly size = 128;
  /** A circular buffer in arrival order. Once it is full, `#next` points at the oldest entry. */
  readonly #recent: number[] = [];
  #next = 0;
  #floor = 0;
  #newest = 0;

  /**
   * Records `sequence`. It is `fresh` if it was not seen before, and `newest` if it is the highest so far.
   */
  accept(sequence: number): Acceptance {
    const newest = sequence > this.#newest;
    if (!newest && (sequence <= this.#floor || this.#recent.includes(sequence))) return seen;
    const oldest = this.#recent[this.#next];
    if (oldest !== undefined && oldest > this.#floor) this.#floor = oldest;
    this.#recent[this.#next] = sequence;
    this.#next = (this.#next + 1) % ReplayWindow.size;
    if (!newest) return late;
    this.#newest = sequence;
    return newestTimestamps;
  }
}
