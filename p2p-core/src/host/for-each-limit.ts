/** Runs `work` for each item, with at most `limit` concurrent calls. Rejects on the first failure. */
export async function forEachLimit<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const left = [...items];
  const rest = left.values();
  const workNext = async (): Promise<void> => {
    for (const item of rest) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(limit, left.length) }, workNext));
}
