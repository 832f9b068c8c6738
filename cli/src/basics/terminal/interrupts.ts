/**
 * Converts SIGINT, SIGTERM and SIGHUP to abort signals. The first interrupt asks the command to clean up and
 * exit. The second asks it to stop waiting for the cleanup.
 */
import { constants } from 'node:os';

export type InterruptSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'SIGPIPE';

/** The abort reason after an interrupt. */
export class Interrupted extends Error {
  readonly signalName: InterruptSignal;
  constructor(signalName: InterruptSignal) {
    super(`interrupted by ${signalName}`);
    this.name = 'Interrupted';
    this.signalName = signalName;
  }

  /** Follows the shell convention, for example 130 for Ctrl-C. */
  get exitCode(): number {
    return 128 + constants.signals[this.signalName];
  }
}

export interface Interrupts {
  /** Aborted with `Interrupted` by the first interrupt. */
  readonly signal: AbortSignal;
  /** Aborted by the second interrupt. */
  readonly hurry: AbortSignal;
  trigger(name: InterruptSignal): void;
  dispose(): void;
}

/** The subset of `process` that tests replace. */
export interface SignalSource {
  on(name: string, listener: () => void): unknown;
  off(name: string, listener: () => void): unknown;
  listenerCount(name: string): number;
}

/** The terminal, npm and bin/skep.js may each forward one Ctrl-C. Signals within this time count as one. */
const ONE_PRESS_MS = 400;

export function listenForInterrupts(source: SignalSource, now: () => number): Interrupts {
  const first = new AbortController();
  const second = new AbortController();
  let firstAt = 0;
  const trigger = (name: InterruptSignal) => {
    if (!first.signal.aborted) {
      firstAt = now();
      first.abort(new Interrupted(name));
    } else if (now() - firstAt >= ONE_PRESS_MS) {
      second.abort(new Interrupted(name));
    }
  };
  const names: InterruptSignal[] = ['SIGINT', 'SIGTERM'];
  // Under `nohup`, bin/skep.js has added a listener that ignores SIGHUP.
  if (source.listenerCount('SIGHUP') === 0) names.push('SIGHUP');
  const listeners = names.map((name) => [name, () => trigger(name)] as const);
  for (const [name, listener] of listeners) source.on(name, listener);
  return {
    signal: first.signal,
    hurry: second.signal,
    trigger,
    dispose() {
      for (const [name, listener] of listeners) source.off(name, listener);
    },
  };
}
