import { type Random, shuffle } from '@skep/host';
import { backoffMs } from '@skep/host/timing';
import type { AnnounceEvent } from './messages.ts';

/** An announce to send. Pass the same object to `succeeded` or `failed`. */
export interface Announce {
  readonly url: string;
  readonly event: AnnounceEvent | undefined;
}

interface Tracker {
  readonly url: string;
  /** The tracker has received `started`, or may have. */
  started: boolean;
  /** We still have to send `completed`. */
  needsCompleted: boolean;
}

/** Used if the tracker's response has no interval. */
const DEFAULT_INTERVAL_MS = 30 * 60_000;
/** Limits for the intervals that trackers request. */
const MIN_INTERVAL_MS = 30_000;
const MAX_INTERVAL_MS = 24 * 3_600_000;
/** The delay after a round in which every tracker failed, before jitter. */
const retryBackoff = { firstMs: 15_000, maxMs: 30 * 60_000 };

/**
 * Decides when to announce, and to which tracker (BEP 3 and 12). This state machine does no I/O.
 *
 * Trackers are grouped in tiers and shuffled within each tier. Each round tries them in order until one
 * responds. That tracker moves to the front of its tier. If all fail, the retry delay doubles. Jitter keeps a
 * whole swarm from contacting a recovering tracker at the same moment.
 *
 * Each tracker that we use receives `started` first, `completed` if the download finishes, and `stopped`
 * last.
 */
export class AnnounceSchedule {
  readonly #tiers: readonly Tracker[][];
  readonly #random: Random;
  /** Index in `#order()` of the next tracker to try. */
  #cursor = 0;
  #failedRounds = 0;
  #dueAt: number;
  #inFlight: { readonly announce: Announce; readonly tracker: Tracker } | undefined;
  /** The announces that remain after `stop`. Undefined until then. */
  #finalAnnounces: { readonly tracker: Tracker; readonly event: AnnounceEvent }[] | undefined;

  /** The first announce is due at `now`. `random` is used for shuffling and jitter. */
  constructor(components: { readonly random: Random }, tiers: readonly (readonly string[])[], now: number) {
    this.#random = components.random;
    this.#tiers = tiers.map((tier) => {
      const trackers = tier.map((url) => ({ url, started: false, needsCompleted: false }));
      return shuffle(this.#random, trackers);
    });
    this.#dueAt = now;
  }

  /** Time of the next announce. Infinity while one is in flight or if none remain. */
  get dueAt(): number {
    if (this.#inFlight !== undefined) return Number.POSITIVE_INFINITY;
    if (this.#finalAnnounces !== undefined)
      return this.#finalAnnounces.length > 0 ? 0 : Number.POSITIVE_INFINITY;
    return this.#order().length > 0 ? this.#dueAt : Number.POSITIVE_INFINITY;
  }

  /** Returns the announce that is due, if any. Report its result with `succeeded` or `failed`. */
  next(now: number): Announce | undefined {
    if (now < this.dueAt) return undefined;
    let tracker: Tracker;
    let event: AnnounceEvent | undefined;
    if (this.#finalAnnounces !== undefined) {
      ({ tracker, event } = this.#finalAnnounces.shift()!);
    } else {
      tracker = this.#order()[this.#cursor]!;
      event = !tracker.started ? 'started' : tracker.needsCompleted ? 'completed' : undefined;
    }
    const announce = { url: tracker.url, event };
    this.#inFlight = { announce, tracker };
    return announce;
  }

  /** Records a response. Ignores announces that are no longer in flight. */
  succeeded(
    announce: Announce,
    now: number,
    response: { readonly intervalMs?: number; readonly minIntervalMs?: number } = {},
  ): void {
    const tracker = this.#settle(announce);
    if (tracker === undefined || this.#finalAnnounces !== undefined) return;
    if (announce.event === 'started') tracker.started = true;
    if (announce.event === 'completed') tracker.needsCompleted = false;
    this.#moveToFront(tracker);
    this.#cursor = 0;
    this.#failedRounds = 0;

    const minIntervalMs = bounded(response.minIntervalMs ?? MIN_INTERVAL_MS, MIN_INTERVAL_MS);
    const intervalMs = bounded(response.intervalMs ?? DEFAULT_INTERVAL_MS, minIntervalMs);
    // Send `completed` at once if the download finished while this announce was in flight.
    this.#dueAt = tracker.needsCompleted ? now : now + intervalMs;
  }

  /** Records a failure and moves on to the next tracker. */
  failed(announce: Announce, now: number): void {
    const tracker = this.#settle(announce);
    if (tracker === undefined || this.#finalAnnounces !== undefined) return;
    this.#cursor++;
    this.#dueAt = now;
    if (this.#cursor < this.#order().length) return;
    const pauseMs = backoffMs(retryBackoff, this.#failedRounds);
    this.#cursor = 0;
    this.#failedRounds++;
    this.#dueAt = now + pauseMs * (0.75 + this.#random.float() / 2);
  }

  /**
   * Schedules an announce now, unless backing off. Each started tracker gets `completed` in its next
   * announce.
   */
  completed(now: number): void {
    let isNeeded = false;
    for (const tracker of this.#order()) {
      // Trackers that have not received `started` need no `completed`: they will see from left=0 that we are
      // a seed.
      tracker.needsCompleted = tracker.started || this.#inFlight?.tracker === tracker;
      isNeeded ||= tracker.needsCompleted;
    }
    if (isNeeded && this.#failedRounds === 0) this.#dueAt = Math.min(this.#dueAt, now);
  }

  /** Queues `stopped` for each tracker that may have received `started`, after any pending `completed`. */
  stop(): void {
    if (this.#finalAnnounces !== undefined) return;
    if (this.#inFlight !== undefined) this.#inFlight.tracker.started = true;
    this.#inFlight = undefined;
    this.#finalAnnounces = this.#order()
      .filter((tracker) => tracker.started)
      .flatMap((tracker) => [
        ...(tracker.needsCompleted ? [{ tracker, event: 'completed' as const }] : []),
        { tracker, event: 'stopped' as const },
      ]);
  }

  #order(): readonly Tracker[] {
    return this.#tiers.flat();
  }

  #settle(announce: Announce): Tracker | undefined {
    if (this.#inFlight?.announce !== announce) return undefined;
    const { tracker } = this.#inFlight;
    this.#inFlight = undefined;
    return tracker;
  }

  #moveToFront(tracker: Tracker): void {
    const tier = this.#tiers.find((candidates) => candidates.includes(tracker))!;
    tier.splice(tier.indexOf(tracker), 1);
    tier.unshift(tracker);
  }
}

function bounded(intervalMs: number, minMs: number): number {
  return Math.min(MAX_INTERVAL_MS, Math.max(minMs, intervalMs));
}
