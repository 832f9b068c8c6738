/**
 * Limits the disk reads for peers. A read cannot be cancelled once it has begun, so peers that hang up could
 * otherwise leave any number of them behind. Connections take turns.
 */

const MAX_RUNNING = 16;

/** Starts a read, and calls `end` once when it has finished. It must not throw. */
type Read = (end: () => void) => void;

export class ReadQueue {
  /** In the order of their turns. Each owner has at least one read. */
  readonly #waiting = new Map<object, Read[]>();
  #running = 0;

  add(owner: object, read: Read): void {
    const reads = this.#waiting.get(owner);
    if (reads === undefined) this.#waiting.set(owner, [read]);
    else reads.push(read);
    this.#startNext();
  }

  /** Forgets the owner's waiting reads, which would keep its whole connection in memory. */
  cancel(owner: object): void {
    this.#waiting.delete(owner);
  }

  #startNext(): void {
    if (this.#running >= MAX_RUNNING || this.#waiting.size === 0) return;
    const [owner, reads] = this.#waiting.entries().next().value!;
    const read = reads.shift()!;
    this.#waiting.delete(owner);
    if (reads.length > 0) this.#waiting.set(owner, reads);
    this.#running++;
    read(() => {
      this.#running--;
      this.#startNext();
    });
  }
}
