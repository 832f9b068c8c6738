/** Combines requests that arrive within a few milliseconds, so that one call handles many machines. */
import type { Clock } from '@skep/p2p-core/host';

export interface GatheringOptions {
  readonly mostAtOnce: number;
  readonly gatherMs: number;
  /** Rate limit: the min average time between items. Short bursts are allowed. @default 0 */
  readonly everyMs?: number;
}

interface Asked<Item, Result> {
  readonly item: Item;
  readonly result: Promise<Result>;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Waiting items with the same key are sent once and share the result. */
export class Gathering<Item, Result> {
  readonly #clock: Clock;
  readonly #options: GatheringOptions;
  readonly #keyOf: (item: Item) => string;
  readonly #carryOut: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #waiting = new Map<string, Asked<Item, Result>>();
  #isScheduled = false;
  /** The time at which the items sent so far would finish if each took `everyMs`. */
  #busyUntilMs = 0;

  /** `runBatch` returns one result per item, in order. If it rejects, every item in the batch fails. */
  constructor(
    components: {
      clock: Clock;
      keyOf: (item: Item) => string;
      carryOut: (items: readonly Item[]) => Promise<readonly Result[]>;
    },
    options: GatheringOptions,
  ) {
    this.#clock = components.clock;
    this.#keyOf = components.keyOf;
    this.#carryOut = components.carryOut;
    this.#options = options;
  }

  ask(item: Item): Promise<Result> {
    const key = this.#keyOf(item);
    const known = this.#waiting.get(key);
    if (known !== undefined) return known.result;
    const { promise: result, resolve, reject } = Promise.withResolvers<Result>();
    this.#waiting.set(key, { item, result, resolve, reject });
    this.#schedule(this.#options.gatherMs);
    return result;
  }

  #schedule(leastMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const { mostAtOnce, everyMs = 0 } = this.#options;
    const aheadMs = this.#busyUntilMs - this.#clock.now() - mostAtOnce * everyMs;
    this.#clock.setTimer(Math.max(leastMs, aheadMs), () => this.#go());
  }

  #go(): void {
    const { mostAtOnce, everyMs = 0 } = this.#options;
    const some = [...this.#waiting].slice(0, mostAtOnce);
    for (const [key] of some) this.#waiting.delete(key);
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#clock.now()) + some.length * everyMs;
    void this.#carry(some.map(([, asked]) => asked));
    this.#isScheduled = false;
    if (this.#waiting.size > 0) this.#schedule(0);
  }

  async #carry(some: readonly Asked<Item, Result>[]): Promise<void> {
    try {
      const results = await this.#carryOut(some.map(({ item }) => item));
      for (const [index, { resolve }] of some.entries()) resolve(results[index]!);
    } catch (error) {
      for (const { reject } of some) reject(error);
    }
  }
}
