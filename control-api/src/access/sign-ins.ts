/**
 * Lets a browser act with a token's name and role, without that token. A link carries a code that works once, so a link in a
 * log or in the browser's history is useless after its first use. Sessions live only in memory, so a program that
 * takes the port of a dead control API gains nothing from their tokens.
 */
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { hashText } from './credentials.ts';
import type { Grant } from './tokens.ts';

const CODE_LIFE_MS = 3_600_000;
/** Above this number of codes or sessions of one token, its oldest one ends. */
const MAX_KEPT = 1_000;

/** By the hash of a code or of a session's token. */
type Secrets = Map<string, { readonly grant: Grant; readonly untilMs: number }>;

export class SignIns {
  readonly #host: Host;
  readonly #codes: Secrets = new Map();
  readonly #sessions: Secrets = new Map();

  constructor(host: Host) {
    this.#host = host;
  }

  createCode(grant: Grant): string {
    return this.#newSecret(this.#codes, grant, CODE_LIFE_MS);
  }

  /** Returns a session's token. Throws ProblemError `unauthorized`. */
  redeem(code: string): { token: string; grant: Grant } {
    const hash = hashText(this.#host.compute, code);
    const known = this.#codes.get(hash);
    this.#codes.delete(hash);
    if (known === undefined || this.#host.clock.now() > known.untilMs) {
      const detail = 'This link was used before, or it has expired. `skep status` prints a new one.';
      throw new ProblemError({ code: 'unauthorized', detail });
    }
    const { grant } = known;
    grant.ended.throwIfAborted();
    return { token: this.#newSecret(this.#sessions, grant, Infinity), grant };
  }

  end(token: string): void {
    this.#sessions.delete(hashText(this.#host.compute, token));
  }

  /** The grant may have ended. */
  grantOf(tokenHash: string): Grant | undefined {
    return this.#sessions.get(tokenHash)?.grant;
  }

  #newSecret(kept: Secrets, grant: Grant, lifeMs: number): string {
    for (const [hash, other] of kept) if (other.grant.ended.aborted) kept.delete(hash);
    const own = [...kept].filter(([, other]) => other.grant === grant);
    if (own.length >= MAX_KEPT) kept.delete(own[0]![0]);
    const secret = toHex(this.#host.random.bytes(32));
    kept.set(hashText(this.#host.compute, secret), { grant, untilMs: this.#host.clock.now() + lifeMs });
    return secret;
  }
}
