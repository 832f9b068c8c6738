/**
 * Converts endpoints (IPv4 address and port) to and from their compact 6-byte form. The DHT does this for
 * every datagram, so this codec avoids the allocations of the general one in host/address.ts.
 */
import type { Address } from '../../host/host.ts';
import { readWord, writeWord } from './node-id.ts';

/** Bytes of a compact IPv4 address with its port (BEP 5, "Contact Encoding"). */
export const ENDPOINT_LENGTH = 6;

/** Marks an invalid address. It equals the broadcast address, which no node can have. */
export const NOT_IPV4 = -1;

let lastHost = '';
let lastIp = NOT_IPV4;

/**
 * Parses a canonical IPv4 literal into a signed 32-bit number, or returns NOT_IPV4. Caches the last result,
 * because handling one datagram parses the same address several times.
 */
export function ipOf(host: string): number {
  if (host !== lastHost) {
    lastIp = parseIp(host);
    lastHost = host;
  }
  return lastIp;
}

function parseIp(host: string): number {
  let ip = 0;
  let octet = 0;
  let digits = 0;
  let octets = 0;
  for (let index = 0; index <= host.length; index++) {
    const code = index === host.length ? 0x2e : host.charCodeAt(index);
    if (code === 0x2e) {
      if (digits === 0 || octet > 255 || octets === 4) return NOT_IPV4;
      ip = (ip << 8) | octet;
      octets++;
      octet = 0;
      digits = 0;
    } else {
      // Reject leading zeros, so that each address has only one spelling.
      if (code < 0x30 || code > 0x39 || digits === 3 || (digits > 0 && octet === 0)) return NOT_IPV4;
      octet = octet * 10 + code - 0x30;
      digits++;
    }
  }
  return octets === 4 ? ip : NOT_IPV4;
}

/**
 * Writes the address and port at offset `at` in network byte order. Returns false and writes nothing if the
 * host is not a canonical IPv4 literal or the port is not 1 to 65535.
 */
export function packEndpoint({ host, port }: Address, target: Uint8Array, at: number): boolean {
  const ip = ipOf(host);
  if (ip === NOT_IPV4 || !(port >= 1 && port <= 65535)) return false;
  writeWord(ip, target, at);
  target[at + 4] = port >> 8;
  target[at + 5] = port & 0xff;
  return true;
}

/** Reads the compact endpoint at offset `at`. */
export function unpackEndpoint(bytes: Uint8Array, at: number): Address {
  return { host: hostOf(ipAt(bytes, at)), port: portAt(bytes, at) };
}

/** The 4 address bytes at `at` as a signed 32-bit number. */
export function ipAt(bytes: Uint8Array, at: number): number {
  return readWord(bytes, at);
}

/** The port of the endpoint at `at`. */
export function portAt(bytes: Uint8Array, at: number): number {
  return (bytes[at + 4]! << 8) | bytes[at + 5]!;
}

/** Size of the cache of address strings. Reusing a string saves building it and hashing it as a Map key. */
const HOSTS = 16_384;
const hostIps = new Int32Array(HOSTS);
const hostTexts: string[] = new Array(HOSTS).fill('0.0.0.0');

/** Formats a numeric IPv4 address as text. */
export function hostOf(ip: number): string {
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
export function isSendable(bytes: Uint8Array, at: number): boolean {
  const firstOctet = bytes[at]!;
  return firstOctet !== 0 && firstOctet < 224 && (bytes[at + 4] !== 0 || bytes[at + 5] !== 0);
}
