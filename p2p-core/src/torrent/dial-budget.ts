/**
 * Limits the failed connection attempts of all torrents of a node. A limit per torrent is not enough, because an
 * attacker can announce false peers for every torrent. Attempts that reach a peer are free.
 */

const PER_SECOND = 100;
const BURST = 500;

export class DialBudget {
  #tokens = BURST;
  #filledMs = 0;

  /** The number of attempts that may start now. */
  available(nowMs: number): number {
    this.#tokens = Math.min(BURST, this.#tokens + ((nowMs - this.#filledMs) * PER_SECOND) / 1000);
    this.#filledMs = nowMs;
    return Math.floor(this.#tokens);
  }

  /** Call this for each attempt. */
  spend(): void {
    this.#tokens = Math.max(0, this.#tokens - 1);
  }

  /** Call this when an attempt has completed its handshake. */
  refund(): void {
    this.#tokens++;
  }
}
