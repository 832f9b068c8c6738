/**
 * Peers announced to this node, by infohash (BEP 5, "announce_peer").
 *
 * The store has a limit per infohash and a total limit. At a limit, a new peer evicts a peer of the host with
 * the most entries. If the new peer's host has about as many entries, it replaces one of its own, or is
 * rejected if it has none. A flooding host therefore cannot evict the peers of other hosts.
 *
 * A node may store thousands of peers, so they are kept in the compact form that responses use.
 */
import { fromHex, toHex } from '../../bytes.ts';
import type { Address, Compute, Random } from '../../host/host.ts';
import { randomInt } from '../../host/random.ts';
import {
  endpointLength,
  type Family,
  familyOf,
  hostKeyAt,
  LOCALHOST,
  packEndpoint,
  unpackEndpoint,
} from './endpoint.ts';
import type { KrpcResponse } from './krpc.ts';
import { filterBitsOf, PeerFilter } from './scrape.ts';

export interface PeerStoreOptions {
  readonly maxPeersPerInfoHash?: number;
  readonly maxPeers?: number;
  /** Time until a peer expires. Peers announce about every 15 minutes. Default 45 minutes. */
  readonly lifetimeMs?: number;
}

/** A response with 50 peers and 8 nodes stays below 800 bytes, which avoids IP fragmentation. */
export const MAX_SAMPLED_PEERS = 50;
const MAX_SAMPLED_IPV6_PEERS = 20;

/** These take as many bytes as 50 peers, so a forged query gains no more from them than from get_peers. */
const MAX_SAMPLED_INFO_HASHES = 20;

const NONE: readonly Uint8Array[] = [];

/** All loopback addresses count as one host, because any local program can use any of them. */
function hostAt(endpoints: Uint8Array, at: number, family: Family): number {
  const key = hostKeyAt(endpoints, at, family);
  return key >>> 24 === 127 ? LOCALHOST : key;
}

class Swarm {
  readonly #family: Family;
  readonly #step: number;
  endpoints: Uint8Array;
  readonly announcedAtMs: number[] = [];
  readonly isSeed: boolean[] = [];
  /** Each peer's result of `filterBitsOf`, or -1 until the first scrape. The cache keeps scrapes cheap. */
  readonly filterBits: number[] = [];
  count = 0;

