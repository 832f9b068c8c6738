/** The runs that are in progress at the same time. `T` is any object that stands for a run. */
export class ParallelRuns<T extends object> {
  readonly #running = new Set<T>();
  readonly #peaks = new WeakMap<T, number>();

  get all(): T[] {
    return [...this.#running];
  }

  add(run: T): void {
    this.#running.add(run);
    for (const each of this.#running)
      this.#peaks.set(each, Math.max(this.peakDuring(each), this.#running.size));
  }

  delete(run: T): void {
    this.#running.delete(run);
  }

  /** The highest number of runs at a time during this one. It is 1 for a run that has always been alone. */
  peakDuring(run: T): number {
    return this.#peaks.get(run) ?? 1;
  }
}
