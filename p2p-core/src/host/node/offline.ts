/**
 * SKEP_OFFLINE=1 allows only loopback, private, link-local and multicast addresses. It also blocks lookups at
 * public DNS servers.
 */
import dns, { type LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { BlockList, type LookupFunction } from 'node:net';
import { addressFamily, parseAddress } from '../address.ts';
import { HostError } from '../host.ts';
import { hostErrorFrom } from './errors.ts';

/** First and last address of each blocked range. */
const PUBLIC_RANGES = [
  ['0.0.0.1', '9.255.255.255'],
  ['11.0.0.0', '126.255.255.255'],
  ['128.0.0.0', '169.253.255.255'],
  ['169.255.0.0', '172.15.255.255'],
  ['172.32.0.0', '192.167.255.255'],
  ['192.169.0.0', '223.255.255.255'],
  ['240.0.0.0', '255.255.255.254'],
  ['::2', '::fffe:ffff:ffff'],
  // The gap here is ::ffff:0:0/96, the IPv4-mapped addresses. The IPv4 ranges above apply to them.
  ['::1:0:0:0', 'fbff:ffff:ffff:ffff:ffff:ffff:ffff:ffff'],
  ['fe00::', 'fe7f:ffff:ffff:ffff:ffff:ffff:ffff:ffff'],
  ['fec0::', 'feff:ffff:ffff:ffff:ffff:ffff:ffff:ffff'],
] as const;

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
/** The same limit as `fetch`. */
const MAX_REDIRECTS = 20;

/** For the `blockList` options of `node:net`, `node:http` and `node:dgram`. `tls.connect` ignores it. */
export const publicAddresses = new BlockList();
for (const [first, last] of PUBLIC_RANGES)
  publicAddresses.addRange(first, last, first.includes(':') ? 'ipv6' : 'ipv4');

/** Whether the environment sets SKEP_OFFLINE. */
export function isOffline({ SKEP_OFFLINE }: Readonly<Record<string, string | undefined>>): boolean {
  return SKEP_OFFLINE !== undefined && SKEP_OFFLINE !== '' && SKEP_OFFLINE !== '0';
}

/** Throws a HostError if resolving `name` could query a public DNS server. */
export function refusePublicLookup(name: string): void {
  if (name === 'localhost' || addressFamily(name) !== undefined) return;
  const server = dns.getServers().find((each) => isPublic(parseAddress(each)?.host ?? each));
  if (server === undefined) return;
  throw new HostError(
    'name-not-found',
    `SKEP_OFFLINE blocks looking up ${name} at the public name server ${server}. Use an IP address.`,
  );
}

/** Returns the addresses of `host`. Rejects if one of them is public, or if `signal` aborts. */
export async function refusePublicHost(host: string, signal: AbortSignal): Promise<LookupAddress[]> {
  signal.throwIfAborted();
  const literal = host.replace(/^\[|\]$/g, '');
  refusePublicLookup(literal);
  // The lookup cannot be cancelled and may outlast the request's timeout, so stop waiting when `signal`
  // aborts.
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
  });
  const lookedUp = lookup(literal, { all: true }).catch((error: unknown) => {
    throw hostErrorFrom(error, `looking up ${literal}`);
  });
  const found = await Promise.race([lookedUp, aborted]);
  if (!found.some(({ address }) => isPublic(address))) return found;
  throw new HostError('blocked', `SKEP_OFFLINE blocks ${host}, a public address. Unset it to connect.`);
}

/**
 * Checks `host` and returns a `lookup` option that gives a socket the checked addresses. The socket must not
 * look up the name again, because the next answer may be a public address.
 */
export async function checkedLookup(host: string, signal: AbortSignal): Promise<LookupFunction> {
  const checked = await refusePublicHost(host, signal);
  return (_name, { family, all }, callback) => {
    const found = checked.filter((each) => !family || each.family === family);
    // Answer later, as a real lookup does, so that the caller can first listen for the socket's events.
    process.nextTick(() => {
      if (found[0] === undefined) callback(new HostError('name-not-found', `${host} has no address`), []);
      else if (all) callback(null, found);
      else callback(null, found[0].address, found[0].family);
    });
  };
}

/** Like `fetch`, but rejects public addresses, including redirect targets. */
export async function fetchLocal(
  url: string,
  init: RequestInit & { readonly signal: AbortSignal },
): Promise<Response> {
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    await refusePublicHost(new URL(url).hostname, init.signal);
    const response = await fetch(url, { ...init, redirect: 'manual' });
    const target = REDIRECTS.has(response.status) ? response.headers.get('location') : null;
    if (target === null || init.redirect === 'manual') return response;
    await response.body?.cancel();
    url = new URL(target, url).href;
    // Only 307 and 308 preserve the method and body.
    if (response.status < 307) init = { ...init, method: 'GET', body: null };
  }
  throw new HostError('io', `too many redirects at ${url}; check the server`);
}

/** Whether an IP literal is in the ranges that SKEP_OFFLINE blocks. */
export function isPublic(address: string): boolean {
  return publicAddresses.check(address, address.includes(':') ? 'ipv6' : 'ipv4');
}
