/**
 * Election timeouts. They are random, so that two nodes rarely campaign at once. They scale with the measured
 * round-trip times, so that the first candidate can win before the next one starts.
 */
import type { Random } from '@skep/host';
import type { RingTiming } from '../timing.ts';

type Range = readonly [number, number];

/** Maximum number of times that the retry delay doubles. */
const MAX_DOUBLINGS = 3;
/** The next four constants are multiples of the time that a majority needs to respond. */
const staggerTrips = [1, 3] as const;
const candidacyTrips = [10, 20] as const;
const retryTrips = [2, 8] as const;
const RESEND_TRIPS = 1.5;
/** Limits on how much round-trip times can scale a configured timeout. */
const MIN_SCALE = 0.5;
const MAX_SCALE = 8;

export class ElectionWaits {
  readonly #random: Random;
  readonly #quorumMs: () => number | undefined;
  readonly #timing: RingTiming;

  /**
   * `quorumMs` returns the expected time for a majority to respond, or undefined if there are too few
   * samples.
   */
  constructor(components: { random: Random; quorumMs: () => number | undefined }, timing: RingTiming) {
    this.#random = components.random;
    this.#quorumMs = components.quorumMs;
    this.#timing = timing;
  }

  /** How long to wait for a message from a leader. */
  timeoutMs(): number {
    return this.#between(this.#timing.electionTimeoutMs);
  }

  /** Delay before campaigning when the leader is known to have died, left or stepped down. */
  staggerMs(): number {
    return this.#between(this.#scaled(this.#timing.staggerMs, staggerTrips));
  }

  /** How long to wait for a majority of votes. */
  candidacyMs(): number {
    return this.#between(this.#scaled(this.#timing.candidacyMs, candidacyTrips));
  }

  /** Delay after a lost election. `losses` counts the consecutive losses before this one. */
  retryMs(losses = 0): number {
    const [min, max] = this.#scaled(this.#timing.retryMs, retryTrips);
    const factor = 2 ** Math.min(losses, MAX_DOUBLINGS);
    return this.#between([min * factor, max * factor]);
  }

  /** How long to wait for a response before resending a vote request. */
  resendMs(): number {
    const { resendMs } = this.#timing;
    return this.#scaled([resendMs, resendMs], [RESEND_TRIPS, RESEND_TRIPS])[0];
  }

  /** Converts `trips` to milliseconds. Returns `usual` until round-trip times are known. */
  #scaled(usual: Range, trips: Range): Range {
    const tripMs = this.#quorumMs();
    if (tripMs === undefined) return usual;
    const scale = (usualMs: number, count: number) =>
      Math.min(MAX_SCALE * usualMs, Math.max(MIN_SCALE * usualMs, count * tripMs));
    return [scale(usual[0], trips[0]), scale(usual[1], trips[1])];
  }

  #between([min, max]: Range): number {
    return min + this.#random.float() * (max - min);
  }
}
