/**
 * A pure state machine that runs on the leader. It asks the control API to redeploy each dead machine, until
 * that machine is no longer listed as dead.
 *
 * Each slot has at most one request in flight, retried with exponential backoff. Retries are safe because the
 * control API replaces each generation of a slot only once.
 *
 * Requests are paced to stay below the control API's rate limits. Otherwise the retries for a few hundred dead
 * peers would use up the leader's limit, and it could not renew its lease.
 */

import { backoffMs, type Rate, TokenBucket } from '@skep/host/timing';
import type { DeathCause } from './member.ts';
import type { RingTiming } from './timing.ts';

export interface SlotDeath {
  readonly slot: string;
  readonly generation: number;
  readonly reason: string;
  readonly cause: DeathCause;
  /** How long the machine has been silent. Set only if the cause is `silence`. */
  readonly silentMs?: number;
}

export interface RedeploymentRequest extends SlotDeath {
  readonly term: number;
}

export interface RedeploymentAnswer {
  readonly accepted: boolean;
  /** The control API's error code, if it rejected the request. */
  readonly code?: string;
  /**
   * The lease's current term. If it is higher than the request's term, the sender is no longer the leader.
   */
  readonly term?: number;
}

export interface HealerOutput {
  readonly type: 'redeploy';
  readonly request: number;
  readonly redeployment: RedeploymentRequest;
}

/** Maximum number of deaths to track. Further deaths wait until there is room. */
const MAX_CASES = 4_096;
const MAX_IN_FLIGHT = 16;
/** A request costs many tokens, so that refills are whole numbers and cause no rounding errors. */
const REQUEST_COST = 1_000;
const requestRate: Rate = { perSecond: 8 * REQUEST_COST, burst: 24 * REQUEST_COST };
const nothing: readonly HealerOutput[] = [];

interface Case {
  death: SlotDeath;
  inFlight: number | undefined;
  nextAskMs: number;
  retries: number;
}

export class Healer {
  readonly #timing: RingTiming;
  readonly #isInRing: (slot: string) => boolean;
  readonly #cases = new Map<string, Case>();
  #term: number | undefined;
  #request = 0;
  #inFlight = 0;
  readonly #requests = new TokenBucket(requestRate, Number.NEGATIVE_INFINITY);
  /** The earliest time at which the rate allows another request. */
  #allowedMs = Number.NEGATIVE_INFINITY;

  /** `isInRing` tells whether a slot belongs to the ring. Those slots go first. */
  constructor(timing: RingTiming, isInRing: (slot: string) => boolean) {
    this.#timing = timing;
    this.#isInRing = isInRing;
  }

  /** Starts a new term. Requests from an earlier term are sent again. */
  lead(term: number): void {
    this.stop();
    this.#term = term;
  }

  stop(): void {
    this.#term = undefined;
    this.#inFlight = 0;
    this.#cases.clear();
  }

  /** When the next request is due. */
  nextDueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    if (this.#inFlight >= MAX_IN_FLIGHT) return dueMs;
    for (const item of this.#cases.values()) {
      if (item.inFlight === undefined) dueMs = Math.min(dueMs, item.nextAskMs);
    }
    return Math.max(dueMs, this.#allowedMs);
  }

  /** `deaths` must list all current deaths. The healer forgets any that are missing. */
  wake(now: number, deaths: readonly SlotDeath[]): readonly HealerOutput[] {
    if (this.#term === undefined || (this.#cases.size === 0 && deaths.length === 0)) return nothing;
    this.#track(now, deaths);
    const outputs: HealerOutput[] = [];
    for (const item of this.#due(now)) {
      if (this.#inFlight >= MAX_IN_FLIGHT || now < this.#allowedMs) break;
      this.#requests.spend(REQUEST_COST, now);
      this.#allowedMs = now + this.#requests.waitMs(REQUEST_COST, now);
      this.#request += 1;
      this.#inFlight += 1;
      item.inFlight = this.#request;
      const redeployment = { ...item.death, term: this.#term };
      outputs.push({ type: 'redeploy', request: this.#request, redeployment });
    }
    return outputs;
  }

  /**
   * Handles a response, or undefined if the control API was unreachable. Returns the request's death if it is
   * still tracked.
   */
  answered(now: number, request: number, answer: RedeploymentAnswer | undefined): SlotDeath | undefined {
    for (const item of this.#cases.values()) {
      if (item.inFlight !== request) continue;
      item.inFlight = undefined;
      this.#inFlight -= 1;
      const [firstMs, maxMs] = this.#timing.redeployRetryMs;
      const pauseMs = backoffMs({ firstMs, maxMs }, item.retries++);
      item.nextAskMs = now + (answer?.accepted ? this.#timing.redeployReminderMs : pauseMs);
      return item.death;
    }
    return undefined;
  }

  /** The cases that need a request: ring members first, then those that have waited longest. */
  #due(now: number): Case[] {
    if (now < this.#allowedMs) return [];
    const rank = ({ death }: Case) => (this.#isInRing(death.slot) ? 0 : 1);
    return [...this.#cases.values()]
      .filter(({ inFlight, nextAskMs }) => inFlight === undefined && nextAskMs <= now)
      .sort((a, b) => rank(a) - rank(b) || a.nextAskMs - b.nextAskMs);
  }

  #track(now: number, deaths: readonly SlotDeath[]): void {
    const present = new Set<string>();
    for (const death of deaths) {
      present.add(death.slot);
      const item = this.#cases.get(death.slot);
      if (item?.death.generation === death.generation) {
        item.death = death;
        continue;
      }
      if (item === undefined && this.#cases.size >= MAX_CASES) continue;
      if (item?.inFlight !== undefined) this.#inFlight -= 1;
      this.#cases.set(death.slot, { death, inFlight: undefined, nextAskMs: now, retries: 0 });
    }
    for (const [slot, item] of this.#cases) {
      if (present.has(slot)) continue;
      if (item.inFlight !== undefined) this.#inFlight -= 1;
      this.#cases.delete(slot);
    }
  }
}
