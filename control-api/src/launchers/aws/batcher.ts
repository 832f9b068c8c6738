/** Combines requests that arrive within a few milliseconds, so that one call handles many machines. */
import type { Clock } from '@skep/host';

export interface BatcherOptions {
  readonly maxBatchSize: number;
  readonly batchDelayMs: number;
  /** Rate limit: the min average time between items. Short bursts are allowed. @default 0 */
  readonly everyMs?: number;
}

interface Pending<Item, Result> {
  readonly item: Item;
  readonly result: Promise<Result>;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Waiting items with the same key are sent once and share the result. */
export class Batcher<Item, Result> {
  readonly #clock: Clock;
  readonly #options: BatcherOptions;
  readonly #keyOf: (item: Item) => string;
  readonly #runBatch: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #waiting = new Map<string, Pending<Item, Result>>();
  #isScheduled = false;
  /** The time at which the items sent so far would finish if each took `everyMs`. */
  #busyUntilMs = 0;

  /** `runBatch` returns one result per item, in order. If it rejects, every item in the batch fails. */
  constructor(
    components: {
      clock: Clock;
      keyOf: (item: Item) => string;
      runBatch: (items: readonly Item[]) => Promise<readonly Result[]>;
    },
    options: BatcherOptions,
  ) {
    this.#clock = components.clock;
    this.#keyOf = components.keyOf;
    this.#runBatch = components.runBatch;
    this.#options = options;
  }

  add(item: Item): Promise<Result> {
    const key = this.#keyOf(item);
    const known = this.#waiting.get(key);
    if (known !== undefined) return known.result;
    const { promise: result, resolve, reject } = Promise.withResolvers<Result>();
    this.#waiting.set(key, { item, result, resolve, reject });
    this.#schedule(this.#options.batchDelayMs);
    return result;
  }

  #schedule(minDelayMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const { maxBatchSize, everyMs = 0 } = this.#options;
    const aheadMs = this.#busyUntilMs - this.#clock.now() - maxBatchSize * everyMs;
    this.#clock.setTimer(Math.max(minDelayMs, aheadMs), () => this.#flush());
  }

  #flush(): void {
    const { maxBatchSize, everyMs = 0 } = this.#options;
    const batch = [...this.#waiting].slice(0, maxBatchSize);
    for (const [key] of batch) this.#waiting.delete(key);
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#clock.now()) + batch.length * everyMs;
    void this.#run(batch.map(([, pending]) => pending));
    this.#isScheduled = false;
    if (this.#waiting.size > 0) this.#schedule(0);
  }

  async #run(batch: readonly Pending<Item, Result>[]): Promise<void> {
    try {
      const results = await this.#runBatch(batch.map(({ item }) => item));
      for (const [index, { resolve }] of batch.entries()) resolve(results[index]!);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }
}
