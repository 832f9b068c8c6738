import type { Clock } from '@skep/p2p-core/host';
import { type Backoff, backoffMs, sleep } from '@skep/p2p-core/timing';
import { describeFailure } from '../failure.ts';
import { keepBundle } from '../programs.ts';
import { isWanted, readDaemonRecord, restartDaemon } from './daemon.ts';

const pollMs = 500;
const RESTART: Backoff = { firstMs: 2_000, maxMs: 30_000 };
/** Uptime after which the crash count is reset. */
const stableMs = 60_000;

/** Restarts the daemon after each crash, until it is stopped on purpose. Rejects when `signal` aborts. */
export async function supervise(directory: string, clock: Clock, signal: AbortSignal): Promise<void> {
  let crashes = 0;
  let startedMs = clock.now();

  while (isWanted(directory)) {
    keepBundle(new Date(clock.wallTime()));
    if (readDaemonRecord(directory) === undefined) {
      crashes = clock.now() - startedMs > stableMs ? 1 : crashes + 1;
      // Restart immediately after the first crash, then back off exponentially.
      if (crashes > 1) await sleep(clock, backoffMs(RESTART, crashes - 2), signal);
      await restartDaemon(directory, clock, signal).catch((error) =>
        console.error(`${new Date(clock.wallTime()).toISOString()} ${describeFailure(error).message}`),
      );
      startedMs = clock.now();
    }
    await sleep(clock, pollMs, signal);
  }
}
