/**
 * A pure state machine that acquires and renews the lease. An elected node acts as the leader only after the
 * control API grants the lease, and stops before the lease can expire.
 *
 * The node measures the lease on its own monotonic clock, from the moment it sent the request. It uses only
 * 80% of the duration, to allow for clock drift. The control API grants a new lease only for a higher term,
 * and a renewal only to the lease holder.
 */
import type { RingTiming } from '../timing.ts';

export type LeaseAnswer =
  | { readonly granted: true; readonly term: number; readonly durationMs: number }
  /** `term` is the lease's current term. */
  | { readonly granted: false; readonly term: number };

export type LeadershipOutput =
  /** A lease request. Pass the response and `request` to `answered`. */
  | {
      readonly type: 'lease';
      readonly method: 'acquire' | 'renew';
      readonly term: number;
      readonly request: number;
    }
  | { readonly type: 'granted'; readonly term: number; readonly durationMs: number }
  | { readonly type: 'refused'; readonly term: number; readonly currentTerm: number }
  | { readonly type: 'lost'; readonly term: number; readonly reason: string };

const USED_FRACTION = 0.8;
const RENEW_FRACTION = 1 / 3;
const nothing: readonly LeadershipOutput[] = [];

interface Tenure {
  readonly term: number;
  readonly sinceMs: number;
  grants: number;
  /** The most recent grant, or undefined before the first. */
  grant: { readonly sentMs: number; readonly durationMs: number } | undefined;
  nextAskMs: number;
  method: 'acquire' | 'renew';
  /** A request got no response, so this node may already hold the lease. */
  outcomeUnknown: boolean;
  inFlight: { readonly request: number; readonly sentMs: number } | undefined;
}

export class Leadership {
  readonly #timing: RingTiming;
  #tenure: Tenure | undefined;
  #request = 0;

  constructor(timing: RingTiming) {
    this.#timing = timing;
  }

  /** Whether this node may act as the leader at `now`. Check this before every action. */
  mayAct(now: number): boolean {
    const grant = this.#tenure?.grant;
    return grant !== undefined && now < grant.sentMs + grant.durationMs * USED_FRACTION;
  }

  /** Time until the lease expires, or 0 if there is no lease. */
  remainingMs(now: number): number {
    const grant = this.#tenure?.grant;
    return grant === undefined ? 0 : Math.max(0, grant.sentMs + grant.durationMs - now);
  }

  /** How many times this lease has been granted, including renewals. */
  get grants(): number {
    return this.#tenure?.grants ?? 0;
  }

  /** When to call `wake` next. */
  nextDueMs(): number {
    const tenure = this.#tenure;
    if (tenure === undefined) return Number.POSITIVE_INFINITY;
    const { grant, sinceMs, inFlight, nextAskMs } = tenure;
    const endMs =
      grant === undefined
        ? sinceMs + this.#timing.acquireTimeoutMs
        : grant.sentMs + grant.durationMs * USED_FRACTION;
    return inFlight === undefined ? Math.min(endMs, nextAskMs) : endMs;
  }

  elected(now: number, term: number): readonly LeadershipOutput[] {
    this.#tenure = {
      term,
      sinceMs: now,
      grants: 0,
      grant: undefined,
      nextAskMs: now,
      method: 'acquire',
      outcomeUnknown: false,
      inFlight: undefined,
    };
    return this.wake(now);
  }

  stop(): void {
    this.#tenure = undefined;
  }

  wake(now: number): readonly LeadershipOutput[] {
    const tenure = this.#tenure;
    if (tenure === undefined) return nothing;
    if (tenure.grant !== undefined && !this.mayAct(now)) {
      return this.#end(tenure, 'the lease could not be renewed in time');
    }
    if (tenure.grant === undefined && now >= tenure.sinceMs + this.#timing.acquireTimeoutMs) {
      return this.#end(tenure, 'the control API could not be reached');
    }
    if (tenure.inFlight !== undefined || now < tenure.nextAskMs) return nothing;
    this.#request += 1;
    tenure.inFlight = { request: this.#request, sentMs: now };
    return [{ type: 'lease', method: tenure.method, term: tenure.term, request: this.#request }];
  }

  /** `answer` is undefined if the control API was unreachable or the request timed out. */
  answered(now: number, request: number, answer: LeaseAnswer | undefined): readonly LeadershipOutput[] {
    const tenure = this.#tenure;
    if (tenure === undefined || tenure.inFlight?.request !== request) return nothing;
    const { sentMs } = tenure.inFlight;
    tenure.inFlight = undefined;
    if (answer === undefined) {
      tenure.outcomeUnknown = true;
      tenure.nextAskMs = now + this.#timing.leaseRetryMs;
      return this.wake(now);
    }
    if (answer.granted && answer.term === tenure.term) {
      const first = tenure.grant === undefined;
      tenure.grants += 1;
      tenure.grant = { sentMs, durationMs: answer.durationMs };
      tenure.method = 'renew';
      tenure.nextAskMs = sentMs + answer.durationMs * RENEW_FRACTION;
      if (!this.mayAct(now)) return this.#end(tenure, 'the grant came too late to be used');
      return first ? [{ type: 'granted', term: tenure.term, durationMs: answer.durationMs }] : nothing;
    }
    if (tenure.method === 'acquire' && tenure.outcomeUnknown && answer.term === tenure.term) {
      // The unanswered request may have succeeded. Find out by renewing, which only the lease holder can do.
      tenure.method = 'renew';
      tenure.nextAskMs = now;
      return this.wake(now);
    }
    this.#tenure = undefined;
    return [{ type: 'refused', term: tenure.term, currentTerm: answer.term }];
  }

  #end(tenure: Tenure, reason: string): readonly LeadershipOutput[] {
    this.#tenure = undefined;
    return [{ type: 'lost', term: tenure.term, reason }];
  }
}
