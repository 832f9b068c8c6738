/** The one restart loop for local control APIs: the daemon, a service's daemon, and that of a demo or run. */
import type { Clock } from '@skep/host';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import { describeFailure } from '../basics/failure.ts';

export interface Supervised {
  /** False once the control API has been stopped on purpose. */
  isWanted(): boolean;
  isRunning(): boolean;
  /** Starts the control API again. A rejection counts as another crash. */
  restart(): Promise<unknown>;
  /** Receives the reason for a failed restart. */
  onError(message: string): void;
}

const POLL_MS = 500;
const restart: Backoff = { firstMs: 500, maxMs: 30_000 };
/** Uptime after which the crash count is reset. */
const STABLE_MS = 60_000;

/** Restarts a control API after each crash, for as long as it is wanted. Rejects when `signal` aborts. */
export async function supervise(api: Supervised, clock: Clock, signal: AbortSignal): Promise<void> {
  let crashes = 0;
  let startedMs = clock.now();

  while (api.isWanted()) {
    if (!api.isRunning()) {
      crashes = clock.now() - startedMs > STABLE_MS ? 1 : crashes + 1;
      // Restart immediately after the first crash, then back off exponentially.
      if (crashes > 1) await sleep(clock, backoffMs(restart, crashes - 2), signal);
      await api.restart().catch((error) => api.onError(describeFailure(error).message));
      startedMs = clock.now();
    }
    await sleep(clock, POLL_MS, signal);
  }
}
