/** NodeHost's Clock, Random and Compute. */
import { createHmac, hash, randomFillSync } from 'node:crypto';
import { availableParallelism } from 'node:os';
import type { Clock, Compute, Random, Timer } from '../host.ts';

/** Maximum delay of `setTimeout`. A longer timer would fire immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** Runs a user callback, catching and reporting any exception. */
export type Guard = (callback: () => void) => void;

export class NodeClock implements Clock {
  readonly #guard: Guard;
  constructor(guard: Guard) {
    this.#guard = guard;
  }

  now(): number {
    return performance.now();
  }

  wallTime(): number {
    return Date.now();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    // Add 1 ms, because Node's timers can fire up to 1 ms early, which the Clock interface forbids.
    let leftMs = delayMs > 0 ? Math.ceil(delayMs) + 1 : 0;
    let timeout: NodeJS.Timeout;
    const arm = (): void => {
      const stepMs = Math.min(leftMs, MAX_DELAY_MS);
      leftMs -= stepMs;
      timeout = setTimeout(() => (leftMs > 0 ? arm() : this.#guard(callback)), stepMs);
    };
    arm();
    return { cancel: () => clearTimeout(timeout) };
  }
}

export const nodeRandom: Random = {
  bytes: (length) => randomFillSync(new Uint8Array(length)),
  float: Math.random,
};

export const nodeCompute: Compute = {
  hash: (algorithm, bytes) => new Uint8Array(hash(algorithm, bytes, 'buffer')),
  hmacSha256: (key, bytes) => new Uint8Array(createHmac('sha256', key).update(bytes).digest()),
  // One range is hashed on each core while the next one waits.
  parallelism: 2 * availableParallelism(),
};
