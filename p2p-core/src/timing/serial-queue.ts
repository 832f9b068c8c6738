/** Runs tasks one at a time, in order of arrival. A task that fails does not stop the later ones. */
export class SerialQueue {
  #idle: Promise<void> = Promise.resolve();

  /** Resolves when all tasks queued so far have settled. Never rejects. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  /** Runs `task` after the earlier tasks have settled, and returns its result. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#idle.then(task);
    const ignore = () => {};
    this.#idle = result.then(ignore, ignore);
    return result;
  }
}

/** One `SerialQueue` per key. Tasks with different keys run concurrently. */
export class KeyedQueue {
  readonly #queues = new Map<string, SerialQueue>();

  /** Runs `task` after the earlier tasks for the key have settled, and returns its result. */
  run<T>(key: string, task: () => T | Promise<T>): Promise<T> {
    const queue = this.#queues.get(key) ?? new SerialQueue();
    this.#queues.set(key, queue);
    const result = queue.run(task);
    const { idle } = queue;
    void idle.then(() => {
      if (queue.idle === idle) this.#queues.delete(key);
    });
    return result;
  }
}
