/**
 * Downloads a seed's content over HTTP, resuming from the length of the file on disk. The torrent's piece
 * hashes verify the content afterwards.
 */
import { generateFile, type Host } from '@skep/host';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import { webFetch } from '@skep/p2p-core/web';

export interface ContentFetchOptions {
  readonly url: string;
  readonly path: string;
  readonly lengthBytes: number;
  /** Receives the number of bytes on disk. */
  readonly onProgress: (haveBytes: number) => void;
  readonly signal: AbortSignal;
}

/** Writes a seed's file. */
export type ContentSource = (file: Omit<ContentFetchOptions, 'url'>) => Promise<void>;

/** Returns the source that a command names, or undefined if the content is already on this machine. */
export function contentSourceOf(
  host: Host,
  { contentUrl: url, contentSeed: seed }: { readonly contentUrl?: string; readonly contentSeed?: string },
): ContentSource | undefined {
  if (url !== undefined) return (file) => fetchContent(host, { ...file, url });
  return seed === undefined ? undefined : (file) => generateFile(host, { ...file, seed });
}

/** Max consecutive failures without progress. */
const MAX_FAILURES = 8;
const retry: Backoff = { firstMs: 500, maxMs: 30_000 };
/** These statuses mean that the URL is wrong or has expired. */
const permanentStatuses = new Set([400, 401, 403, 404, 410]);

/** An error that a retry cannot fix. */
class PermanentError extends Error {}

/**
 * Resolves when the file is complete. Rejects if the server denies the request, sends too much data or fails
 * too often. Rejects with the signal's reason when aborted.
 */
export async function fetchContent(host: Host, options: ContentFetchOptions): Promise<void> {
  const { path, lengthBytes, onProgress, signal } = options;
  await host.files.makeDirectory(path.slice(0, path.lastIndexOf('/')));
  let failures = 0;
  for (;;) {
    const have = await lengthOf(host, path);
    onProgress(have);
    if (have === lengthBytes) return;
    if (have > lengthBytes) await host.files.remove(path);
    try {
      await fetchFrom(host, options, have > lengthBytes ? 0 : have);
      failures = 0;
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof PermanentError) throw error;
      failures = (await lengthOf(host, path)) > have ? 1 : failures + 1;
      if (failures >= MAX_FAILURES) throw error;
      await sleep(host.clock, backoffMs(retry, failures), signal);
    }
  }
}

async function lengthOf(host: Host, path: string): Promise<number> {
  return (await host.files.stat(path))?.sizeBytes ?? 0;
}

/** Makes one request for the bytes from offset `from` to the end. */
async function fetchFrom(host: Host, options: ContentFetchOptions, from: number): Promise<void> {
  const { url, path, lengthBytes, onProgress, signal } = options;
  const headers: Record<string, string> = from === 0 ? {} : { range: `bytes=${from}-` };
  const init = { headers, timeoutMs: Number.POSITIVE_INFINITY, signal, isFromUser: true };
  const response = await webFetch(host.http, url, init);
  const { status, body } = response;
  if (!response.ok || body === null) {
    await body?.cancel();
    const message = `the content URL returned status ${status}`;
    throw permanentStatuses.has(status) ? new PermanentError(message) : new Error(message);
  }
  let have = from;
  if (from > 0 && status !== 206) {
    // The server ignored the range and is sending the whole file.
    await host.files.remove(path);
    have = 0;
  }
  for await (const chunk of body) {
    if (have + chunk.length > lengthBytes) {
      await host.files.remove(path);
      throw new PermanentError(`the content URL returned more than the ${lengthBytes} bytes of the torrent`);
    }
    await host.files.append(path, chunk);
    have += chunk.length;
    onProgress(have);
  }
  if (have < lengthBytes) throw new Error(`the download stopped after ${have} of ${lengthBytes} bytes`);
}
