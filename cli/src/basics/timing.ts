/** Timeouts and polling, based on a Host's clock. */
import type { Clock } from '@skep/host';
import { backoffMs, sleep } from '@skep/host/timing';
import { exitCodes } from './exit-codes.ts';
import { CliError } from './failure.ts';

export interface WaitOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  /** Completes the message "Timed out after N s waiting for …". */
  readonly awaited: () => string;
}

/** Runs `work` with a timeout. On expiry, aborts its signal and rejects with `CliError`. */
export async function within<T>(
  { clock, signal, timeoutMs, awaited }: WaitOptions,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const limit = new AbortController();
  const timer = clock.setTimer(timeoutMs, () => {
    const seconds = Math.round(timeoutMs / 1000);
    limit.abort(
      new CliError('timeout', exitCodes.timeout, `Timed out after ${seconds} s waiting for ${awaited()}.`),
    );
  });
  const both = AbortSignal.any([signal, limit.signal]);
  try {
    return await Promise.race([work(both), rejectionOf(both)]);
  } finally {
    timer.cancel();
  }
}

/**
 * Calls `check` every `everyMs` until it returns a value other than undefined. With `firstMs`, the pauses start that short and
 * double, so that a quick result need not wait for a whole interval.
 */
export async function until<T>(
  awaiting: WaitOptions & { readonly everyMs: number; readonly firstMs?: number },
  check: (signal: AbortSignal) => Promise<T | undefined>,
): Promise<T> {
  const { everyMs, firstMs = everyMs } = awaiting;
  return within(awaiting, async (signal) => {
    for (let checks = 0; ; checks++) {
      signal.throwIfAborted();
      const found = await check(signal);
      if (found !== undefined) return found;
      await sleep(awaiting.clock, backoffMs({ firstMs, maxMs: everyMs }, checks), signal);
    }
  });
}

/** Resolves when the signal is aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

function rejectionOf(signal: AbortSignal): Promise<never> {
  return aborted(signal).then(() => {
    throw signal.reason;
  });
}
