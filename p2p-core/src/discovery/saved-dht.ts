/** Keeps a node's DHT state in a file, so that the node can return without bootstrap nodes, even after a crash. */
import type { Host, Timer } from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import type { Dht } from './dht/index.ts';
import { withoutIds } from './dht/networks.ts';

/** The pause doubles after each save, because a routing table changes most at the start. */
const pause: Backoff = { firstMs: 5_000, maxMs: 10 * 60_000 };
const MAX_FILE_BYTES = 1 << 20;

export class SavedDht {
  readonly #host: Host;
  readonly #path: string;
  readonly #isShared: boolean;
  #dht: Dht | undefined;
  #timer: Timer | undefined;
  #saving: Promise<void> | undefined;

  /** A shared file holds no node ids, because nodes that run at the same time need different ones. */
  constructor(host: Host, path: string, isShared: boolean) {
    this.#host = host;
    this.#path = path;
    this.#isShared = isShared;
  }

  /** Resolves with the snapshot, or with undefined if the file cannot be read. */
  load(): Promise<Uint8Array | undefined> {
    return this.#host.files.read(this.#path, MAX_FILE_BYTES).catch(() => undefined);
  }

  /** Saves the state of `dht` from time to time until `close`. */
  watch(dht: Dht, saves = 0): void {
    this.#dht = dht;
    this.#timer = this.#host.clock.setTimer(backoffMs(pause, saves), () => {
      this.#saving = this.#save(dht);
      this.watch(dht, saves + 1);
    });
  }

  /** Saves a last time. */
  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#saving;
    if (this.#dht !== undefined) await this.#save(this.#dht);
  }

  /** The node works without this state, so it ignores a failed write. */
  async #save(dht: Dht): Promise<void> {
    if (this.#isShared && dht.stats().nodes === 0) return;
    const snapshot = this.#isShared ? withoutIds(dht.snapshot()) : dht.snapshot();
    await this.#host.files.writeAtomic(this.#path, snapshot).catch(() => {});
  }
}
