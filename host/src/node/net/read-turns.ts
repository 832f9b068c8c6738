/**
 * Prevents busy sockets from starving timers. Node handles available input before it runs timers, which can
 * take seconds. After a time limit, all connections therefore pause until the next turn of the event loop.
 */

const MAX_TURN_MS = 50;

export interface Reader {
  /** Stops reading until `resumeReading`. */
  pauseReading(): void;
  resumeReading(): void;
}

export class ReadTurns {
  /** Readers resume in this order, which is also the order in which the operating system then reports them. */
  readonly #readers = new Set<Reader>();
  #begunMs: number | undefined;
  /** The reader that used up this turn. While it is set, all readers are paused. */
  #lastReader: Reader | undefined;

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
    if (this.#begunMs === undefined) {
      this.#begunMs = performance.now();
      setImmediate(() => this.#end());
    }
    work();
    // This reader is new, or has resumed by itself.
    if (this.isUsedUp) current.pauseReading();
    if (this.isUsedUp || performance.now() - this.#begunMs < MAX_TURN_MS) return;
    this.#lastReader = current;
    if (this.#readers.delete(current)) this.#readers.add(current);
    for (const reader of this.#readers) reader.pauseReading();
  }

  #end(): void {
    const last = this.#lastReader;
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
