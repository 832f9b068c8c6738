/** One peer's pending requests, oldest first. */
import type { Block } from '../../wire/peer-messages.ts';

export class RequestQueue {
  readonly #blocks = new Map<number, Block>();

  get length(): number {
    return this.#blocks.size;
  }

  get oldest(): Block | undefined {
    return this.#blocks.values().next().value;
  }

  /** A repeated request keeps its original position. */
  add(block: Block): void {
    this.#blocks.set(keyOf(block), block);
  }

  /** Removes and returns up to `count` of the oldest requests. */
  take(count = Infinity): Block[] {
    const blocks: Block[] = [];
    for (const [key, block] of this.#blocks) {
      if (blocks.length >= count) break;
      blocks.push(block);
      this.#blocks.delete(key);
    }
    return blocks;
  }

  /** Removes a request. Returns false if it was not queued. */
  cancel(block: Block): boolean {
    return this.#blocks.delete(keyOf(block));
  }
}

/**
 * The key is a safe integer, because `begin` has 32 bits and there are fewer than 2^21 pieces. A usual block gets
 * a small negative key instead, which V8 need not allocate.
 */
const keyOf = ({ index, begin }: Block): number =>
  index < 2 ** 17 && begin < 2 ** 27 && begin % 2 ** 14 === 0
    ? ~((index << 13) | (begin >> 14))
    : index * 2 ** 32 + begin;

/** Every peer may queue this many requests, which covers 2 MiB. */
const SHORT_QUEUE = 128;

/**
 * Limits how many peers of a node have a long queue. A request takes about 130 bytes, so the full queues of 1,000
 * peers would exceed a container's heap.
 */
export class LongQueues {
  readonly #queues = new Set<RequestQueue>();
  readonly #maxCount: number;

  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  /** Whether `queue` may take another request. A long queue keeps its place until it is short again. */
  admits(queue: RequestQueue): boolean {
    if (queue.length < SHORT_QUEUE || this.#queues.has(queue)) return true;
    for (const other of this.#queues) if (other.length < SHORT_QUEUE) this.#queues.delete(other);
    if (this.#queues.size < this.#maxCount) this.#queues.add(queue);
    return this.#queues.has(queue);
  }
}
