/** Identifies peers by address, because TCP proves an address, while peer ids and keys cost nothing. */
import { type Address, formatAddress, formatIp, parseIp } from '@skep/host';

/** The owner of credit and bans: `10.1.2.3`, `2001:db8::/64` or `127.0.0.1:6881`. */
export type PeerName = string;

/** Whether all local programs share this address. The rest of 127/8 can tell local nodes apart. */
export function isLocalhost(host: string): boolean {
  return host === '127.0.0.1' || host === '::1';
}

/** Names a peer by its IPv4 address or IPv6 /64. The port counts only on localhost. */
export function peerNameOf(address: Address): PeerName {
  return isLocalhost(address.host) ? formatAddress(address) : machineOf(address.host);
}

/** The IPv4 address, or the IPv6 /64, because one machine can use any address in its /64. */
export function machineOf(host: string): string {
  // All machines on a link share the link-local prefix, so it identifies nobody.
  return host.includes(':') && !isLinkLocal(host) ? ipv6Prefix(host, 64) : host;
}

/** The IPv4 /24 or IPv6 /48 of a canonical IP literal. One owner often has all of its addresses. */
export function subnetOf(host: string): string {
  // A machine can give itself any number of link-local addresses.
  if (isLinkLocal(host)) return 'fe80::/10';
  return host.includes(':') ? ipv6Prefix(host, 48) : `${host.slice(0, host.lastIndexOf('.'))}.0/24`;
}

const isLinkLocal = (host: string): boolean => /^fe[89ab].:/.test(host);

function ipv6Prefix(host: string, bits: number): string {
  const bytes = parseIp(host);
  if (bytes === undefined) return host;
  return `${formatIp(bytes.fill(0, bits / 8))}/${bits}`;
}
