/**
 * A node gets a token in a get_peers response and must send it back to announce (BEP 5). This proves that the
 * node controls its source address. A token is a keyed hash of the address, so tokens need no storage.
 */
import { equalBytes } from '../../bytes.ts';
import { parseIp } from '../../host/address.ts';
import type { Random } from '../../host/host.ts';
import { familyOf, hostKeyOf } from './endpoint.ts';
import { writeWord } from './node-id.ts';
import { SIPHASH_KEY_LENGTH, sipHash } from './siphash.ts';

/** Interval between secret rotations. The previous secret stays valid, so a token lasts 5 to 10 minutes. */
export const TOKEN_SECRET_LIFETIME_MS = 5 * 60_000;

const TOKEN_LENGTH = 8;

export class Tokens {
  readonly #random: Random;
  #current: Uint8Array | undefined;
  #previous: Uint8Array | undefined;
  #rotatedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ random }: { random: Random }) {
    this.#random = random;
  }

  /** Returns the 8-byte token for an IP address. The next call overwrites the buffer. */
  issue(host: string, nowMs: number): Uint8Array {
    this.#rotate(nowMs);
    return this.#hash(this.#current!, host, issued);
  }

  /** Whether `token` was issued to this IP address under the current secret or the one before. */
  verify(token: Uint8Array, host: string, nowMs: number): boolean {
    if (token.length !== TOKEN_LENGTH) return false;
    this.#rotate(nowMs);
    return (
      equalBytes(token, this.#hash(this.#current!, host, expected)) ||
      (this.#previous !== undefined && equalBytes(token, this.#hash(this.#previous, host, expected)))
    );
  }

  /** Rotates on demand, so that an idle node needs no timer. */
  #rotate(nowMs: number): void {
    const ageMs = nowMs - this.#rotatedAtMs;
    if (this.#current !== undefined && ageMs < TOKEN_SECRET_LIFETIME_MS) return;
    const isStillValid = ageMs < 2 * TOKEN_SECRET_LIFETIME_MS;
    this.#previous = isStillValid ? this.#current : undefined;
    this.#current = this.#random.bytes(SIPHASH_KEY_LENGTH);
    this.#rotatedAtMs = isStillValid ? this.#rotatedAtMs + TOKEN_SECRET_LIFETIME_MS : nowMs;
  }

  #hash(secret: Uint8Array, host: string, out: Uint8Array): Uint8Array {
    writeWord(hostKeyOf(host), input, 0);
    sipHash(secret, familyOf(host) === 4 ? input : parseIp(host)!, out);
    return out;
  }
}

/** Shared scratch buffers. Each result is compared or sent before the next call. */
const issued = new Uint8Array(TOKEN_LENGTH);
const expected = new Uint8Array(TOKEN_LENGTH);
const input = new Uint8Array(4);
