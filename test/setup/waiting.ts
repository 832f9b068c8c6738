/** Helpers for waiting in real time. Prefer polling with a generous timeout to a fixed pause. */

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Polls until `check` returns neither undefined nor false. The timeout error includes `awaited` and
 * `state()`.
 */
export async function until<T>(
  awaited: string,
  check: () => T | undefined | false | Promise<T | undefined | false>,
  { timeoutMs = 60_000, everyMs = 20, state = () => '' as string | Promise<string> } = {},
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const found = await check();
    if (found !== undefined && found !== false) return found;
    if (performance.now() > deadline) {
      throw new Error(`Timed out after ${timeoutMs} ms waiting for ${awaited}. ${await state()}`);
    }
    await pause(everyMs);
  }
}
