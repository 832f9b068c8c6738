/**
 * A node gets a token in a get_peers response and must send it back to announce (BEP 5). This proves that the
 * node controls its source address. A token is a keyed hash of the address, so tokens need no storage.
 */

import type { Compute, Random } from '@skep/host';
import { concatBytes, equalBytes } from '@skep/host/bytes';
import { compactEndpoint } from '../endpoint.ts';

/** Interval between secret rotations. The previous secret stays valid, so a token lasts 5 to 10 minutes. */
export const TOKEN_SECRET_LIFETIME_MS = 5 * 60_000;

const TOKEN_LENGTH = 8;
const SECRET_LENGTH = 16;

export class Tokens {
  readonly #random: Random;
  readonly #compute: Compute;
  #current: Uint8Array | undefined;
  #previous: Uint8Array | undefined;
  #rotatedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ random, compute }: { random: Random; compute: Compute }) {
    this.#compute = compute;
    this.#random = random;
  }

  /** Returns the 8-byte token for an IP address. */
  issue(host: string, nowMs: number): Uint8Array {
    this.#rotate(nowMs);
    return this.#hash(this.#current!, host);
  }

  /** Whether `token` was issued to this IP address under the current secret or the one before. */
  verify(token: Uint8Array, host: string, nowMs: number): boolean {
    if (token.length !== TOKEN_LENGTH) return false;
    this.#rotate(nowMs);
    return (
      equalBytes(token, this.#hash(this.#current!, host)) ||
      (this.#previous !== undefined && equalBytes(token, this.#hash(this.#previous, host)))
    );
  }

  /** Rotates on demand, so that an idle node needs no timer. */
  #rotate(nowMs: number): void {
    const ageMs = nowMs - this.#rotatedAtMs;
    if (this.#current !== undefined && ageMs < TOKEN_SECRET_LIFETIME_MS) return;
    const isStillValid = ageMs < 2 * TOKEN_SECRET_LIFETIME_MS;
    this.#previous = isStillValid ? this.#current : undefined;
    this.#current = this.#random.bytes(SECRET_LENGTH);
    this.#rotatedAtMs = isStillValid ? this.#rotatedAtMs + TOKEN_SECRET_LIFETIME_MS : nowMs;
  }

  /** Collisions do not help to forge a token, and the input's fixed length rules out extending it. SHA-1 is enough. */
  #hash(secret: Uint8Array, host: string): Uint8Array {
    const digest = this.#compute.hash('sha1', concatBytes([secret, compactEndpoint({ host, port: 1 })]));
    return digest.slice(0, TOKEN_LENGTH);
  }
}