  constructor(family: Family) {
    this.#family = family;
    this.#step = endpointLength(family);
    this.endpoints = new Uint8Array(4 * this.#step);
  }

  find(endpoint: Uint8Array): number {
    const { endpoints } = this;
    const step = this.#step;
    for (let index = 0, at = 0; index < this.count; index++, at += step) {
      let same = 0;
      while (same < step && endpoints[at + same] === endpoint[same]) same++;
      if (same === step) return index;
    }
    return -1;
  }

  /** Adds a peer and returns its index. */
  add(endpoint: Uint8Array): number {
    const at = this.count * this.#step;
    if (at === this.endpoints.length) {
      const endpoints = new Uint8Array(at * 2);
      endpoints.set(this.endpoints);
      this.endpoints = endpoints;
    }
    this.endpoints.set(endpoint, at);
    this.filterBits[this.count] = -1;
    return this.count++;
  }

  /** Removes a peer and moves the last peer into the gap. */
  remove(index: number): void {
    const last = --this.count;
    this.announcedAtMs[index] = this.announcedAtMs[last]!;
    this.isSeed[index] = this.isSeed[last]!;
    this.filterBits[index] = this.filterBits[last]!;
    this.endpoints.copyWithin(index * this.#step, last * this.#step, (last + 1) * this.#step);
  }

  endpointOf(index: number): Uint8Array {
    return this.endpoints.slice(index * this.#step, (index + 1) * this.#step);
  }

  ipOf(index: number): number {
    return hostAt(this.endpoints, index * this.#step, this.#family);
  }

  /** Returns the index of this host's least recently announced peer, or -1. */
  oldestOf(ip: number): number {
    let oldest = -1;
    for (let index = 0; index < this.count; index++) {
      if (this.ipOf(index) !== ip) continue;
      if (oldest < 0 || this.announcedAtMs[index]! < this.announcedAtMs[oldest]!) oldest = index;
    }
    return oldest;
  }
}

/** Counts the peers of each host and tracks the highest count. */
class HostCounts {
  readonly #counts = new Map<number, number>();
  /** Element n is the number of hosts that have n peers. */
  readonly #hostsWith: number[] = [];
  max = 0;

  of(ip: number): number {
    return this.#counts.get(ip) ?? 0;
  }

  change(ip: number, by: 1 | -1): void {
    const before = this.of(ip);
    const now = before + by;
    if (before > 0) this.#hostsWith[before]!--;
    if (now > 0) {
      this.#counts.set(ip, now);
      this.#hostsWith[now] = (this.#hostsWith[now] ?? 0) + 1;
    } else this.#counts.delete(ip);
    if (now > this.max) this.max = now;
    while (this.max > 0 && this.#hostsWith[this.max] === 0) this.max--;
  }

  /** Returns the host that loses a peer to make room for `ip`, or undefined to reject the new peer. */
  evictionHostFor(ip: number): number | undefined {
    // Do not evict from another host if that would leave it with fewer peers than `ip`.
    if (this.of(ip) + 1 >= this.max) return this.of(ip) > 0 ? ip : undefined;
    for (const [host, count] of this.#counts) if (count === this.max) return host;
    return undefined;
  }
}

export class PeerStore {
  readonly #random: Random;
  readonly #maxPeersPerInfoHash: number;
  readonly #maxPeers: number;
  readonly #lifetimeMs: number;
  readonly #swarms = new Map<string, Swarm>();
  readonly #hosts = new HostCounts();
  readonly #family: Family;
  readonly #packed: Uint8Array;
  #peerCount = 0;

  constructor({ random }: { random: Random }, options: PeerStoreOptions = {}, family: Family = 4) {
    this.#family = family;
    this.#packed = new Uint8Array(endpointLength(family));
    this.#random = random;
    this.#maxPeersPerInfoHash = options.maxPeersPerInfoHash ?? 500;
    this.#maxPeers = options.maxPeers ?? 20_000;
    this.#lifetimeMs = options.lifetimeMs ?? 45 * 60_000;
  }

  get peerCount(): number {
    return this.#peerCount;
  }

  get infoHashCount(): number {
    return this.#swarms.size;
  }

  /** Renews a peer, or adds it if there is room. Ignores invalid addresses and those of the other family. */
  announce(infoHash: Uint8Array, peer: Address, nowMs: number, isSeed = false): void {
    if (familyOf(peer.host) !== this.#family || !packEndpoint(peer, this.#packed, 0)) return;
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key) ?? new Swarm(this.#family);
    let index = swarm.find(this.#packed);
    if (index < 0) {
      const ip = hostAt(this.#packed, 0, this.#family);
      if (swarm.count >= this.#maxPeersPerInfoHash && !this.#makeRoomIn(key, swarm, ip)) return;
      if (this.#peerCount >= this.#maxPeers && !this.#makeRoom(ip)) return;
      this.#swarms.set(key, swarm);
      index = swarm.add(this.#packed);
      this.#peerCount++;
      this.#hosts.change(ip, 1);
    }
    swarm.announcedAtMs[index] = nowMs;
    swarm.isSeed[index] = isSeed;
  }

  /**
   * Returns a random sample of up to `limit` unexpired peers in compact form. It repeats an IP address only if
   * there is room, so an address with many ports cannot hide the others.
   */
  sample(
    infoHash: Uint8Array,
    nowMs: number,
    limit: number = this.#family === 4 ? MAX_SAMPLED_PEERS : MAX_SAMPLED_IPV6_PEERS,
    omitsSeeds = false,
  ): readonly Uint8Array[] {
    const swarm = this.#currentSwarm(infoHash, nowMs);
    if (swarm === undefined) return NONE;
    const order = Uint16Array.from({ length: swarm.count }, (_, index) => index);
    const firstByIp = new Map<number, number>();
    const repeats: number[] = [];
    for (let index = 0; index < swarm.count && firstByIp.size < limit; index++) {
      const pick = index + randomInt(this.#random, swarm.count - index);
      const peer = order[pick]!;
      order[pick] = order[index]!;
      if (omitsSeeds && swarm.isSeed[peer]) continue;
      const ip = hostKeyAt(swarm.endpoints, peer * this.#packed.length, this.#family);
      if (firstByIp.has(ip)) repeats.push(peer);
      else firstByIp.set(ip, peer);
    }
    return [...firstByIp.values(), ...repeats].slice(0, limit).map((peer) => swarm.endpointOf(peer));
  }

  /** Like `sample`, but returns decoded addresses. */
  sampleAddresses(infoHash: Uint8Array, nowMs: number): Address[] {
    return this.sample(infoHash, nowMs).map((endpoint) => unpackEndpoint(endpoint, 0, this.#family));
  }

  /** Returns Bloom filters of a torrent's seeds and leeches (BEP 33), or undefined if it has no peers. */
  scrape(infoHash: Uint8Array, nowMs: number, compute: Compute): KrpcResponse['filters'] {
    const swarm = this.#currentSwarm(infoHash, nowMs);
    if (swarm === undefined) return undefined;
    const seeds = new PeerFilter();
    const leeches = new PeerFilter();
    for (let index = 0; index < swarm.count; index++) {
      if (swarm.filterBits[index] === -1)
        swarm.filterBits[index] = filterBitsOf(compute, swarm.endpointOf(index).subarray(0, -2));
      (swarm.isSeed[index] ? seeds : leeches).add(swarm.filterBits[index]!);
    }
    return { seeds: seeds.bytes, leeches: leeches.bytes };
  }

  #currentSwarm(infoHash: Uint8Array, nowMs: number): Swarm | undefined {
    if (this.#peerCount === 0) return undefined;
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key);
    if (swarm !== undefined) this.#expireSwarm(key, swarm, nowMs);
    return swarm?.count ? swarm : undefined;
  }

  /**
   * Returns up to 20 infohashes, 20 bytes each (BEP 51). They move to the end of the order, so that repeated
   * calls list the whole store.
   */
  nextInfoHashes(): Uint8Array {
    const next: [string, Swarm][] = [];
    for (const entry of this.#swarms) if (next.push(entry) === MAX_SAMPLED_INFO_HASHES) break;
    for (const [key, swarm] of next) {
      this.#swarms.delete(key);
      this.#swarms.set(key, swarm);
    }
    return fromHex(next.map(([key]) => key).join(''))!;
  }

  /** Frees expired peers. `sample` checks expiry itself, so this only needs to run occasionally. */
  expire(nowMs: number): void {
    for (const [key, swarm] of this.#swarms) this.#expireSwarm(key, swarm, nowMs);
  }

  #expireSwarm(key: string, swarm: Swarm, nowMs: number): void {
    const deadlineMs = nowMs - this.#lifetimeMs;
    for (let index = swarm.count - 1; index >= 0; index--) {
      if (swarm.announcedAtMs[index]! > deadlineMs) continue;
      this.#remove(key, swarm, index);
    }
  }

  #remove(key: string, swarm: Swarm, index: number): void {
    this.#hosts.change(swarm.ipOf(index), -1);
    swarm.remove(index);
    this.#peerCount--;
    if (swarm.count === 0) this.#swarms.delete(key);
  }

  /** Tries to evict a peer from a full swarm for the host `ip`. Returns true on success. */
  #makeRoomIn(key: string, swarm: Swarm, ip: number): boolean {
    const hosts = new HostCounts();
    for (let index = 0; index < swarm.count; index++) hosts.change(swarm.ipOf(index), 1);
    const evictionHost = hosts.evictionHostFor(ip);
    if (evictionHost === undefined) return false;
    this.#remove(key, swarm, swarm.oldestOf(evictionHost));
    return true;
  }

  /** Tries to evict a peer from the full store for the host `ip`. Returns true on success. */
  #makeRoom(ip: number): boolean {
    const evictionHost = this.#hosts.evictionHostFor(ip);
    if (evictionHost === undefined) return false;
    for (const [key, swarm] of this.#swarms) {
      const oldest = swarm.oldestOf(evictionHost);
      if (oldest < 0) continue;
      this.#remove(key, swarm, oldest);
      return true;
    }
    return false;
  }
}
