import type { Clock, Timer } from '@skep/host';

/** Calls `action` now and then every `intervalMs`, until `signal` aborts. */
export function repeat(clock: Clock, intervalMs: number, signal: AbortSignal, action: () => void): void {
  if (signal.aborted) return;
  let timer: Timer;
  const run = () => {
    timer = clock.setTimer(intervalMs, run);
    action();
  };
  signal.addEventListener('abort', () => timer.cancel());
  run();
}
