/**
 * Counts the peers of a torrent (BEP 33). Each node returns Bloom filters of the IP addresses that it stores. Their
 * union counts a peer once, even if several nodes store it.
 */
import { type Compute, log } from '@skep/host';
import { FILTER_LENGTH, type KrpcResponse } from '../krpc.ts';

/** Estimated numbers of IP addresses. Nothing in them is verified. */
export interface SwarmSize {
  readonly seeds: number;
  readonly leeches: number;
}

const BITS = FILTER_LENGTH * 8;
/** BEP 33 allows 6,000 peers in a filter. A fuller one is forged, and would saturate the union. */
const MAX_PEERS = 6_000;

/** The two bit positions of an IP address (4 or 16 bytes), packed into one number. */
export function filterBitsOf(compute: Compute, ip: Uint8Array): number {
  const hash = compute.hash('sha1', ip);
  return ((hash[0]! | (hash[1]! << 8)) % BITS) * BITS + ((hash[2]! | (hash[3]! << 8)) % BITS);
}

export class PeerFilter {
  readonly bytes = new Uint8Array(FILTER_LENGTH);

  /** Adds a result of `filterBitsOf`. */
  add(bits: number): void {
    for (const bit of [Math.floor(bits / BITS), bits % BITS]) this.bytes[bit >> 3]! |= 1 << (bit & 7);
  }

  merge(other: Uint8Array): void {
    if (estimatePeers(other) <= MAX_PEERS) for (const [at, byte] of other.entries()) this.bytes[at]! |= byte;
  }
}

/** The number of addresses in a filter, by the formula of BEP 33. */
export function estimatePeers(filter: Uint8Array): number {
  let zeros = BITS;
  for (let byte of filter) for (; byte !== 0; byte &= byte - 1) zeros--;
  return zeros === BITS ? 0 : log(Math.max(zeros, 1) / BITS) / (2 * log(1 - 1 / BITS));
}

/** The union of the filters in all responses to a lookup. */
export class SwarmCount {
  readonly #seeds = new PeerFilter();
  readonly #leeches = new PeerFilter();

  add(filters: KrpcResponse['filters']): void {
    if (filters === undefined) return;
    this.#seeds.merge(filters.seeds);
    this.#leeches.merge(filters.leeches);
  }

  estimate(): SwarmSize {
    const count = ({ bytes }: PeerFilter) => Math.round(estimatePeers(bytes));
    return { seeds: count(this.#seeds), leeches: count(this.#leeches) };
  }
}
