/**
 * Peers announced to this node, by infohash (BEP 5, "announce_peer").
 *
 * The store has a limit per infohash and a total limit. At a limit, a new peer evicts a peer of the host with
 * the most entries. If the new peer's host has about as many entries, it replaces one of its own, or is
 * rejected if it has none. A flooding host therefore cannot evict the peers of other hosts.
 *
 * A node may store thousands of peers, so they are kept in the compact 6-byte form that responses use.
 */
import { fromHex, toHex } from '../../bytes.ts';
import type { Address, Random } from '../../host/host.ts';
import { randomInt } from '../../host/random.ts';
import { ENDPOINT_LENGTH, ipAt, packEndpoint, unpackEndpoint } from './endpoint.ts';

export interface PeerStoreOptions {
  readonly maxPeersPerInfoHash?: number;
  readonly maxPeers?: number;
  /** Time until a peer expires. Peers announce about every 15 minutes. Default 45 minutes. */
  readonly lifetimeMs?: number;
}

/** A response with 50 peers and 8 nodes stays below 800 bytes, which avoids IP fragmentation. */
export const MAX_SAMPLED_PEERS = 50;

/** These take as many bytes as 50 peers, so a forged query gains no more from them than from get_peers. */
const MAX_SAMPLED_INFO_HASHES = 20;

const NONE: readonly Uint8Array[] = [];

/** All loopback addresses count as one host, because any local program can use any of them. */
function hostAt(endpoints: Uint8Array, at: number): number {
  return endpoints[at] === 127 ? 0x7f00_0001 : ipAt(endpoints, at);
}

class Swarm {
  endpoints = new Uint8Array(4 * ENDPOINT_LENGTH);
  announcedAtMs = new Float64Array(4);
  count = 0;

  find(endpoint: Uint8Array): number {
    const { endpoints } = this;
    for (let index = 0, at = 0; index < this.count; index++, at += ENDPOINT_LENGTH) {
      let same = 0;
      while (same < ENDPOINT_LENGTH && endpoints[at + same] === endpoint[same]) same++;
      if (same === ENDPOINT_LENGTH) return index;
    }
    return -1;
  }

  put(index: number, endpoint: Uint8Array, nowMs: number): void {
    if (index === this.announcedAtMs.length) {
      const endpoints = new Uint8Array(index * 2 * ENDPOINT_LENGTH);
      endpoints.set(this.endpoints);
      this.endpoints = endpoints;
      const times = new Float64Array(index * 2);
      times.set(this.announcedAtMs);
      this.announcedAtMs = times;
    }
    this.endpoints.set(endpoint, index * ENDPOINT_LENGTH);
    this.announcedAtMs[index] = nowMs;
  }

  /** Removes a peer and moves the last peer into the gap. */
  remove(index: number): void {
    const last = --this.count;
    this.announcedAtMs[index] = this.announcedAtMs[last]!;
    this.endpoints.copyWithin(index * ENDPOINT_LENGTH, last * ENDPOINT_LENGTH, (last + 1) * ENDPOINT_LENGTH);
  }

  ipOf(index: number): number {
    return hostAt(this.endpoints, index * ENDPOINT_LENGTH);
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
  readonly #packed = new Uint8Array(ENDPOINT_LENGTH);
  #peerCount = 0;

  constructor({ random }: { random: Random }, options: PeerStoreOptions = {}) {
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

  /** Renews a peer, or adds it if there is room. Ignores peers without a valid IPv4 address and port. */
  announce(infoHash: Uint8Array, peer: Address, nowMs: number): void {
    if (!packEndpoint(peer, this.#packed, 0)) return;
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key) ?? new Swarm();
    const known = swarm.find(this.#packed);
    if (known >= 0) {
      swarm.announcedAtMs[known] = nowMs;
      return;
    }
    const ip = hostAt(this.#packed, 0);
    if (swarm.count >= this.#maxPeersPerInfoHash && !this.#makeRoomIn(key, swarm, ip)) return;
    if (this.#peerCount >= this.#maxPeers && !this.#makeRoom(ip)) return;
    this.#swarms.set(key, swarm);
    swarm.put(swarm.count++, this.#packed, nowMs);
    this.#peerCount++;
    this.#hosts.change(ip, 1);
  }

  /**
   * Returns a random sample of up to `limit` unexpired peers, 6 bytes each. It repeats an IP address only if
   * there is room, so an address with many ports cannot hide the others.
   */
  sample(infoHash: Uint8Array, nowMs: number, limit: number = MAX_SAMPLED_PEERS): readonly Uint8Array[] {
    if (this.#peerCount === 0) return NONE;
    const key = toHex(infoHash);
    const swarm = this.#swarms.get(key);
    if (swarm === undefined) return NONE;
    this.#expireSwarm(key, swarm, nowMs);
    const order = Uint16Array.from({ length: swarm.count }, (_, index) => index);
    const firstByIp = new Map<number, number>();
    const repeats: number[] = [];
    for (let index = 0; index < swarm.count && firstByIp.size < limit; index++) {
      const pick = index + randomInt(this.#random, swarm.count - index);
      const at = order[pick]! * ENDPOINT_LENGTH;
      order[pick] = order[index]!;
      const ip = ipAt(swarm.endpoints, at);
      if (firstByIp.has(ip)) repeats.push(at);
      else firstByIp.set(ip, at);
    }
    const chosen = [...firstByIp.values(), ...repeats].slice(0, limit);
    return chosen.map((at) => swarm.endpoints.slice(at, at + ENDPOINT_LENGTH));
  }

  /** Like `sample`, but returns decoded addresses. */
  sampleAddresses(infoHash: Uint8Array, nowMs: number): Address[] {
    return this.sample(infoHash, nowMs).map((endpoint) => unpackEndpoint(endpoint, 0));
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
