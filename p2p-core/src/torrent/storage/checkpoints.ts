/** Schedules saves of the resume state: soon after a change, but rarely enough not to overload the disk. */
import type { Clock } from '@skep/host';

const INTERVAL_MS = 2_000;
/** The pause after a save is at least this many times as long as the save took. */
const PAUSE_FACTOR = 10;
/** So much new data ends the pause. The disk then writes during a fast download, and not after it. */
const MAX_UNSAVED_BYTES = 64 * 2 ** 20;

export class Checkpoints {
  readonly #clock: Clock;
  readonly #save: (isLast: boolean) => Promise<void>;
  readonly #onError: (error: unknown) => void;
  #isDirty = false;
  #nextMs = 0;
  #unsavedBytes = 0;
  #running: Promise<void> | undefined;

  constructor(components: {
    clock: Clock;
    save: (isLast: boolean) => Promise<void>;
    onError: (error: unknown) => void;
  }) {
    this.#clock = components.clock;
    this.#save = components.save;
    this.#onError = components.onError;
  }

  changed(): void {
    this.#isDirty = true;
  }

  /** Like `changed`, for a stored piece. */
  stored(bytes: number): void {
    this.#isDirty = true;
    this.#unsavedBytes += bytes;
    if (this.#unsavedBytes >= MAX_UNSAVED_BYTES) this.#running ??= this.#run(false);
  }

  /** Call this about once per second. */
  tick(nowMs: number): void {
    if (this.#isDirty && nowMs >= this.#nextMs) this.#running ??= this.#run(false);
  }

  /** Waits for any running save, then does the final one. Errors go to `onError`. */
  async saveLast(): Promise<void> {
    await this.#running;
    this.#running = this.#run(true);
    await this.#running;
  }

  /** Resolves when the running save, if any, has finished. */
  async settled(): Promise<void> {
    await this.#running;
  }

  async #run(isLast: boolean): Promise<void> {
    const startedMs = this.#clock.now();
    this.#isDirty = false;
    this.#unsavedBytes = 0;
    try {
      await this.#save(isLast);
    } catch (error) {
      this.#isDirty = true;
      this.#onError(error);
    }
    const nowMs = this.#clock.now();
    this.#nextMs = nowMs + Math.max(INTERVAL_MS, (nowMs - startedMs) * PAUSE_FACTOR);
    this.#running = undefined;
  }
}
