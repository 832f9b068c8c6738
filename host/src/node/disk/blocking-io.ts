/**
 * Decides when the main thread opens, reads and writes files itself. A call that only touches the page cache takes less
 * time than waking a thread of the pool. A call that waits for the disk stops the whole program, so slow calls
 * send all work to the pool for a while.
 */
import { dirname } from 'node:path';
import { isOnLocalDisk } from './file-id.ts';
import { SlowDisk } from './slow-disk.ts';

/** Larger calls go to the pool, where the cost of the hand-over no longer matters. */
const MAX_BYTES = 4 * 2 ** 20;
/** How long a folder counts as local. Another disk may be mounted there later. */
const FOLDER_MS = 2_000;
/** Calls by path let timers and sockets run at least this often. */
const TURN_MS = 10;

export class BlockingIo {
  readonly #folders = new Map<string, Promise<boolean>>();
  #foldersSinceMs = 0;
  #turnSinceMs = 0;
  #nextTurn: Promise<void> | undefined;
  readonly #now: () => number;
  readonly #disk = new SlowDisk();

  constructor(now = () => performance.now()) {
    this.#now = now;
  }

  allows(bytes: number): boolean {
    return bytes <= MAX_BYTES && !this.#disk.isSlow(this.#now());
  }

  /** Returns this object if the main thread may use `path` now. The caller must not follow a link at `path`. */
  async at(path: string): Promise<BlockingIo | undefined> {
    if (this.#now() - this.#turnSinceMs > TURN_MS) await this.#endTurn();
    if (!this.allows(0)) return undefined;
    const folder = dirname(path);
    if (!this.#folders.has(folder)) this.#folders.set(folder, isOnLocalDisk(folder));
    return (await this.#folders.get(folder)) ? this : undefined;
  }

  #endTurn(): Promise<void> {
    this.#nextTurn ??= new Promise(setImmediate).then(() => {
      this.#nextTurn = undefined;
      this.#turnSinceMs = this.#now();
      if (this.#turnSinceMs - this.#foldersSinceMs < FOLDER_MS) return;
      this.#foldersSinceMs = this.#turnSinceMs;
      this.#folders.clear();
    });
    return this.#nextTurn;
  }

  /** Runs and times a synchronous call that moves `bytes`. */
  run<T>(bytes: number, call: () => T): T {
    const startMs = this.#now();
    try {
      return call();
    } finally {
      this.#disk.note(bytes, startMs, this.#now());
    }
  }
}
