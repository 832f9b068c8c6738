/**
 * Prevents busy sockets from starving timers. Node handles available input before it runs timers, which can
 * take seconds. After a time limit, all connections therefore pause until the next turn of the event loop.
 * If input has used more than its share of the time, the pause lasts until the share is met again.
 */

const MAX_TURN_MS = 50;
/** Limits the rest after a read, which may only seem long because the process was suspended. */
const MAX_REST_MS = 3_000;

export interface Reader {
  /** Stops reading until `resumeReading`. */
  pauseReading(): void;
  resumeReading(): void;
}

export class ReadTurns {
  /** Readers resume in this order, which is also the order in which the operating system then reports them. */
  readonly #readers = new Set<Reader>();
  readonly #share: number;
  #begunMs: number | undefined;
  /** At this time, the reads so far are within their share. */
  #restedMs = 0;
  /** The reader that used up this turn. While it is set, all readers are paused. */
  #lastReader: Reader | undefined;

  /** `share` is the fraction of time that read callbacks may take. */
  constructor(share = 1) {
    this.#share = share;
  }

  get isUsedUp(): boolean {
    return this.#lastReader !== undefined;
  }

  add(reader: Reader): void {
    this.#readers.add(reader);
  }

  remove(reader: Reader): void {
    this.#readers.delete(reader);
  }

  /** Runs a read callback, then pauses all readers if this turn has exceeded its time limit. */
  run(current: Reader, work: () => void): void {
    const startMs = performance.now();
    if (this.#begunMs === undefined) {
      this.#begunMs = startMs;
      setImmediate(() => this.#end());
    }
    work();
    const nowMs = performance.now();
    const restedMs = Math.max(this.#restedMs, startMs) + (nowMs - startMs) / this.#share;
    this.#restedMs = Math.min(restedMs, nowMs + MAX_REST_MS);
    // This reader is new, or has resumed by itself.
    if (this.isUsedUp) current.pauseReading();
    if (this.isUsedUp || Math.max(nowMs - this.#begunMs, this.#restedMs - nowMs) < MAX_TURN_MS) return;
    this.#lastReader = current;
    if (this.#readers.delete(current)) this.#readers.add(current);
    for (const reader of this.#readers) reader.pauseReading();
  }

  #end(): void {
    const last = this.#lastReader;
    const restMs = this.#restedMs - performance.now();
    if (last !== undefined && restMs >= 1) return void setTimeout(() => this.#end(), restMs);
    this.#begunMs = undefined;
    if (last === undefined) return;
    this.#lastReader = undefined;
    for (const reader of this.#readers) if (reader !== last) reader.resumeReading();
    // The reader that used up this turn skips the next turn. Otherwise the operating system would report its
    // socket first again, and it could starve the other readers.
    setImmediate(() => {
      // After another full turn, it resumes with all others, in its place.
      if (!this.isUsedUp) last.resumeReading();
    });
  }
}
