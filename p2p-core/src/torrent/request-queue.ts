/** One peer's pending requests, oldest first. */
import type { Block } from '../wire/peer-messages.ts';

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

/** The key is a safe integer, because `begin` has 32 bits and there are fewer than 2^21 pieces. */
const keyOf = ({ index, begin }: Block): number => index * 2 ** 32 + begin;
