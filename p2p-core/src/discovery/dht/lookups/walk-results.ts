/**
 * Remembers how near to a target the walks got. By chance, about a third of all targets lie in a sparse region. A
 * client looks up the same targets again and again, and would otherwise repeat their walks each time.
 */
import type { Clock } from '@skep/host';
import { readWord } from '../node-id.ts';

/** Shorter than the 15 minutes between regular announcements, so that each of those is checked. */
const LIFETIME_MS = 10 * 60_000;
const MAX_TARGETS = 1_024;

export class WalkResults {
  readonly #clock: Clock;
  /** By the first 32 bits of the target, because distances use only those. Oldest first. */
  #results: Map<number, { reach: number; atMs: number }> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `reach` is the distance of the 8th nearest node, as a share of the id space. */
  record(target: Uint8Array, reach: number): void {
    const key = readWord(target, 0);
    this.#results ??= new Map();
    this.#results.delete(key);
    if (this.#results.size === MAX_TARGETS) this.#results.delete(this.#results.keys().next().value!);
    this.#results.set(key, { reach, atMs: this.#clock.now() });
  }

  /** Whether a lookup with this reach got at least as near as recent walks did. */
  confirms(target: Uint8Array, reach: number): boolean {
    const result = this.#results?.get(readWord(target, 0));
    return result !== undefined && reach <= result.reach && this.#clock.now() - result.atMs < LIFETIME_MS;
  }
}
