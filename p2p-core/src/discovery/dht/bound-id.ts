/**
 * Node ids that are bound to IP addresses (BEP 42). The first 21 bits of an id are a checksum of the address and of
 * 3 bits from the id's last byte. One address can therefore choose among only 8 places in the id space.
 */

import { parseIp } from '@skep/host';
import { crc32c } from '../../crc32c.ts';
import { familyOf, hostKeyAt, hostKeyOf, isLocal, isSendable, unpackEndpoint } from './endpoint.ts';
import { subnetOf } from './host-limit.ts';
import { type NodeId, readId, readWord, writeWord } from './node-id.ts';

const masks = { 4: [0x03, 0x0f, 0x3f, 0xff], 6: [0x01, 0x03, 0x07, 0x0f, 0x1f, 0x3f, 0x7f, 0xff] };
const FREE_BITS = 0x7ff;

/** The checksum whose first 21 bits an id must have. Only 3 bits of `idEnd` count. */
function checksum(host: string, idEnd: number): number {
  const ip = parseIp(host)!;
  const masked = masks[familyOf(host)].map((mask, index) => ip[index]! & mask);
  masked[0]! |= (idEnd & 7) << 5;
  return crc32c(masked);
}

/** Returns a copy of a 20-byte id with the first 21 bits that BEP 42 demands of the IP address `host`. */
export function bindId(id: Uint8Array, host: string): Uint8Array {
  const bound = new Uint8Array(id);
  writeWord((checksum(host, id.at(-1)!) & ~FREE_BITS) | (readWord(id, 0) & FREE_BITS), bound, 0);
  return bound;
}

/** Whether a node at the IP address `host` may have this 20-byte id (BEP 42). A local address may have any id. */
export function isBoundTo(id: Uint8Array, host: string): boolean {
  return isBound(readId(id), host);
}

/** Like `isBoundTo`, for a NodeId. */
export function isBound(id: NodeId, host: string): boolean {
  return isLocal(hostKeyOf(host)) || ((checksum(host, id.w4) ^ id.w0) & ~FREE_BITS) === 0;
}

/** The first result needs few voters, so that a node has the right id before many others know it. */
const FIRST_VOTERS = 5;
const LATER_VOTERS = 32;
/** Limits how often liars can make us change our id. */
const PAUSE_MS = 5 * 60_000;

/** Finds our public address from the `ip` field of responses. Each subnet has one vote per round. */
export class AddressVote {
  /** The IP address that last had a majority. */
  winner: string | undefined;
  readonly #votes = new Map<number, string>();
  #opensAtMs = Number.NEGATIVE_INFINITY;

  /** Counts the compact address that the node at `voter` reports. Returns true if a round has ended with a majority. */
  count(reported: Uint8Array, voter: string, nowMs: number): boolean {
    if (nowMs < this.#opensAtMs) return false;
    const family = reported.length === 6 ? 4 : 6;
    if (family !== familyOf(voter) || !isSendable(reported, 0, family)) return false;
    if (isLocal(hostKeyAt(reported, 0, family))) return false;
    const votes = this.#votes.set(subnetOf(hostKeyOf(voter)), unpackEndpoint(reported, 0, family).host);
    if (votes.size < (this.winner === undefined ? FIRST_VOTERS : LATER_VOTERS)) return false;
    const tally = [...Map.groupBy(votes.values(), (host) => host)];
    const majority = tally.find(([, { length }]) => length > (2 * votes.size) / 3);
    votes.clear();
    if (majority === undefined) return false;
    // A larger round checks the first result at once.
    if (this.winner !== undefined) this.#opensAtMs = nowMs + PAUSE_MS;
    this.winner = majority[0];
    return true;
  }
}
