/** Searches with hedged requests (Dean and Barroso, "The Tail at Scale", 2013). */
import { type Address, formatAddress, type Host, type Timer } from '@skep/host';
import { IndexError } from './errors.ts';
import { call } from './http.ts';
import { decodeResults, type Progress } from './messages.ts';
import type { SearchPage } from './row.ts';
import { parseQuery } from './words.ts';

const HEDGE_MS = 300;

export interface SearchOptions {
  /** `before` of the previous page. Pass only that page's `answeredBy` as the address. */
  readonly before?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface SearchAnswer extends SearchPage, Progress {
  readonly answeredBy: Address;
}

/**
 * Asks the index nodes in order, and adds the next one after 300 ms or a failure. The first answer from a node
 * that has caught up wins. Without one, the answer with the most rows wins.
 *
 * Rejects with IndexError `bad-query` or `unavailable`, or with the reason of `signal`.
 */
export async function searchIndex(
  host: Pick<Host, 'clock' | 'http'>,
  addresses: readonly Address[],
  query: string,
  { before, signal }: SearchOptions = {},
): Promise<SearchAnswer> {
  parseQuery(query);
  signal?.throwIfAborted();
  if (addresses.length === 0)
    throw new IndexError('unavailable', 'There is no index node. Start one to search.');
  const path = `/search?${new URLSearchParams({ q: query })}${before === undefined ? '' : `&before=${before}`}`;
  const { promise, resolve, reject } = Promise.withResolvers<SearchAnswer>();
  const done = new AbortController();
  const waiting = [...addresses];
  let unanswered = addresses.length;
  let best: SearchAnswer | undefined;
  let failure = '';
  let hedge: Timer | undefined;

  async function askNext(): Promise<void> {
    hedge?.cancel();
    const answeredBy = waiting.shift();
    if (answeredBy === undefined || done.signal.aborted) return;
    hedge = host.clock.setTimer(HEDGE_MS, () => void askNext());
    try {
      const answer = {
        ...decodeResults(await call(host, answeredBy, { path, signal: done.signal })),
        answeredBy,
      };
      if (answer.isCaughtUp) return resolve(answer);
      if (best === undefined || answer.rows.length > best.rows.length) best = answer;
    } catch (error) {
      failure = `${formatAddress(answeredBy)}: ${(error as Error).message}`;
    }
    if (--unanswered > 0) return askNext();
    if (best !== undefined) resolve(best);
    else reject(new IndexError('unavailable', `No index node answered (${failure}). Try again.`));
  }

  const onAbort = () => reject(signal?.reason);
  signal?.addEventListener('abort', onAbort);
  void askNext();
  return promise.finally(() => {
    signal?.removeEventListener('abort', onAbort);
    hedge?.cancel();
    done.abort();
  });
}
