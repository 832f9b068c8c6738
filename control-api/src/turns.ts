/** A task queue per key. Tasks with the same key run in order; tasks with different keys run concurrently. */
export class Turns {
  /** For each key, a promise that resolves when its last queued task has settled. */
  readonly #over = new Map<string, Promise<void>>();

  /** Runs `action` after the earlier tasks for the key have settled, and returns its result. */
  take<T>(thing: string, action: () => Promise<T>): Promise<T> {
    const before = this.#over.get(thing) ?? Promise.resolve();
    const turn = before.then(action);
    const over = turn.then(
      () => undefined,
      () => undefined,
    );
    this.#over.set(thing, over);
    over.then(() => {
      if (this.#over.get(thing) === over) this.#over.delete(thing);
    });
    return turn;
  }
}
