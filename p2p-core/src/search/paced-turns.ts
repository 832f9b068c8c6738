import type { Clock } from '../host/host.ts';

/** Shorter work needs no rest. */
const MIN_REST_MS = 10;
/** Work may only seem long because the process was suspended. */
const MAX_REST_MS = 2_000;

/**
 * Returns a function that runs blocking work in turns, and rests for as long as the work took. Otherwise a few
 * costly uploads that end together would keep a node from reporting, and the cluster would replace it.
 */
export function pacedTurns(clock: Clock): <T>(work: () => T) => Promise<T> {
  let rested: Promise<void> = Promise.resolve();
  return (work) => {
    let startMs = 0;
    const result = rested.then(() => {
      startMs = clock.now();
      return work();
    });
    const rest = async () => {
      const restMs = Math.min(MAX_REST_MS, clock.now() - startMs);
      if (restMs >= MIN_REST_MS) await new Promise<void>((resume) => clock.setTimer(restMs, resume));
    };
    rested = result.then(rest, rest);
    return result;
  };
}
