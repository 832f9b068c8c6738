/** Applies disk conditions: delays, random errors and corrupt reads. */
import type { DiskConditions } from '../conditions.ts';
import type { Clock, Random, Timer } from '../host.ts';
import { HostError } from '../host.ts';

export class DiskShape {
  readonly #clock: Clock;
  readonly #random: Random;
  #conditions: DiskConditions = {};
  /** True if no disk condition is active. */
  isPlain = true;
  /** Transfers that wait for the rate-limited disk, oldest first. */
  readonly #waiting = new Set<{ readonly ms: number; finish(): void }>();
  #isBusy = false;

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

  /**
   * Calls `done` after the time it takes to transfer `bytes`, or synchronously if there is no delay. A
   * cancelled transfer takes no time, unless it has begun.
   */
  move(bytes: number, done: () => void): Timer {
    const { delayMs = 0, bytesPerSecond } = this.#conditions;
    let timer: Timer | undefined;
    let isCancelled = false;
    const finish = (): void => {
      if (isCancelled) return;
      if (delayMs > 0) timer = this.#clock.setTimer(delayMs, done);
      else done();
    };
    const transfer = { ms: bytesPerSecond === undefined ? 0 : (bytes * 1_000) / bytesPerSecond, finish };
    if (bytesPerSecond === undefined) finish();
    else {
      this.#waiting.add(transfer);
      if (!this.#isBusy) this.#runWaiting(this.#clock.now());
    }
    return {
      cancel: () => {
        isCancelled = true;
        this.#waiting.delete(transfer);
        timer?.cancel();
      },
    };
  }

  /** Promise version of `move`. Rejects with `closed` after an abort. */
  moved(bytes: number, signal?: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const transfer = this.move(bytes, resolve);
    if (signal === undefined) return promise;
    const cancel = (): void => {
      transfer.cancel();
      reject(new HostError('closed', 'the read was cancelled'));
    };
    signal.addEventListener('abort', cancel);
    return promise.finally(() => signal.removeEventListener('abort', cancel));
  }

  /** Calls `write` after the time it takes to transfer `bytes`, or rejects with an injected error about `what`. */
  async write<T>(what: string, bytes: number, write: () => Promise<T>): Promise<T> {
    if (this.isPlain) return write();
    const error = this.#drawWriteError(what);
    await this.moved(error === undefined ? bytes : 0);
    if (error !== undefined) throw error;
    return write();
  }

  /** Counts from `startMs` and not from now, so that late timers do not lower the rate. */
  #runWaiting(startMs: number): void {
    this.#isBusy = true;
    let endMs = startMs;
    for (const transfer of this.#waiting) {
      this.#waiting.delete(transfer);
      endMs += transfer.ms;
      if (endMs > this.#clock.now()) {
        this.#clock.setTimer(endMs - this.#clock.now(), () => {
          transfer.finish();
          this.#runWaiting(endMs);
        });
        return;
      }
      transfer.finish();
    }
    this.#isBusy = false;
  }

  /** Returns the error to inject into a write, if any. Call it once per write. */
  #drawWriteError(what: string): HostError | undefined {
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
