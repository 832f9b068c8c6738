/**
 * Limits the queries answered per source and the response bytes sent per IP address. Without limits, an
 * attacker could forge a source address and flood a victim with our responses.
 *
 * Each source hashes to a cell in a fixed-size table. The cell holds the theoretical arrival time of the
 * generic cell rate algorithm (ITU-T I.371), which is a token bucket in one number. Sources in the same cell
 * share one limit. The hash seed is secret, so an attacker cannot choose collisions. The table takes 2 KiB. With a
 * `TokenBucket` per cell and limit, it would take more memory than the rest of a simulated node.
 *
 * One limit applies per address and port. A higher one applies per IP address: many nodes may share an
 * address, but an attacker must not escape the limit by changing ports.
 */

import { type Address, mix, type Random } from '@skep/host';
import { hostKeyOf } from './endpoint.ts';

const CELLS = 256;
/**
 * A burst of responses may use this much of the byte allowance, because many nodes behind one address may
 * join at once.
 */
const ANSWER_BURST_MS = 8_000;
/** First octet of loopback addresses. */
const LOOPBACK = 127;
/** Hash salt that separates response counters from query counters. */
const ANSWERS = 0x5bd1e995;

/** How many queries a DHT node answers for one sender. */
export interface RateLimits {
  /** Limit per address and port. */
  readonly queriesPerSecond: number;
  /** The limit per IP address, as a multiple of `queriesPerSecond`. */
  readonly hostFactor: number;
  /** Burst size, in seconds of the allowed rate. */
  readonly burstSeconds: number;
  /** Limit on response bytes per IP address. Loopback addresses are exempt. */
  readonly answerBytesPerSecond: number;
}

export class RateLimiter {
  readonly #random: Random;
  readonly #limits: RateLimits;
  /** Allocated on the first query, to save memory on idle nodes. */
  #arrivalsMs: Float64Array | undefined;
  #seed = 0;

  constructor({ random }: { random: Random }, limits: RateLimits) {
    this.#random = random;
    this.#limits = limits;
  }

  /** Counts a query and returns true if it is within the limits. `source` must be an IP address. */
  allow(source: Address, nowMs: number): boolean {
    if (this.#arrivalsMs === undefined) {
      this.#arrivalsMs = new Float64Array(CELLS);
      this.#seed = (this.#random.float() * 0x1_0000_0000) | 0;
    }
    const { queriesPerSecond, hostFactor, burstSeconds } = this.#limits;
    const hostHash = mix(hostKeyOf(source.host) ^ this.#seed);
    const latestMs = nowMs + burstSeconds * 1000;
    const perHost = this.#next(mix(~hostHash), 1000 / (queriesPerSecond * hostFactor), nowMs);
    const perPort = this.#next(mix(hostHash ^ source.port), 1000 / queriesPerSecond, nowMs);
    // Count only if both limits allow it. Otherwise one host could fill every cell by changing ports.
    if (perHost.arrivalMs > latestMs || perPort.arrivalMs > latestMs) return false;
    this.#arrivalsMs[perHost.cell] = perHost.arrivalMs;
    this.#arrivalsMs[perPort.cell] = perPort.arrivalMs;
    return true;
  }

  /** Counts a response and returns true if it is within the byte limit. Call `allow` first. */
  allowAnswer(to: Address, bytes: number, nowMs: number): boolean {
    const ip = hostKeyOf(to.host);
    if (ip >>> 24 === LOOPBACK) return true;
    const { answerBytesPerSecond } = this.#limits;
    const hash = mix(mix(ip ^ this.#seed) ^ ANSWERS);
    const { cell, arrivalMs } = this.#next(hash, (bytes * 1000) / answerBytesPerSecond, nowMs);
    if (arrivalMs > nowMs + ANSWER_BURST_MS) return false;
    this.#arrivalsMs![cell] = arrivalMs;
    return true;
  }

  #next(hash: number, intervalMs: number, nowMs: number): { cell: number; arrivalMs: number } {
    const cell = hash & (CELLS - 1);
    return { cell, arrivalMs: Math.max(this.#arrivalsMs![cell]!, nowMs) + intervalMs };
  }
}
