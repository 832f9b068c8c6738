/** Rate measurement and rate limits. Callers pass in the current time. */
import { exp } from '@skep/host';
import type { Rate, TokenBucket } from '@skep/host/timing';

const FOLD_MS = 250;
const TIME_CONSTANT_MS = 5_000;

/**
 * An exponentially weighted average rate. It is updated at most every `FOLD_MS`, which keeps `add` cheap. A
 * new meter averages over its own age, so it is accurate from the first update.
 */
export class RateMeter {
  #rate = 0;
  #pending = 0;
  #foldedMs: number;
  readonly #startedMs: number;
  #total = 0;

  constructor(nowMs: number) {
    this.#foldedMs = nowMs;
    this.#startedMs = nowMs;
  }

  /** Total bytes added. */
  get total(): number {
    return this.#total;
  }

  add(bytes: number, nowMs: number): void {
    this.#total += bytes;
    if (nowMs - this.#foldedMs >= FOLD_MS) this.#fold(nowMs);
    this.#pending += bytes;
  }

  bytesPerSecond(nowMs: number): number {
    if (nowMs - this.#foldedMs >= FOLD_MS) this.#fold(nowMs);
    return this.#rate;
  }

  /** Like `bytesPerSecond`, but leaves the meter as it is. An observer would otherwise change later readings. */
  peek(nowMs: number): number {
    const elapsed = nowMs - this.#foldedMs;
    if (elapsed < FOLD_MS) return this.#rate;
    const memory = Math.min(TIME_CONSTANT_MS, nowMs - this.#startedMs);
    const weight = memory <= elapsed ? 1 : 1 - exp(-elapsed / memory);
    const rate = this.#rate + ((this.#pending * 1000) / elapsed - this.#rate) * weight;
    return rate < 1 ? 0 : rate;
  }

  #fold(nowMs: number): void {
    this.#rate = this.peek(nowMs);
    this.#pending = 0;
    this.#foldedMs = nowMs;
  }
}

export type RateReading = Omit<RateMeter, 'add'>;

const BURST_MS = 100;

/** The rate of a payload limit. Infinity means unlimited. */
export function byteRate(bytesPerSecond: number): Rate {
  return { perSecond: bytesPerSecond, burst: Math.max(1, (bytesPerSecond * BURST_MS) / 1000) };
}

/** Large enough to send the metadata of a very large torrent at once. */
const METADATA_BURST_BYTES = 32 * 2 ** 20;

/**
 * The rate at which a node with this upload limit sends metadata (BEP 9). Without one, a stranger could fetch it again and again
 * at full speed. Metadata has its own allowance, because new peers would otherwise never get any from a busy seed.
 */
export function metadataRate(uploadBytesPerSecond: number): Rate {
  return { perSecond: uploadBytesPerSecond, burst: METADATA_BURST_BYTES };
}

/** Payload rate limits. Infinity means unlimited. */
export interface RateLimits {
  readonly uploadBytesPerSecond: number;
  readonly downloadBytesPerSecond: number;
}

/**
 * Applies several limits together, such as the node's and the torrent's. While every balance is positive, a caller
 * may spend any amount, and later refills repay the debt. This keeps the long-term rate exact for any block size.
 */
export class RateLimit {
  readonly #buckets: readonly TokenBucket[];

  constructor(...buckets: TokenBucket[]) {
    this.#buckets = buckets;
  }

  /** Time until spending is allowed: 0 for now, Infinity for never. */
  waitMs(nowMs: number): number {
    let wait = 0;
    for (const bucket of this.#buckets) {
      if (bucket.available(nowMs) <= 0) wait = Math.max(wait, bucket.waitMs(1, nowMs));
    }
    return wait;
  }

  spend(bytes: number, nowMs: number): void {
    for (const bucket of this.#buckets) bucket.spend(bytes, nowMs);
  }

  /** Changes the last bucket, which is the torrent's own. */
  setOwnRate(rateBytesPerSecond: number, nowMs: number): void {
    this.#buckets.at(-1)!.setRate(byteRate(rateBytesPerSecond), nowMs);
  }

  /** The lowest limit. Infinity means unlimited. */
  get rateBytesPerSecond(): number {
    let rate = Infinity;
    for (const bucket of this.#buckets) rate = Math.min(rate, bucket.rate.perSecond);
    return rate;
  }

  get isUnlimited(): boolean {
    return this.rateBytesPerSecond === Infinity;
  }
}
