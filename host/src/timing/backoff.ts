import type { Random } from '../host.ts';

/** Exponential backoff: the delay starts at `firstMs` and doubles with each retry, up to `maxMs`. */
export interface Backoff {
  readonly firstMs: number;
  readonly maxMs: number;
}

/**
 * Returns the delay before a retry. `retries` counts the earlier retries, so it starts at 0.
 *
 * With `jitter`, the delay is shortened by a random amount of up to half. Otherwise callers that failed together
 * would retry together.
 */
export function backoffMs({ firstMs, maxMs }: Backoff, retries: number, jitter?: Random): number {
  const delayMs = Math.min(maxMs, firstMs * 2 ** retries);
  return jitter === undefined ? delayMs : delayMs * (0.5 + jitter.float() / 2);
}
