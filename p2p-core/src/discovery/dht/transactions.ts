/**
 * Tracks pending queries. A response must have the right transaction id and come from the queried address.
 *
 * Each query has two timeouts. The short one adapts to measured round-trip times, as in TCP (RFC 6298). After
 * it, the query is slow: the caller continues with other nodes but still accepts a late response. After the
 * long timeout, the query has failed.
 */
import type { Address, Random } from '@skep/host';
import { hostKeyOf, isSameAddress, NO_HOST } from './endpoint.ts';
import { readWord, writeWord } from './node-id.ts';

const TRANSACTION_ID_LENGTH = 4;

export const RESPONSE_TIMEOUT_MS = 4_000;

const INITIAL_SLOW_AFTER_MS = 500;
const MIN_SLOW_AFTER_MS = 50;
const MAX_SLOW_AFTER_MS = 2_000;
/** G in RFC 6298. Without it, a steady round-trip time makes punctual responses count as slow. */
const MIN_MARGIN_MS = 10;

/**
 * Normal lookups never need this many pending queries. The limit keeps attackers from making us flood others.
 */
export const MAX_OUTSTANDING = 512;

/** Number of random transaction ids to generate per call to the Host. */
const BATCH = 32;

export interface Transaction<T> {
  /** The transaction id as a number. */
  readonly key: number;
  readonly address: Address;
  readonly context: T;
  readonly sentAtMs: number;
  isSlow: boolean;
}

export interface Expired<T> {
  readonly slow: readonly Transaction<T>[];
  readonly failed: readonly Transaction<T>[];
}

export class Transactions<T> {
  readonly #random: Random;
  /** Oldest first. */
  readonly #outstanding: Transaction<T>[] = [];
  readonly #unusedKeys: number[] = [];
  #smoothedMs = 0;
  #variationMs = 0;
  #slowAfterMs = INITIAL_SLOW_AFTER_MS;

  constructor({ random }: { random: Random }) {
    this.#random = random;
  }

  get outstanding(): number {
    return this.#outstanding.length;
  }

  /** Time after which a query counts as slow. Changes also apply to pending queries. */
  get slowAfterMs(): number {
    return this.#slowAfterMs;
  }

  /**
   * Opens a transaction and returns its id, which is random so that attackers cannot guess it.
   * Returns undefined if too many are open or the address is invalid.
   */
  begin(address: Address, context: T, nowMs: number): Uint8Array | undefined {
    if (this.#outstanding.length >= MAX_OUTSTANDING || hostKeyOf(address.host) === NO_HOST) return undefined;
    const key = this.#drawKey();
    this.#outstanding.push({ key, address, context, sentAtMs: nowMs, isSlow: false });
    const id = new Uint8Array(TRANSACTION_ID_LENGTH);
    writeWord(key, id, 0);
    return id;
  }

  /** Closes and returns the transaction that matches a response, if there is one. */
  match(id: Uint8Array, from: Address, nowMs: number): Transaction<T> | undefined {
    if (id.length !== TRANSACTION_ID_LENGTH) return undefined;
    const key = readWord(id, 0);
    const index = this.#outstanding.findIndex(
      (other) => other.key === key && isSameAddress(other.address, from),
    );
    if (index < 0) return undefined;
    const transaction = this.#outstanding.splice(index, 1)[0]!;
    this.#measure(nowMs - transaction.sentAtMs);
    return transaction;
  }

  /** The next time to call `expire`, or undefined if no query is pending. */
  nextDeadlineMs(): number | undefined {
    let earliestMs: number | undefined;
    for (const { isSlow, sentAtMs } of this.#outstanding) {
      const deadlineMs = sentAtMs + (isSlow ? RESPONSE_TIMEOUT_MS : this.#slowAfterMs);
      if (earliestMs === undefined || deadlineMs < earliestMs) earliestMs = deadlineMs;
    }
    return earliestMs;
  }

  /** Closes timed-out transactions, marks newly slow ones, and returns both. */
  expire(nowMs: number): Expired<T> {
    const slow: Transaction<T>[] = [];
    const failed: Transaction<T>[] = [];
    for (const transaction of this.#outstanding) {
      if (nowMs >= transaction.sentAtMs + RESPONSE_TIMEOUT_MS) failed.push(transaction);
      else if (!transaction.isSlow && nowMs >= transaction.sentAtMs + this.#slowAfterMs) {
        transaction.isSlow = true;
        slow.push(transaction);
      }
    }
    // The list is sorted by start time, so the failed transactions are at the front.
    this.#outstanding.splice(0, failed.length);
    return { slow, failed };
  }

  clear(): void {
    this.#outstanding.length = 0;
  }

  #drawKey(): number {
    if (this.#unusedKeys.length === 0) {
      const bytes = this.#random.bytes(BATCH * TRANSACTION_ID_LENGTH);
      for (let at = bytes.length - 4; at >= 0; at -= 4) this.#unusedKeys.push(readWord(bytes, at));
    }
    const key = this.#unusedKeys.pop()!;
    return this.#outstanding.some((other) => other.key === key) ? this.#drawKey() : key;
  }

  /**
   * Updates the threshold for slow queries (RFC 6298, section 2). MIN_SLOW_AFTER_MS replaces the RFC's
   * minimum of one second.
   */
  #measure(roundTripMs: number): void {
    if (this.#smoothedMs === 0) {
      this.#smoothedMs = roundTripMs;
      this.#variationMs = roundTripMs / 2;
    } else {
      this.#variationMs += (Math.abs(this.#smoothedMs - roundTripMs) - this.#variationMs) / 4;
      this.#smoothedMs += (roundTripMs - this.#smoothedMs) / 8;
    }
    const waitMs = this.#smoothedMs + Math.max(4 * this.#variationMs, MIN_MARGIN_MS);
    this.#slowAfterMs = Math.min(Math.max(waitMs, MIN_SLOW_AFTER_MS), MAX_SLOW_AFTER_MS);
  }
}
