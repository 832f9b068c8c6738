/** Canonical peer priority (BEP 40): a random rank for each pair of addresses, on which both ends agree. */

import { type Address, parseIp, reachOf } from '@skep/host';
import { compareBytes, concatBytes } from '@skep/host/bytes';
import { crc32c } from '../../crc32c.ts';

/**
 * Returns an unsigned 32-bit number; higher is better. The addresses are masked, so that owning a subnet gives few
 * ranks to choose from. Returns undefined unless both are IP literals of one family.
 */
export function canonicalPriority(a: Address, b: Address): number | undefined {
  const [left, right] = [parseIp(a.host), parseIp(b.host)];
  if (left === undefined || left.length !== right?.length) return undefined;
  const shared = left.findIndex((byte, at) => byte !== right[at]);
  const unmasked = Math.max(left.length === 4 ? 2 : 6, shared + 1);
  const parts =
    shared < 0
      ? [a, b].map(({ port }) => Uint8Array.of(port >> 8, port))
      : [left, right].map((ip) => ip.map((byte, at) => (at < unmasked ? byte : byte & 0x55)));
  return crc32c(concatBytes(parts.sort(compareBytes)));
}

/**
 * Ranks `peer` by the first of our addresses that it can see. Behind a NAT, a peer on the internet has no rank
 * until we know our public address. Otherwise all nodes at 192.168.0.2 would prefer the same peers.
 */
export function priorityAmong(own: readonly Address[], peer: Address): number | undefined {
  const visible = own.filter(({ host }) => reachOf(host) >= reachOf(peer.host));
  return visible.map((address) => canonicalPriority(address, peer)).find((rank) => rank !== undefined);
}
