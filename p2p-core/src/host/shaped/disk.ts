/** Applies disk conditions: delays, random errors and corrupt reads. */
import type { DiskConditions } from '../conditions.ts';
import type { Clock, Random } from '../host.ts';
import { HostError } from '../host.ts';

export class DiskShape {
  readonly #clock: Clock;
  readonly #random: Random;
  #conditions: DiskConditions = {};
  /** True if no disk condition is active. */
  isPlain = true;
  /** Time at which the rate-limited disk finishes its pending transfers. */
  #freeAtMs = 0;

  constructor(components: { clock: Clock; random: Random }) {
    this.#clock = components.clock;
    this.#random = components.random;
  }

  set(conditions: DiskConditions): void {
    this.#conditions = conditions;
    this.isPlain = Object.values(conditions).every((value) => !value);
  }

  get isFull(): boolean {
    return this.#conditions.full === true;
  }

  /** Calls `done` after the time it takes to transfer `bytes`, or synchronously if there is no delay. */
  move(bytes: number, done: () => void): void {
    const { delayMs = 0, bytesPerSecond } = this.#conditions;
    const now = this.#clock.now();
    let untilMs = now + delayMs;
    if (bytesPerSecond !== undefined) {
      this.#freeAtMs = Math.max(this.#freeAtMs, now) + (bytes * 1_000) / bytesPerSecond;
      untilMs = this.#freeAtMs + delayMs;
    }
    if (untilMs > now) this.#clock.setTimer(untilMs - now, done);
    else done();
  }

  /** Promise version of `move`. */
  moved(bytes: number): Promise<void> {
    return new Promise((resolve) => this.move(bytes, resolve));
  }

  /** Returns the error to inject into a write, if any. Call it once per write. */
  drawWriteError(what: string): HostError | undefined {
    if (this.#conditions.full)
      return new HostError('disk-full', `${what}: no space left on the disk; free some and try again`);
    return this.#draw(this.#conditions.writeErrorRate) ? ioError('writing', what) : undefined;
  }

  drawReadError(what: string): HostError | undefined {
    return this.#draw(this.#conditions.readErrorRate) ? ioError('reading', what) : undefined;
  }

  /** Decides at random whether to corrupt a payload read. */
  drawCorruption(): boolean {
    return this.#draw(this.#conditions.corruptReadRate);
  }

  #draw(rate = 0): boolean {
    return rate > 0 && this.#random.float() < rate;
  }
}

function ioError(doing: string, what: string): HostError {
  return new HostError(
    'io',
    `${doing} ${what}: the disk failed; retry, and replace the disk if the error persists`,
  );
}
