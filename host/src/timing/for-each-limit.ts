/**
 * Runs `work` for each item, with at most `limit` concurrent calls. After a failure, it starts no more calls. It
 * rejects only when the running ones have settled, so the caller can then free what they use.
 */
export async function forEachLimit<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const all = [...items];
  if (all.length === 1) return work(all[0]!);
  const errors: unknown[] = [];
  let next = 0;
  const workNext = async (): Promise<void> => {
    try {
      while (next < all.length && errors.length === 0) await work(all[next++]!);
    } catch (error) {
      errors.push(error);
    }
  };
  await Promise.all(Array.from({ length: Math.min(limit, all.length) }, workNext));
  if (errors.length > 0) throw errors[0];
}

/** Like `forEachLimit`, but returns the results in the order of `items`. */
export async function mapLimit<T, Result>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  await forEachLimit(items.entries(), limit, async ([index, item]) => {
    results[index] = await work(item);
  });
  return results;
}
