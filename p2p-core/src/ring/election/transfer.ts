/**
 * Leadership transfer: a departing leader asks one member to campaign, and waits briefly for a new leader.
 */
import type { MemberId } from '../member.ts';

export class Transfer {
  readonly to: MemberId;
  /** The term that the successor should campaign for. */
  readonly round: number;
  readonly #untilMs: number;
  #nextMs: number;

  constructor(now: number, options: { to: MemberId; round: number; timeoutMs: number }) {
    this.to = options.to;
    this.round = options.round;
    this.#untilMs = now + options.timeoutMs;
    this.#nextMs = now;
  }

  get nextDueMs(): number {
    return Math.min(this.#nextMs, this.#untilMs);
  }

  hasTimedOut(now: number): boolean {
    return now >= this.#untilMs;
  }

  /** Returns whether to send the request now. If so, schedules a retry after `waitMs`. */
  shouldSend(now: number, waitMs: number): boolean {
    if (now < this.#nextMs) return false;
    this.#nextMs = now + waitMs;
    return true;
  }
}

/** Chooses the member with the newest configuration. The shortest round-trip time breaks ties. */
export function chooseSuccessor(
  eligible: readonly MemberId[],
  versionOf: (member: MemberId) => number,
  distanceMs: (member: MemberId) => number | undefined,
): MemberId | undefined {
  const far = Number.MAX_VALUE;
  const [best] = eligible.toSorted(
    (a, b) => versionOf(b) - versionOf(a) || (distanceMs(a) ?? far) - (distanceMs(b) ?? far),
  );
  return best && { slot: best.slot, generation: best.generation };
}
