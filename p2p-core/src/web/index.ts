/** Downloads .torrent files from web servers. */
import { concatBytes } from '../bytes.ts';
import { type Host, HostError, type HttpInit } from '../host/host.ts';
import { MAX_TORRENT_BYTES } from '../metainfo/metainfo.ts';
import { guardedFetch } from './guarded-fetch.ts';

/**
 * Returns the bytes at a URL that the user chose, or the magnet link to which it redirects. Rejects with HostError
 * if the server fails, sends more than a .torrent file may have, or takes too long (by default, a minute).
 */
export async function fetchTorrent(
  host: Host,
  url: string,
  init: Pick<HttpInit, 'signal' | 'timeoutMs'> = {},
): Promise<Uint8Array | string> {
  const response = await guardedFetch(host, url, { timeoutMs: 60_000, ...init, isFromUser: true });
  const { ok, status, headers } = response;
  const reader = response.body?.getReader();
  const chunks: Uint8Array[] = [];
  try {
    if (/^magnet:/i.test(headers.get('location') ?? '')) return headers.get('location')!;
    const code = status === 404 ? 'not-found' : 'refused';
    if (!ok)
      throw new HostError(code, `The server answered with HTTP status ${status}. Check the torrent's URL.`);
    for (let bytes = 0; bytes <= MAX_TORRENT_BYTES; bytes += chunks.at(-1)!.length) {
      const chunk = (await reader?.read())?.value;
      if (chunk === undefined) return concatBytes(chunks);
      chunks.push(chunk);
    }
    throw new HostError('too-large', "The URL's content is too large for a .torrent file. Check the URL.");
  } finally {
    void reader?.cancel().catch(() => {});
  }
}
