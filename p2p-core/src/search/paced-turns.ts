import type { Clock } from '../host/host.ts';
import { IndexError } from './errors.ts';

/** Shorter rests add up until they reach this length. */
const MIN_REST_MS = 10;
/** Work may only seem long because the process was suspended. */
const MAX_REST_MS = 2_000;

/**
 * Runs blocking work in turns, and rests for as long as the work took. Otherwise costly requests that end
 * together would keep a node from reporting, and the cluster would replace it.
 */
export class PacedTurns {
  readonly #clock: Clock;
  /** The waiting turns, in order of arrival. */
  readonly #turns = new Set<() => Promise<void>>();
  #owedRestMs = 0;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects with IndexError `unavailable` if `signal` aborts before the work starts. */
  run<T>(signal: AbortSignal, work: () => T | Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const turn = () => {
      signal.removeEventListener('abort', leave);
      return new Promise<T>((done) => done(work())).then(resolve, reject);
    };
    // Abandoned requests must not pile up, because the limit on connections no longer counts them.
    const leave = () => {
      this.#turns.delete(turn);
      reject(new IndexError('unavailable', 'The caller has left.'));
    };
    this.#turns.add(turn);
    signal.addEventListener('abort', leave);
    if (signal.aborted) leave();
    if (!this.#isRunning) void this.#runAll();
    return promise;
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    for (const turn of this.#turns) {
      this.#turns.delete(turn);
      const startMs = this.#clock.now();
      await turn();
      this.#owedRestMs += Math.min(MAX_REST_MS, this.#clock.now() - startMs);
      if (this.#owedRestMs < MIN_REST_MS) continue;
      await new Promise<void>((resume) => this.#clock.setTimer(this.#owedRestMs, resume));
      this.#owedRestMs = 0;
    }
    this.#isRunning = false;
  }
}
