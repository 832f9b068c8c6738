/**
 * Converts addresses to and from text and BitTorrent's compact wire format.
 *
 * Addresses serve as map keys, so each has one canonical text form. IPv6 follows RFC 5952: lower case, with
 * the longest run of zeros shortened. An IPv4-mapped address (`::ffff:1.2.3.4`) is written as IPv4.
 */
import type { Address } from './host.ts';

const mappedIpv4Prefix = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];
/** Rejects leading zeros: some parsers read them as octal and others as decimal. */
const ipv4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;

/**
 * Parses an IP literal into 4 or 16 bytes. Returns undefined if it is invalid or has a scope (`%eth0`) or
 * brackets.
 */
export function parseIp(host: string): Uint8Array | undefined {
  return host.includes(':') ? parseIpv6(host) : parseIpv4(host);
}

/** Returns the IP version, or undefined if `host` is not an IP literal. */
export function addressFamily(host: string): 4 | 6 | undefined {
  if (ipv4.test(host)) return 4;
  return host.includes(':') && parseIpv6(host) !== undefined ? 6 : undefined;
}

/** Formats 4 or 16 bytes as a canonical IP literal. Throws RangeError for any other length. */
export function formatIp(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.');
  if (bytes.length !== 16) throw new RangeError(`an IP address has 4 or 16 bytes, not ${bytes.length}`);
  if (mappedIpv4Prefix.every((byte, index) => byte === bytes[index])) return bytes.subarray(12).join('.');
  const groups: number[] = [];
  for (let at = 0; at < 16; at += 2) groups.push((bytes[at]! << 8) | bytes[at + 1]!);
  const { start, length } = longestZeroRun(groups);
  const hex = groups.map((group) => group.toString(16));
  if (length < 2) return hex.join(':');
  return `${hex.slice(0, start).join(':')}::${hex.slice(start + length).join(':')}`;
}

/** `1.2.3.4:80` or `[::1]:80`. */
export function formatAddress(address: Address): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}

/** Parses `ip:port` or `[ipv6]:port` into a canonical address. Returns undefined for any other text. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([0-9a-fA-F:.]{2,45})\]|([0-9.]{7,15})):([0-9]{1,5})$/.exec(text);
  if (match === null) return undefined;
  const bytes = match[1] === undefined ? parseIpv4(match[2]!) : parseIpv6(match[1]);
  const port = Number(match[3]);
  if (bytes === undefined || port > 65535) return undefined;
  return { host: formatIp(bytes), port };
}

/**
 * Encodes an address as 6 bytes (IPv4, BEP 23) or 18 bytes (IPv6, BEP 7 and 32), in network byte order.
 * Throws RangeError if the host is not an IP literal or the port is invalid.
 */
export function encodeCompactAddress(address: Address): Uint8Array {
  const ip = parseIp(address.host);
  if (ip === undefined) throw new RangeError(`${address.host} is not an IP literal; resolve names first`);
  if (!Number.isInteger(address.port) || address.port < 0 || address.port > 65535)
    throw new RangeError(`${address.port} is not a port`);
  const bytes = new Uint8Array(ip.length + 2);
  bytes.set(ip);
  bytes[ip.length] = address.port >> 8;
  bytes[ip.length + 1] = address.port & 0xff;
  return bytes;
}

/**
 * Decodes a list of compact addresses (BEP 23, 7 and 32). The input is untrusted, so this skips addresses
 * with port 0 and an incomplete last address.
 */
export function decodeCompactAddresses(bytes: Uint8Array, family: 4 | 6): Address[] {
  const ipLength = family === 4 ? 4 : 16;
  const addresses: Address[] = [];
  for (let at = 0; at + ipLength + 2 <= bytes.length; at += ipLength + 2) {
    const port = (bytes[at + ipLength]! << 8) | bytes[at + ipLength + 1]!;
    if (port !== 0) addresses.push({ host: formatIp(bytes.subarray(at, at + ipLength)), port });
  }
  return addresses;
}

function parseIpv4(text: string): Uint8Array | undefined {
  return ipv4.test(text) ? new Uint8Array(text.split('.').map(Number)) : undefined;
}

function parseIpv6(text: string): Uint8Array | undefined {
  if (text.length > 45) return undefined;
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const head = parseGroups(halves[0]!, halves.length === 1);
  const tail = halves.length === 2 ? parseGroups(halves[1]!, true) : [];
  if (head === undefined || tail === undefined) return undefined;
  const missing = 16 - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 2) return undefined;
  return Uint8Array.from([...head, ...new Array<number>(missing).fill(0), ...tail]);
}

/** Parses colon-separated groups into bytes. Only the last group of an address may use IPv4 notation. */
function parseGroups(text: string, atEnd: boolean): number[] | undefined {
  if (text === '') return [];
  const bytes: number[] = [];
  const groups = text.split(':');
  for (const [index, group] of groups.entries()) {
    if (group.includes('.')) {
      const ipv4 = atEnd && index === groups.length - 1 ? parseIpv4(group) : undefined;
      if (ipv4 === undefined) return undefined;
      bytes.push(...ipv4);
    } else {
      if (!/^[0-9a-fA-F]{1,4}$/.test(group)) return undefined;
      const value = Number.parseInt(group, 16);
      bytes.push(value >> 8, value & 0xff);
    }
  }
  return bytes;
}

function longestZeroRun(groups: readonly number[]): { start: number; length: number } {
  let best = { start: 0, length: 0 };
  for (let start = 0; start < groups.length; start++) {
    let end = start;
    while (end < groups.length && groups[end] === 0) end++;
    if (end - start > best.length) best = { start, length: end - start };
    if (end > start) start = end;
  }
  return best;
}

/** Whether `text` is a valid host name. Allows underscores, which occur in tracker URLs and magnet links. */
export function isHostName(text: string): boolean {
  // Only digits and dots indicate a mistyped IPv4 address.
  return text.length <= 253 && /^[a-z0-9_-]+(\.[a-z0-9_-]+)*\.?$/i.test(text) && !/^[\d.]+$/.test(text);
}

export function isLoopback(ip: string): boolean {
  return /^(::ffff:)?127\./.test(ip) || ip === '::1';
}

/** Includes 100.64.0.0/10, because providers and VPNs use it as a local network. */
const localNetworks =
  /^(10\.|192\.168\.|169\.254\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.|(f[cd][\da-f]|fe[89ab])[\da-f]:)/;

/** 0 is this computer, 1 a local network and 2 the internet. -1 is multicast or reserved. */
export function reachOf(ip: string): number {
  if (/^(0\.|2(2[4-9]|[3-5]\d)\.|::$|ff[\da-f]{2}:)/.test(ip)) return -1;
  if (/^(127\.|::1$)/.test(ip)) return 0;
  return localNetworks.test(ip) ? 1 : 2;
}

/**
 * Whether `ip` may pass between us and the computer at `other`. A distant computer must not learn local addresses, or make us call
 * programs on this computer or in its network.
 */
export function isSharable(ip: string, other: string): boolean {
  return reachOf(ip) >= reachOf(other);
}
