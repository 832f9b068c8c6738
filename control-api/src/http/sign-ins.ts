/**
 * Lets a browser act as the admin without the admin token. A link carries a code that works once, so a link in a
 * log or in the browser's history is useless after its first use. Sessions live only in memory, so a program that
 * takes the port of a dead control API gains nothing from their tokens.
 */
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { ProblemError } from '../decisions/problem-error.ts';
import { hashText } from './credentials.ts';

const CODE_LIFE_MS = 3_600_000;
/** Above this number of codes or sessions, the oldest one ends. */
const MAX_KEPT = 1_000;

export class SignIns {
  readonly #host: Host;
  /** Maps the hash of each code to the time at which it expires. */
  readonly #codes = new Map<string, number>();
  readonly #tokenHashes = new Set<string>();

  constructor(host: Host) {
    this.#host = host;
  }

  createCode(): string {
    const code = this.#newSecret(this.#codes);
    this.#codes.set(hashText(this.#host.compute, code), this.#host.clock.now() + CODE_LIFE_MS);
    return code;
  }

  /** Returns a session token. Throws ProblemError `unauthorized`. */
  redeem(code: string): string {
    const hash = hashText(this.#host.compute, code);
    const untilMs = this.#codes.get(hash) ?? Number.NEGATIVE_INFINITY;
    this.#codes.delete(hash);
    if (this.#host.clock.now() > untilMs) {
      const detail = 'This link was used before, or it has expired. `skep status` prints a new one.';
      throw new ProblemError({ code: 'unauthorized', detail });
    }
    const token = this.#newSecret(this.#tokenHashes);
    this.#tokenHashes.add(hashText(this.#host.compute, token));
    return token;
  }

  end(token: string): void {
    this.#tokenHashes.delete(hashText(this.#host.compute, token));
  }

  hasSession(tokenHash: string): boolean {
    return this.#tokenHashes.has(tokenHash);
  }

  #newSecret(kept: Set<string> | Map<string, number>): string {
    if (kept.size >= MAX_KEPT) kept.delete(kept.keys().next().value!);
    return toHex(this.#host.random.bytes(32));
  }
}
