/**
 * The store and journal of simulated control APIs, with latency, lost responses and outages. Rows survive
 * process crashes. A process can die before its commit is applied, or between the commit and the response.
 */
import {
  type Journal,
  MemoryStore,
  type NewEvent,
  type Row,
  type Store,
  StoreError,
  type Write,
} from '@skep/control-api';
import type { Host } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { RandomStream } from '../host/index.ts';

export interface DurableRowsOptions {
  /** One-way latency of a commit, as min and max. @default 0.2 to 4 */
  readonly latencyMs?: readonly [number, number];
  /** Fraction of commits that return an error. About half of these are still applied. @default 0 */
  readonly failureRate?: number;
}

/** Whether calls during an outage fail immediately or hang until the store is back. */
export type StoreOutage = 'fail' | 'hang';

/** A successful commit. */
export interface Committed {
  readonly writes: readonly Write[];
  readonly events: readonly NewEvent[];
  readonly sentAtMs: number;
}

export class DurableRows {
  readonly rows = new MemoryStore();
  readonly #options: DurableRowsOptions;
  readonly #random: RandomStream;
  readonly #listeners = new Set<(commit: Committed) => void>();
  readonly #outages: { readonly way: StoreOutage; readonly untilMs: number }[] = [];

  constructor(seed: number | string, options: DurableRowsOptions = {}) {
    this.#options = options;
    this.#random = new RandomStream(seed, 'store');
  }

  /** Adds a listener. It receives each commit before the next one is applied. */
  onCommit(listener: (commit: Committed) => void): void {
    this.#listeners.add(listener);
  }

  startOutage(way: StoreOutage, nowMs: number, forMs: number): void {
    this.#outages.push({ way, untilMs: nowMs + forMs });
  }

  /** Returns a store client for one process. If the process dies, its pending commits never return. */
  forProcess(host: Host): Store & Journal {
    const { rows } = this;
    const { failureRate = 0 } = this.#options;
    const through = async <T>(call: () => Promise<T>): Promise<T> => {
      await this.#untilReached(host);
      return call();
    };
    return {
      get: (key) => through(() => rows.get(key)),
      list: (prefix): Promise<readonly Row[]> => through(() => rows.list(prefix)),
      commit: async (writes, events = []) => {
        const sentAtMs = host.clock.now();
        const fails = this.#random.chance(failureRate);
        const backMs = this.#latencyMs();
        await sleep(host.clock, this.#latencyMs());
        if (fails && backMs * 2 < this.maxLatencyMs) throw lost();
        await this.#untilReached(host);
        const made = await rows.commit(writes, events);
        if (made) for (const listener of this.#listeners) listener({ writes, events, sentAtMs });
        await sleep(host.clock, backMs);
        if (fails) throw lost();
        return made;
      },
      head: (uid) => through(() => rows.head(uid)),
      read: (uid, after, limit) => through(() => rows.read(uid, after, limit)),
      subscribe: (uid, onAppended) =>
        rows.subscribe(uid, () => void host.clock.setTimer(0, () => onAppended())),
      forget: (uid) => through(() => rows.forget(uid)),
    };
  }

  /** Rejects with `StoreError` during a `fail` outage. Waits during a `hang` outage. */
  async #untilReached(host: Host): Promise<void> {
    for (;;) {
      const outage = this.#outages.find(({ untilMs }) => untilMs > host.clock.now());
      if (outage === undefined) return;
      if (outage.way === 'fail') throw new StoreError('the store cannot be reached');
      await sleep(host.clock, outage.untilMs - host.clock.now());
    }
  }

  /** The longest time from a commit to its response. */
  get maxLatencyMs(): number {
    return (this.#options.latencyMs ?? [0.2, 4])[1];
  }

  #latencyMs(): number {
    const [min, max] = this.#options.latencyMs ?? [0.2, 4];
    return this.#random.between(min, max);
  }
}

function lost(): StoreError {
  return new StoreError('the store did not respond; the outcome of the commit is unknown');
}
