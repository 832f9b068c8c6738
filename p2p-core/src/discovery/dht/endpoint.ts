/**
 * Converts endpoints (IP address and port) to and from their compact form. The DHT does this for every
 * datagram, so IPv4 has a codec here that avoids the allocations of the general one in host/address.ts.
 *
 * Limits per address use a 32-bit "host key". An IPv4 address is its own key. An IPv6 key is a hash of the /64,
 * which is what one customer gets. The first 24 bits of a key identify the subnet: an IPv4 /24 or an IPv6 /48.
 */
import { type Address, formatIp, mix, parseIp } from '@skep/host';
import { readWord, writeWord } from './node-id.ts';

/** IPv4 and IPv6 form separate DHTs (BEP 32). */
export type Family = 4 | 6;

export const familyOf = (host: string): Family => (host.includes(':') ? 6 : 4);

/** Bytes of a compact address with its port (BEP 5, "Contact Encoding", and BEP 32). */
export const endpointLength = (family: Family): number => (family === 4 ? 6 : 18);

export const LOCALHOST = 0x7f00_0001;

/** Marks an invalid address. It equals the broadcast address, which no node can have. */
export const NO_HOST = -1;

const lastParsed = { host: '', key: NO_HOST };

/**
 * Returns the host key of a canonical IP literal, or NO_HOST. Caches the last result, because handling one datagram
 * asks for the same address several times.
 */
export function hostKeyOf(host: string): number {
  if (host !== lastParsed.host) {
    lastParsed.host = host;
    lastParsed.key = parseHostKey(host);
  }
  return lastParsed.key;
}

function parseHostKey(host: string): number {
  const ipv4 = parseIpv4(host);
  if (ipv4 !== NO_HOST || familyOf(host) === 4) return ipv4;
  const ipv6 = parseIp(host);
  return ipv6 === undefined ? NO_HOST : hostKeyAt(ipv6, 0, 6);
}

/** Whether the host is a canonical IP literal and the port is 1 to 65535. */
export function isValidAddress({ host, port }: Address): boolean {
  return port >= 1 && port <= 65_535 && hostKeyOf(host) !== NO_HOST;
}

export const isSameAddress = (a: Address, b: Address): boolean => a.port === b.port && a.host === b.host;

/** The host key of the address at offset `at`. */
export function hostKeyAt(bytes: Uint8Array, at: number, family: Family): number {
  const first = readWord(bytes, at);
  if (family === 4) return first;
  if (first === 0) return LOCALHOST;
  const second = readWord(bytes, at + 4);
  // The machines of a private network (fc00::/7 and fe80::/10) share one /64. Each gets a key in 10.0.0.0/8.
  if (first >>> 25 === 0x7e || first >>> 22 === 0x3fa)
    return 0x0a00_0000 | (mix(mix(mix(second) ^ readWord(bytes, at + 8)) ^ readWord(bytes, at + 12)) >>> 8);
  const key = (mix(mix(first) ^ (second >>> 16)) << 8) | (mix(second) & 0xff);
  return isLocal(key) || key >> 8 === NO_HOST ? key ^ 0x4000_0000 : key;
}

/** Whether a host key is loopback, private or link-local. BEP 42 exempts these ranges. */
export function isLocal(key: number): boolean {
  const first = key >>> 24;
  return (
    first === 10 || first === 127 || key >>> 20 === 0xac1 || key >>> 16 === 0xc0a8 || key >>> 16 === 0xa9fe
  );
}

function parseIpv4(host: string): number {
  let ip = 0;
  let octet = 0;
  let digits = 0;
  let octets = 0;
  for (let index = 0; index <= host.length; index++) {
    const code = index === host.length ? 0x2e : host.charCodeAt(index);
    if (code === 0x2e) {
      if (digits === 0 || octet > 255 || octets === 4) return NO_HOST;
      ip = (ip << 8) | octet;
      octets++;
      octet = 0;
      digits = 0;
    } else {
      // Reject leading zeros, so that each address has only one spelling.
      if (code < 0x30 || code > 0x39 || digits === 3 || (digits > 0 && octet === 0)) return NO_HOST;
      octet = octet * 10 + code - 0x30;
      digits++;
    }
  }
  return octets === 4 ? ip : NO_HOST;
}

/** Writes an IP address and a port in compact form at offset `at`. An IPv4 address is a number. */
export function packEndpoint(ip: number | Uint8Array, port: number, target: Uint8Array, at: number): void {
  if (typeof ip === 'number') writeWord(ip, target, at);
  else target.set(ip, at);
  const end = at + endpointLength(typeof ip === 'number' ? 4 : 6);
  target[end - 2] = port >> 8;
  target[end - 1] = port & 0xff;
}

/** The compact form of a valid address. */
export function compactEndpoint({ host, port }: Address): Uint8Array {
  const family = familyOf(host);
  const bytes = new Uint8Array(endpointLength(family));
  packEndpoint(family === 4 ? hostKeyOf(host) : parseIp(host)!, port, bytes, 0);
  return bytes;
}

/** Reads the compact endpoint at offset `at`. */
export function unpackEndpoint(bytes: Uint8Array, at: number, family: Family): Address {
  const host = family === 4 ? hostOf(readWord(bytes, at)) : formatIp(bytes.subarray(at, at + 16));
  return { host, port: portAt(bytes, at, family) };
}

/** The port of the endpoint at `at`. */
function portAt(bytes: Uint8Array, at: number, family: Family): number {
  const end = at + endpointLength(family);
  return (bytes[end - 2]! << 8) | bytes[end - 1]!;
}

/** Size of the cache of address strings. Reusing a string saves building it and hashing it as a Map key. */
const HOSTS = 16_384;
const hostIps = new Int32Array(HOSTS);
const hostTexts: string[] = new Array(HOSTS).fill('0.0.0.0');

/** Formats a numeric IPv4 address as text. */
function hostOf(ip: number): string {
  const cell = Math.imul(ip, 0x9e3779b1) >>> 18;
  if (hostIps[cell] !== ip) {
    hostIps[cell] = ip;
    hostTexts[cell] = `${ip >>> 24}.${(ip >>> 16) & 255}.${(ip >>> 8) & 255}.${ip & 255}`;
  }
  return hostTexts[cell]!;
}

/**
 * Whether the endpoint at `at` is a unicast destination. Rejects port 0, 0.0.0.0/8, multicast and reserved
 * addresses. Check endpoints from other nodes with this before sending to them.
 */
export function isSendable(bytes: Uint8Array, at: number, family: Family): boolean {
  if (portAt(bytes, at, family) === 0) return false;
  const first = bytes[at]!;
  if (family === 4) return first !== 0 && first < 224;
  // ::/8 includes the IPv4-mapped addresses, which would give an IPv4 node a second identity.
  return first === 0 ? unpackEndpoint(bytes, at, 6).host === '::1' : first !== 0xff;
}

/** Decodes the usable peers in a get_peers response. */
export function peersOf(values: readonly Uint8Array[]): Address[] {
  const peers: Address[] = [];
  for (const value of values) {
    const family = value.length === 6 ? 4 : 6;
    if (isSendable(value, 0, family)) peers.push(unpackEndpoint(value, 0, family));
  }
  return peers;
}
