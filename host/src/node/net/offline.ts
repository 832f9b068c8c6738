/**
 * SKEP_OFFLINE=1 allows only loopback, private, link-local and multicast addresses. It also blocks lookups at
 * public DNS servers.
 */
import dns from 'node:dns';
import { BlockList } from 'node:net';
import { addressFamily, parseAddress } from '../../address.ts';
import { HostError } from '../../host.ts';

/** First and last address of each blocked range. */
const publicRanges = [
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

/** For the `blockList` options of `node:net` and `node:dgram`. */
export const publicAddresses = new BlockList();
for (const [first, last] of publicRanges)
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

/** Throws a HostError if an IP literal is public. */
export function refusePublicAddress(ip: string): void {
  if (isPublic(ip))
    throw new HostError('blocked', `SKEP_OFFLINE blocks ${ip}, a public address. Unset it to connect.`);
}

/** Whether an IP literal is in the ranges that SKEP_OFFLINE blocks. */
export function isPublic(address: string): boolean {
  return publicAddresses.check(address, address.includes(':') ? 'ipv6' : 'ipv4');
}
