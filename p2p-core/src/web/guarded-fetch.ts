/** Requests a URL without letting a stranger choose requests to local programs. */
import { toBase64 } from '../bytes.ts';
import { parseIp } from '../host/address.ts';
import { type Host, HostError, type HttpInit } from '../host/host.ts';

const MAX_REDIRECTS = 10;

export interface GuardedInit extends Pick<HttpInit, 'headers' | 'signal' | 'timeoutMs'> {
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

/** Whether the address belongs to this computer or to a private network. */
function isLocalAddress(ip: string): boolean {
  const bytes = parseIp(ip.replace(/%.*/, ''));
  if (bytes === undefined) return true;
  const isIpv4 = bytes.length === 4 || bytes.subarray(0, 10).every((byte) => byte === 0);
  const [first = 0, second = 0] = isIpv4 ? bytes.subarray(-4) : bytes;
  if (!isIpv4) return first >= 0xfc;
  if (first === 100 || first === 172) return first === 100 ? second >> 6 === 1 : second >> 4 === 1;
  return (
    [0, 10, 127].includes(first) || (first === 169 && second === 254) || (first === 192 && second === 168)
  );
}
