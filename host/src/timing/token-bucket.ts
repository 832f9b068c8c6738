/** A rate limit. A token is the unit that the caller counts, such as a byte or a request. */
export interface Rate {
  /** Tokens added per second. Infinity means unlimited. */
  readonly perSecond: number;
  /** The most tokens that the bucket holds. */
  readonly burst: number;
}

/** Enforces a `Rate`. The bucket starts full. Callers pass in the current time. */
export class TokenBucket {
  #rate: Rate;
  #tokens: number;
  #filledMs: number;

  constructor(rate: Rate, nowMs: number) {
    this.#rate = rate;
    this.#tokens = rate.burst;
    this.#filledMs = nowMs;
  }

  get rate(): Rate {
    return this.#rate;
  }

  setRate(rate: Rate, nowMs: number): void {
    this.#tokens = this.available(nowMs);
    this.#rate = rate;
  }

  /** Returns the balance, which is negative while the bucket is in debt. */
  available(nowMs: number): number {
    const { perSecond, burst } = this.#rate;
    const added = perSecond === Infinity ? Infinity : ((nowMs - this.#filledMs) * perSecond) / 1000;
    this.#tokens = Math.min(this.#tokens + added, burst);
    this.#filledMs = nowMs;
    return this.#tokens;
  }

  /** Spends `tokens` if the bucket holds that many, and returns whether it did. */
  trySpend(tokens: number, nowMs: number): boolean {
    if (this.available(nowMs) < tokens) return false;
    this.#tokens -= tokens;
    return true;
  }

  /** Spends `tokens` even if that leaves a debt, which later refills repay. A negative amount is a refund. */
  spend(tokens: number, nowMs: number): void {
    this.#tokens = this.available(nowMs) - tokens;
  }

  /** Returns the time until the bucket holds `tokens`: 0 for now, Infinity at a rate of 0. */
  waitMs(tokens: number, nowMs: number): number {
    const missing = tokens - this.available(nowMs);
    return missing > 0 ? Math.ceil((missing * 1000) / this.#rate.perSecond) : 0;
  }
}
