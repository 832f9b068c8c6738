/** Helpers for delays, retries and limited concurrency. */
import type { Clock, Random } from '@skep/p2p-core/host';

export function pause(clock: Clock, durationMs: number): Promise<void> {
  return new Promise((resolve) => {
    clock.setTimer(durationMs, resolve);
  });
}

const firstBackOffMs = 250;
const maxBackOffMs = 5_000;

/**
 * Exponential backoff after `failures` consecutive failures (1 or more). Jitter keeps callers that were
 * throttled together from retrying together.
 */
export function backOffMs(random: Random, failures: number): number {
  const ceilingMs = Math.min(maxBackOffMs, firstBackOffMs * 2 ** (failures - 1));
  return ceilingMs * (0.5 + random.float() / 2);
}

/** Maps `items` with at most `concurrency` calls in flight. Results keep the input order. */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < items.length) {
      const index = next;
      next += 1;
      results[index] = await work(items[index]!);
    }
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, worker));
  return results;
}
