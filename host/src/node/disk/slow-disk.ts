/** Notices when a way of using the disk keeps taking too long, so that the caller avoids it for a while. */

/** Each call may take this long, plus the time for its bytes at `MIN_BYTES_PER_MS`. */
const FREE_MS = 0.5;
const MIN_BYTES_PER_MS = 100e3;
/** Total excess time after which the disk counts as slow. It is large because other programs also cause delays. */
const MAX_EXCESS_MS = 200;
const REST_MS = 30_000;

export class SlowDisk {
  #excessMs = 0;
  #slowUntilMs = Number.NEGATIVE_INFINITY;

  isSlow(nowMs: number): boolean {
    return nowMs < this.#slowUntilMs;
  }

  /** Records a call that moved `bytes`. */
  note(bytes: number, startMs: number, nowMs: number): void {
    this.#excessMs = Math.max(0, this.#excessMs + nowMs - startMs - FREE_MS - bytes / MIN_BYTES_PER_MS);
    if (this.#excessMs > MAX_EXCESS_MS) [this.#excessMs, this.#slowUntilMs] = [0, nowMs + REST_MS];
  }
}
