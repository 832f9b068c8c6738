/** A torrent's periodic work. It runs every second, and less often while the torrent has nothing to do. */
import type { Clock, Timer } from '@skep/host';

const TICK_MS = 1_000;
/** Interval between checks for silent or unneeded connections, and for changes to a seed's files. */
const CHECK_INTERVAL_MS = 5_000;

/** Returns whether the torrent is idle. `isCheckDue` is true every few seconds. */
export type Tick = (nowMs: number, isCheckDue: boolean) => boolean;

export class Ticker {
  readonly #clock: Clock;
  readonly #tick: Tick;
  #timer: Timer | undefined;
  #isResting = false;
  #isStopped = false;
  #nextCheckMs = 0;

  constructor(clock: Clock, tick: Tick) {
    this.#clock = clock;
    this.#tick = tick;
  }

  /** Starts the ticks, or makes them frequent again. */
  wake(): void {
    if (this.#timer === undefined || this.#isResting) this.#schedule(false);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(isIdle: boolean): void {
    if (this.#isStopped) return;
    this.#timer?.cancel();
    this.#isResting = isIdle;
    // All idle torrents tick together, because waking the process costs more than a tick.
    const delayMs = isIdle ? CHECK_INTERVAL_MS - (this.#clock.now() % CHECK_INTERVAL_MS) : TICK_MS;
    this.#timer = this.#clock.setTimer(Math.max(1, delayMs), () => {
      const nowMs = this.#clock.now();
      const isCheckDue = isIdle || nowMs >= this.#nextCheckMs;
      if (isCheckDue) this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
      this.#schedule(this.#tick(nowMs, isCheckDue));
    });
  }
}
