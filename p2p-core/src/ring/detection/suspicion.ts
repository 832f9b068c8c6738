/**
 * Lifeguard's dynamic suspicion timeout (Dadgar, Phillips, Currey 2018, section 4.2). The timeout starts at
 * its maximum and falls logarithmically as other members confirm the suspicion. The minimum is the grace
 * period, so a member survives a shorter pause no matter how many members accuse it.
 */
import { log } from '@skep/host';

/** Number of confirmations that reduce the timeout to the grace period. */
const CONFIRMATIONS = 3;
/** The timeout without confirmations, as a multiple of the grace period. */
const MAX_GRACE_FACTOR = 1.4;

export interface SuspicionOptions {
  /** Start of the silence. */
  readonly sinceMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  /** Number of confirmations that reduce the timeout to `minMs`. */
  readonly wanted: number;
}

export class Suspicion {
  readonly #minMs: number;
  readonly #maxMs: number;
  readonly #wanted: number;
  readonly #accusers = new Set<string>();
  #sinceMs: number;

  constructor({ sinceMs, minMs, maxMs, wanted }: SuspicionOptions) {
    this.#sinceMs = sinceMs;
    this.#minMs = minMs;
    this.#maxMs = maxMs;
    this.#wanted = Math.max(0, wanted);
  }

  /** Number of distinct accusers after the first. */
  get confirmations(): number {
    return Math.max(0, this.#accusers.size - 1);
  }

  /** Whether another accusation would still shorten the wait. */
  get wantsMore(): boolean {
    return this.#accusers.size <= this.#wanted;
  }

  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** How long the member must be silent to be declared dead. */
  get timeoutMs(): number {
    if (this.#wanted === 0) return this.#minMs;
    const share = log(this.confirmations + 1) / log(this.#wanted + 1);
    return Math.max(this.#minMs, this.#maxMs - (this.#maxMs - this.#minMs) * share);
  }

  /** Records an accusation. Returns false if it is a duplicate or there are already enough. */
  confirm(accuser: string): boolean {
    if (!this.wantsMore || this.#accusers.has(accuser)) return false;
    this.#accusers.add(accuser);
    return true;
  }

  /** Moves the start of the silence later, after a report of more recent contact or a pause of this node. */
  delayStart(sinceMs: number): void {
    this.#sinceMs = Math.max(this.#sinceMs, sinceMs);
  }
}

/**
 * Creates a suspicion for a member silent since `sinceMs`. `others` is the number of members that could
 * confirm it.
 */
export function newSuspicion(sinceMs: number, graceMs: number, others: number): Suspicion {
  const wanted = Math.min(CONFIRMATIONS, others);
  return new Suspicion({ sinceMs, minMs: graceMs, maxMs: MAX_GRACE_FACTOR * graceMs, wanted });
}
