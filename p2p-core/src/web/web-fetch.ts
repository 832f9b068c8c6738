/** Requests the URLs of trackers, web seeds and downloads, without letting a stranger reach local programs. */

import { HostError, type Http, type HttpInit, type PlainResponse, reachOf } from '@skep/host';
import { toBase64 } from '@skep/host/bytes';

const MAX_REDIRECTS = 10;
/** Distances of an address, as `reachOf` counts them. */
const THIS_COMPUTER = 0;
const INTERNET = 2;

/** Settings for one request of `webFetch`. */
export interface WebInit
  extends Pick<HttpInit, 'headers' | 'signal' | 'timeoutMs' | 'isFromOutgoingHost' | 'family'> {
  /** The user chose the URL, so it may have a query even if it is local. @default false */
  readonly isFromUser?: boolean;
  /** Gets each IP address from which the response may come. */
  readonly onAddress?: ((ip: string) => void) | undefined;
}

/**
 * Sends a GET request, with the URL's credentials as Basic authorization. Follows redirects to HTTP and HTTPS
 * URLs, and returns any other redirect. `timeoutMs` applies to each request. Rejects with HostError, whose code is
 * `blocked` if the request breaks the rule of `refusalOf`.
 */
export async function webFetch(http: Http, text: string, init: WebInit): Promise<PlainResponse> {
  let url = httpUrlOf(text);
  if (url === undefined) throw new HostError('unreachable', 'Skep supports only HTTP and HTTPS URLs.');
  const send = (http.fetchPlain ?? http.fetch).bind(http);
  let redirectedFrom = THIS_COMPUTER;
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const target: URL = url;
    // A name can have several addresses, such as a local IPv4 address and a public IPv6 address.
    let nearest = INTERNET;
    const checkAddress = (ip: string): void => {
      init.onAddress?.(ip);
      // 0.0.0.0 leads to this computer too.
      const distance = Math.max(THIS_COMPUTER, reachOf(ip));
      const refusal = refusalOf(target, distance, redirectedFrom, init.isFromUser);
      if (refusal)
        throw new HostError('blocked', `Skep blocked the request to protect local programs: ${refusal}.`);
      nearest = Math.min(nearest, distance);
    };
    const headers = { ...init.headers, ...credentialsOf(target) };
    const response = await send(target.origin + target.pathname + target.search, {
      ...init,
      headers,
      checkAddress,
    });
    const location = response.status >= 300 && response.status < 400 && response.headers.get('location');
    url = location ? httpUrlOf(location, target.href) : undefined;
    if (url === undefined) return response;
    await response.body?.cancel();
    redirectedFrom = nearest;
    if (url.origin === target.origin) {
      url.username ||= target.username;
      url.password ||= target.password;
    }
  }
  throw new HostError('unreachable', `The server redirects more than ${MAX_REDIRECTS} times.`);
}

/**
 * The address rule, after libtorrent's `ssrf_mitigation`. A redirect cannot lead closer to this computer. A local
 * URL can have a query only if it is a tracker's, because a query can give commands to a router or a program.
 * Returns the reason for a refusal.
 */
function refusalOf(
  url: URL,
  distance: number,
  redirectedFrom: number,
  isFromUser = false,
): string | undefined {
  if (distance < redirectedFrom)
    return `the server redirects to ${distance === THIS_COMPUTER ? 'this computer' : 'the local network'}`;
  if (distance === INTERNET || url.search === '' || isFromUser) return undefined;
  // Private trackers put a passkey before or after /announce. On this computer, the path must begin with /announce.
  const trackerPath = distance === THIS_COMPUTER ? /^\/(announce|scrape)/ : /\/(announce|scrape)/;
  // The server may resolve a spelling of `..` that `URL` does not, and so leave the tracker's path.
  if (trackerPath.test(url.pathname) && !/(\.|%2e){2}/i.test(url.pathname)) return undefined;
  return 'a local URL has a query, and its path does not begin with /announce or /scrape';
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
