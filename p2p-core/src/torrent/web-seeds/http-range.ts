/** Reads a range of a file from a web server whose URL is not trusted. */
import type { Host } from '@skep/host';
import { webFetch } from '../../web/web-fetch.ts';

/** A server that ignores `Range` is still useful near the start of a file. */
const MAX_SKIPPED_BYTES = 4 * 2 ** 20;

/** With less per response, a server could keep us busy with requests. */
const MIN_RESPONSE_BYTES = 4_096;

/** The server's answer is unusable. `status` is its HTTP status. */
export class WebSeedError extends Error {
  readonly status: number;
  /** From the `Retry-After` header. 0 if there is none. */
  readonly retryAfterMs: number;
  constructor(status: number, message: string, retryAfterMs = 0) {
    super(message);
    this.status = status;
    this.retryAfterMs = retryAfterMs;
  }
}

export interface FileRange {
  readonly url: string;
  readonly start: number;
  readonly length: number;
}

/** Yields exactly the bytes of the range. Throws WebSeedError or HostError. */
export async function* readRange(host: Host, { url, start, length }: FileRange, signal: AbortSignal) {
  // Some servers limit the size of a range, so ask again for the rest.
  for (let done = 0; done < length; ) {
    const before = done;
    for await (const chunk of readResponse(
      host,
      { url, start: start + done, length: length - done },
      signal,
    )) {
      done += chunk.length;
      yield chunk;
    }
    if (done < length && done - before < MIN_RESPONSE_BYTES)
      throw new WebSeedError(416, 'A file of the web seed is too short.');
  }
}

async function* readResponse(host: Host, { url, start, length }: FileRange, signal: AbortSignal) {
  const asked = { range: `bytes=${start}-${start + length - 1}`, 'accept-encoding': 'identity' };
  const init = { headers: asked, signal, timeoutMs: Infinity, isFromOutgoingHost: true };
  const response = await webFetch(host.http, url, init);
  const reader = response.body?.getReader();
  try {
    const { status, headers } = response;
    if (status !== 200 && status !== 206) {
      const waitMs = 1000 * (Number(headers.get('retry-after')) || 0);
      throw new WebSeedError(status, `The web seed answered with HTTP status ${status}.`, waitMs);
    }
    const first =
      status === 200 ? 0 : Number(/^bytes[ =](\d+)-/i.exec(headers.get('content-range') ?? '')?.[1]);
    if (!(first <= start && start - first <= MAX_SKIPPED_BYTES))
      throw new WebSeedError(status, 'The web seed does not support range requests.');
    // `at` counts from the start of the range.
    for (let at = first - start; at < length; ) {
      const chunk = (await reader?.read())?.value;
      if (chunk === undefined) return;
      yield chunk.subarray(Math.max(0, -at), length - at);
      at += chunk.length;
    }
  } finally {
    void reader?.cancel().catch(() => {});
  }
}
