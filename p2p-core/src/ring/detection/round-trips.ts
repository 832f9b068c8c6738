/**
 * Estimates the round-trip time to each member and its variation (RFC 6298, section 2). The caller must
 * sample only responses that match exactly one request (Karn's algorithm).
 */
import { formatMember, type MemberId } from '../member.ts';

/**
 * From RFC 6298. Each sample has a weight of 1/8 in the average (SRTT) and 1/4 in the spread (RTTVAR). The
 * timeout is the average plus four times the spread.
 */
const AVERAGE_GAIN = 1 / 8;
const SPREAD_GAIN = 1 / 4;
const SPREADS = 4;
/** Without a minimum margin, any small delay on a very stable link would cause a timeout. */
const MIN_MARGIN_MS = 20;
const MIN_TIMEOUT_MS = 50;
const MAX_TIMEOUT_MS = 450;

interface Estimate {
  readonly generation: number;
  averageMs: number;
  spreadMs: number;
}

export class RoundTrips {
  /** Keyed by slot. */
  readonly #estimates = new Map<string, Estimate>();
  readonly #defaultTimeoutMs: number;

  /** `defaultTimeoutMs` applies to members that have no samples yet. */
  constructor(defaultTimeoutMs: number) {
    this.#defaultTimeoutMs = defaultTimeoutMs;
  }

  sample(member: MemberId, roundTripMs: number): void {
    if (!(roundTripMs >= 0)) return;
    const held = this.#estimate(member);
    if (held === undefined) {
      const { slot, generation } = member;
      this.#estimates.set(slot, { generation, averageMs: roundTripMs, spreadMs: roundTripMs / 2 });
      return;
    }
    held.spreadMs += SPREAD_GAIN * (Math.abs(held.averageMs - roundTripMs) - held.spreadMs);
    held.averageMs += AVERAGE_GAIN * (roundTripMs - held.averageMs);
  }

  /** How long to wait for a response from `member`. Measured timeouts range from 50 to 450 ms. */
  timeoutMs(member: MemberId): number {
    const waitMs = this.#waitMs(member, MIN_MARGIN_MS);
    if (waitMs === undefined) return this.#defaultTimeoutMs;
    return Math.min(MAX_TIMEOUT_MS, Math.max(MIN_TIMEOUT_MS, waitMs));
  }

  /** The smoothed round-trip time, or undefined before the first sample. */
  averageMs(member: MemberId): number | undefined {
    return this.#estimate(member)?.averageMs;
  }

  /** The expected time for `count` of `members` to respond. Undefined if fewer than `count` have samples. */
  quorumMs(members: Iterable<MemberId>, count: number): number | undefined {
    const waits: number[] = [];
    for (const member of members) {
      const waitMs = this.#waitMs(member, 0);
      if (waitMs !== undefined) waits.push(waitMs);
    }
    return waits.sort((a, b) => a - b)[count - 1];
  }

  /** Drops the estimates of all members whose `formatMember` key is not in `members`. */
  keep(members: { has(key: string): boolean }): void {
    for (const [slot, { generation }] of this.#estimates)
      if (!members.has(formatMember({ slot, generation }))) this.#estimates.delete(slot);
  }

  #estimate({ slot, generation }: MemberId): Estimate | undefined {
    const held = this.#estimates.get(slot);
    return held?.generation === generation ? held : undefined;
  }

  #waitMs(member: MemberId, minMarginMs: number): number | undefined {
    const held = this.#estimate(member);
    return held && held.averageMs + Math.max(minMarginMs, SPREADS * held.spreadMs);
  }
}
