/**
 * Writes a periodic heartbeat to the store, which shows the watchdog Lambda that the control API is alive.
 */
import { tableKeys } from '@skep/contract';
import type { Clock, Timer } from '@skep/host';
import type { HealthCounts } from '../agents/node-views.ts';
import type { Store } from '../ports/store.ts';

export interface HeartbeatComponents {
  readonly clock: Clock;
  readonly store: Store;
}

export interface HeartbeatOptions {
  readonly version: string;
  /** The watchdog passes these on to CloudWatch. Only the control API has the reports that they need. */
  readonly countHealth: () => HealthCounts;
  /**
   * Called after a gap so long that another control API may have taken over, and if the store has lost
   * rows. Its errors go to `onError`.
   */
  readonly onReturn: () => Promise<void>;
  readonly onError: (message: string) => void;
}

const EVERY_MS = 10_000;
/**
 * A longer gap between heartbeats triggers `onReturn`. The limit is well below the one minute after which the
 * watchdog Lambda considers the control API dead.
 */
const LONG_SILENCE_MS = 40_000;

export class Heartbeat {
  readonly #components: HeartbeatComponents;
  readonly #options: HeartbeatOptions;
  #timer: Timer | undefined;
  #stopped = false;
  #isFailing = false;
  #version = 0;
  #beatAtMs: number | undefined;

  constructor(components: HeartbeatComponents, options: HeartbeatOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    void this.#beat();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  async #beat(): Promise<void> {
    const { clock, store } = this.#components;
    const key = tableKeys.heartbeat;
    try {
      const expectedVersion = (await store.get(key))?.version ?? 0;
      const put = {
        atMs: clock.wallTime(),
        version: this.#options.version,
        health: this.#options.countHealth(),
      };
      // A conflict is harmless: another control API has just written the heartbeat.
      await store.commit([{ key, expectedVersion, put }]);
      const silentMs = clock.now() - (this.#beatAtMs ?? clock.now());
      if (silentMs > LONG_SILENCE_MS || expectedVersion < this.#version) await this.#options.onReturn();
      this.#version = expectedVersion + 1;
      this.#beatAtMs = clock.now();
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#options.onError(`could not write the heartbeat: ${String(error)}`);
      this.#isFailing = true;
    }
    if (!this.#stopped) this.#timer = clock.setTimer(EVERY_MS, () => void this.#beat());
  }
}
