/** Requests a URL without letting a stranger choose requests to local programs. */
import { toBase64 } from '../bytes.ts';
import { formatIp, parseIp, reachOf } from '../host/address.ts';
import { type Host, HostError, type HttpInit } from '../host/host.ts';

const MAX_REDIRECTS = 10;

export interface GuardedInit
  extends Pick<HttpInit, 'headers' | 'signal' | 'timeoutMs' | 'isFromOutgoingHost'> {
  /** The user chose the URL, so it may have a query even if it is local. @default false */
  readonly isFromUser?: boolean;
}

/**
 * Follows redirects to HTTP and HTTPS URLs, and returns any other redirect. Applies the rules of libtorrent's
 * `ssrf_mitigation`: a local URL has no query, and a public server cannot redirect to a local one. Rejects with
 * HostError. Its message names only the server, because the rest of a URL may be a secret.
 */
export async function guardedFetch(host: Host, text: string, init: GuardedInit): Promise<Response> {
  let url = httpUrlOf(text);
  let wasPublic = false;
  for (let redirects = 0; url !== undefined && redirects <= MAX_REDIRECTS; redirects++) {
    const { origin, hostname, pathname, search } = url;
    const isLocal = (await host.net.resolve(hostname.replace(/^\[|\]$/g, ''))).some(isLocalAddress);
    if (isLocal && (wasPublic || (search !== '' && !init.isFromUser))) {
      const reason = wasPublic ? 'a public server redirects to the local network' : 'a local URL has a query';
      throw new HostError('blocked', `Skep blocked the request to protect local programs: ${reason}.`);
    }
    wasPublic ||= !isLocal;
    const address = origin + pathname + search;
    const headers = { ...init.headers, ...credentialsOf(url) };
    const response = await host.http
      .fetch(address, { ...init, headers, redirect: 'manual' })
      .catch((error) => {
        throw new HostError(error.code, error.message.replaceAll(address, origin));
      });
    const location = response.status >= 300 && response.status < 400 && response.headers.get('location');
    url = location ? httpUrlOf(location, url.href) : undefined;
    if (url === undefined) return response;
    await response.body?.cancel();
  }
  const reason = url
    ? `The server redirects more than ${MAX_REDIRECTS} times.`
    : 'Skep supports only HTTP and HTTPS URLs.';
  throw new HostError('unreachable', reason);
}

function httpUrlOf(text: string, base?: string): URL | undefined {
  const url = URL.parse(text, base);
  return url !== null && /^https?:$/.test(url.protocol) ? url : undefined;
}

function credentialsOf({ username, password }: URL): { authorization?: string } {
  if (username === '' && password === '') return {};
  // `URL` has percent-encoded everything except ASCII.
  const bytes = [...`${username}:${password}`.matchAll(/%([\da-f]{2})|./gi)].map(([character, hex]) =>
    hex ? Number.parseInt(hex, 16) : character.charCodeAt(0),
  );
  return { authorization: `Basic ${toBase64(Uint8Array.from(bytes))}` };
}

/** Includes 100.64.0.0/10, which providers and VPNs use as a private network. */
function isLocalAddress(ip: string): boolean {
  const bytes = parseIp(ip);
  const canonical = bytes && formatIp(bytes);
  return !canonical || reachOf(canonical) < 2 || /^100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\./.test(canonical);
}
