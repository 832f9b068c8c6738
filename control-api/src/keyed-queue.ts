/** A task queue per key. Tasks with the same key run in order; tasks with different keys run concurrently. */
export class KeyedQueue {
  /** For each key, a promise that resolves when its last queued task has settled. */
  readonly #tails = new Map<string, Promise<void>>();

  /** Runs `action` after the earlier tasks for the key have settled, and returns its result. */
  run<T>(key: string, action: () => Promise<T>): Promise<T> {
    const before = this.#tails.get(key) ?? Promise.resolve();
    const task = before.then(action);
    const tail = task.then(
      () => undefined,
      () => undefined,
    );
    this.#tails.set(key, tail);
    tail.then(() => {
      if (this.#tails.get(key) === tail) this.#tails.delete(key);
    });
    return task;
  }
}
