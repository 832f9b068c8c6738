/** With more waiting requests than this, the server counts as overloaded. */
const OVERLOAD_LENGTH = 64;

/**
 * Starts one HTTP request per turn of the event loop, so that a burst of requests cannot delay timers, such
 * as those of the ring's failure detector.
 *
 * Under overload, the newest request starts first (adaptive LIFO: Maurer, "Fail at Scale", 2015). Otherwise
 * one burst would make every later request time out, and the control API would see its nodes as silent.
 */
export class RequestQueue {
  /** In order of arrival. */
  readonly #waiting: (() => void)[] = [];
  #isRunning = false;

  get isOverloaded(): boolean {
    return this.#waiting.length > OVERLOAD_LENGTH;
  }

  /** `start` must not throw. Returns a function that removes the request if it has not started yet. */
  add(start: () => void): () => void {
    this.#waiting.push(start);
    if (!this.#isRunning) this.#startNext();
    return () => {
      const index = this.#waiting.indexOf(start);
      if (index >= 0) this.#waiting.splice(index, 1);
    };
  }

  #startNext(): void {
    const start = this.isOverloaded ? this.#waiting.pop() : this.#waiting.shift();
    this.#isRunning = start !== undefined;
    if (start === undefined) return;
    start();
    setImmediate(() => this.#startNext());
  }
}
