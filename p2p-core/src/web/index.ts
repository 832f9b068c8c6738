/** Downloads from web servers. */

import { type Host, HostError, type HttpInit } from '@skep/host';
import { readAtMost } from '@skep/host/bytes';
import { MAX_TORRENT_BYTES } from '../metainfo/metainfo.ts';
import { webFetch } from './web-fetch.ts';

export { type WebInit, webFetch } from './web-fetch.ts';

/**
 * Returns the bytes at a URL that the user chose, or the magnet link to which it redirects. Rejects with HostError
 * if the server fails, sends more than a .torrent file may have, or takes too long (by default, a minute).
 */
export async function fetchTorrent(
  host: Host,
  url: string,
  init: Pick<HttpInit, 'signal' | 'timeoutMs'> = {},
): Promise<Uint8Array | string> {
  const response = await webFetch(host.http, url, { timeoutMs: 60_000, ...init, isFromUser: true });
  const { ok, status, headers, body } = response;
  if (!ok) {
    await body?.cancel();
    const location = headers.get('location') ?? '';
    if (/^magnet:/i.test(location)) return location;
    const code = status === 404 ? 'not-found' : 'refused';
    throw new HostError(code, `The server answered with HTTP status ${status}. Check the torrent's URL.`);
  }
  const bytes = await readAtMost(body, MAX_TORRENT_BYTES);
  if (bytes === undefined)
    throw new HostError('too-large', "The URL's content is too large for a .torrent file. Check the URL.");
  return bytes;
}
