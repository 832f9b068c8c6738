/** Runs tasks one at a time, in order of arrival. A task that fails does not stop the later ones. */
export class SerialQueue {
  #idle: Promise<void> = Promise.resolve();
  #length = 0;

  /** The number of tasks that are waiting or running. */
  get length(): number {
    return this.#length;
  }

  /** Resolves when all tasks queued so far have settled. Never rejects. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  /** Runs `task` after the earlier tasks have settled, and returns its result. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#idle.then(task);
    this.#length++;
    const settle = () => void this.#length--;
    this.#idle = result.then(settle, settle);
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
    void queue.idle.then(() => {
      if (queue.length === 0) this.#queues.delete(key);
    });
    return result;
  }
}
