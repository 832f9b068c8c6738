/**
 * Peers announced to this node, by infohash (BEP 5, "announce_peer").
 *
 * The store has a limit per infohash and a total limit. At a limit, a new peer evicts a peer of the host with
 * the most entries. If the new peer's host has about as many entries, it replaces one of its own, or is
 * rejected if it has none. A flooding host therefore cannot evict the peers of other hosts.
 */

import { type Address, type Compute, parseIp, type Random, randomInt } from '@skep/host';
import { fromHex, toHex } from '@skep/host/bytes';
import { type Family, familyOf, hostKeyOf, isSameAddress, isValidAddress, LOCALHOST } from '../endpoint.ts';
import type { KrpcResponse } from '../krpc.ts';
import { removeUnordered } from '../remove-unordered.ts';
import { filterBitsOf, PeerFilter } from './scrape.ts';

/** Limits on the peers that a DHT node stores for others. */
export interface PeerStoreOptions {
  readonly maxPeersPerInfoHash?: number;
  readonly maxPeers?: number;
  /** Time until a peer expires. Peers announce about every 15 minutes. Default 45 minutes. */
  readonly lifetimeMs?: number;
}

/** A response with 50 peers and 8 nodes stays below 800 bytes, which avoids IP fragmentation. */
const MAX_SAMPLED_PEERS = 50;
const MAX_SAMPLED_IPV6_PEERS = 20;

/** These take as many bytes as 50 peers, so a forged query gains no more from them than from get_peers. */
const MAX_SAMPLED_INFO_HASHES = 20;

interface StoredPeer {
  readonly address: Address;
  /** The host that the limits charge. All loopback addresses count as one, because any local program can use them. */
  readonly owner: number;
  announcedAtMs: number;
  isSeed: boolean;
  /** The result of `filterBitsOf`, from the first scrape. The cache keeps scrapes cheap. */
  filterBits?: number;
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
  readonly #swarms = new Map<string, StoredPeer[]>();
  readonly #hosts = new HostCounts();
  readonly #family: Family;
  #peerCount = 0;

  constructor({ random }: { random: Random }, options: PeerStoreOptions = {}, family: Family = 4) {
    this.#family = family;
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
  announce(infoHash: Uint8Array, address: Address, nowMs: number, isSeed = false): void {
    if (familyOf(address.host) !== this.#family || !isValidAddress(address)) return;
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key) ?? [];
    const known = swarm.find((peer) => isSameAddress(peer.address, address));
    if (known !== undefined) {
      known.announcedAtMs = nowMs;
      known.isSeed = isSeed;
      return;
    }
    const hostKey = hostKeyOf(address.host);
    const owner = hostKey >>> 24 === 127 ? LOCALHOST : hostKey;
    if (swarm.length >= this.#maxPeersPerInfoHash && !this.#evict([[key, swarm]], countHosts(swarm), owner))
      return;
    if (this.#peerCount >= this.#maxPeers && !this.#evict(this.#swarms, this.#hosts, owner)) return;
    swarm.push({ address, owner, announcedAtMs: nowMs, isSeed });
    this.#swarms.set(key, swarm);
    this.#peerCount++;
    this.#hosts.change(owner, 1);
  }

  /**
   * Returns a random sample of up to `limit` unexpired peers. It repeats an IP address only if
   * there is room, so an address with many ports cannot hide the others.
   */
  sample(
    infoHash: Uint8Array,
    nowMs: number,
    limit: number = this.#family === 4 ? MAX_SAMPLED_PEERS : MAX_SAMPLED_IPV6_PEERS,
    omitsSeeds = false,
  ): Address[] {
    const undrawn = [...this.#currentSwarm(infoHash, nowMs)];
    const firstByHost = new Map<number, Address>();
    const repeats: Address[] = [];
    for (let index = 0; index < undrawn.length && firstByHost.size < limit; index++) {
      const pick = index + randomInt(this.#random, undrawn.length - index);
      const { address, isSeed } = undrawn[pick]!;
      undrawn[pick] = undrawn[index]!;
      if (omitsSeeds && isSeed) continue;
      const hostKey = hostKeyOf(address.host);
      if (firstByHost.has(hostKey)) repeats.push(address);
      else firstByHost.set(hostKey, address);
    }
    return [...firstByHost.values(), ...repeats].slice(0, limit);
  }

  /** Returns Bloom filters of a torrent's seeds and leeches (BEP 33), or undefined if it has no peers. */
  scrape(infoHash: Uint8Array, nowMs: number, compute: Compute): KrpcResponse['filters'] {
    const swarm = this.#currentSwarm(infoHash, nowMs);
    if (swarm.length === 0) return undefined;
    const seeds = new PeerFilter();
    const leeches = new PeerFilter();
    for (const peer of swarm) {
      peer.filterBits ??= filterBitsOf(compute, parseIp(peer.address.host)!);
      (peer.isSeed ? seeds : leeches).add(peer.filterBits);
    }
    return { seeds: seeds.bytes, leeches: leeches.bytes };
  }

  #currentSwarm(infoHash: Uint8Array, nowMs: number): StoredPeer[] {
    if (this.#peerCount === 0) return [];
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key) ?? [];
    this.#expireSwarm(key, swarm, nowMs);
    return swarm;
  }

  /**
   * Returns up to 20 infohashes, 20 bytes each (BEP 51). They move to the end of the order, so that repeated
   * calls list the whole store.
   */
  nextInfoHashes(): Uint8Array {
    const next: [string, StoredPeer[]][] = [];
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

  #expireSwarm(key: string, swarm: StoredPeer[], nowMs: number): void {
    const expired = swarm.filter(({ announcedAtMs }) => announcedAtMs <= nowMs - this.#lifetimeMs);
    for (const peer of expired.reverse()) this.#remove(key, swarm, peer);
  }

  #remove(key: string, swarm: StoredPeer[], peer: StoredPeer): void {
    removeUnordered(swarm, peer);
    this.#hosts.change(peer.owner, -1);
    this.#peerCount--;
    if (swarm.length === 0) this.#swarms.delete(key);
  }

  /** Tries to make room in `swarms` for a peer of `newOwner`. `hosts` counts their peers. Returns true on success. */
  #evict(swarms: Iterable<[string, StoredPeer[]]>, hosts: HostCounts, newOwner: number): boolean {
    const loser = hosts.evictionHostFor(newOwner);
    if (loser === undefined) return false;
    for (const [key, swarm] of swarms) {
      const peers = swarm.filter(({ owner }) => owner === loser);
      if (peers.length === 0) continue;
      this.#remove(
        key,
        swarm,
        peers.reduce((a, b) => (b.announcedAtMs < a.announcedAtMs ? b : a)),
      );
      return true;
    }
    return false;
  }
}

function countHosts(swarm: readonly StoredPeer[]): HostCounts {
  const hosts = new HostCounts();
  for (const { owner } of swarm) hosts.change(owner, 1);
  return hosts;
}
