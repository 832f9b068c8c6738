/** A trial is a check with a timeout. It tracks its current step so that a timeout error can name it. */
import type { Clock } from '@skep/host';

/** The check failed. `message` is shown to the user. */
export class TrialFailure extends Error {
  override readonly name = 'TrialFailure';
}

/** The check does not apply. `message` explains why. */
export class TrialSkipped extends Error {
  override readonly name = 'TrialSkipped';
}

export class Trial {
  /** Aborted on timeout or cancellation. */
  readonly signal: AbortSignal;
  #awaited = 'the check to finish';

  constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  /** Names the current step for the timeout message, such as `a response from bootstrap-2@1`. */
  awaits(what: string): void {
    this.#awaited = what;
  }

  get awaited(): string {
    return this.#awaited;
  }

  /** Settles like `promise`, but rejects as soon as the trial is aborted. */
  unlessAborted<T>(promise: Promise<T>): Promise<T> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      const onAbort = () => reject(signal.reason);
      if (signal.aborted) onAbort();
      else signal.addEventListener('abort', onAbort, { once: true });
      // Attach handlers even after an abort, to prevent an unhandled rejection.
      promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
    });
  }
}

/**
 * Runs `work` and returns its result. Rejects with TrialFailure after `limitMs`, even if `work` ignores the
 * signal. Rejects with the reason of `outer` if that signal aborts.
 */
export async function tryWithin<T>(
  clock: Clock,
  limitMs: number,
  outer: AbortSignal,
  work: (trial: Trial) => Promise<T>,
): Promise<T> {
  const own = new AbortController();
  const trial = new Trial(own.signal);
  const onOuter = () => own.abort(outer.reason);
  if (outer.aborted) onOuter();
  outer.addEventListener('abort', onOuter);
  const timer = clock.setTimer(limitMs, () =>
    own.abort(new TrialFailure(`Timed out after ${limitMs / 1_000} s waiting for ${trial.awaited}.`)),
  );
  try {
    return await trial.unlessAborted(work(trial));
  } finally {
    timer.cancel();
    outer.removeEventListener('abort', onOuter);
  }
}
