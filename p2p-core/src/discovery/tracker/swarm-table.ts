/** A tracker's peers by torrent. It does no I/O. */

import { encodeCompactAddress, formatAddress, isLoopback } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { memoryBudget } from '@skep/host/memory-budget';
import { machineOf } from '../../reputation/peer-name.ts';
import { type AnnounceRequest, type SwarmCounts, TrackerError } from './messages.ts';

/** 50 IPv6 peers fit into one packet. */
const MAX_RETURNED = 50;
/** Limits the search for peers that fit, such as those of one address family. */
const MAX_VISITED = 4 * MAX_RETURNED;

export interface SwarmTableOptions {
  /** Hex infohashes to accept. @default all */
  readonly allowed?: ReadonlySet<string> | undefined;
  /** A peer counts once for each of its torrents, and takes about 1 kB. @default 196,608, which fits into 512 MiB */
  readonly maxPeers?: number;
  /** @default 5,000 */
  readonly maxPeersPerMachine?: number;
}

interface Entry {
  readonly machine: string;
  /** 6 or 18 bytes. */
  readonly compact: Uint8Array;
  readonly isSeed: boolean;
  /** The address is loopback, so other computers cannot use it. */
  readonly isLocal: boolean;
  readonly atMs: number;
}

interface Swarm {
  /** By address. The peer that was returned longest ago comes first. */
  readonly peers: Map<string, Entry>;
  seeds: number;
  downloads: number;
}

export class SwarmTable {
  readonly #options: SwarmTableOptions;
  readonly #swarms = new Map<string, Swarm>();
  readonly #countByMachine = new Map<string, number>();
  #peerCount = 0;

  constructor(options: SwarmTableOptions = {}) {
    this.#options = options;
  }

  get totals(): { torrents: number; peers: number } {
    return { torrents: this.#swarms.size, peers: this.#peerCount };
  }

  /**
   * Records an announce from the address `ip`, and returns other peers in compact form. With `compactBytes`, they
   * all have that length. Throws TrackerError `refused`, whose message is meant for the peer.
   */
  announce(request: AnnounceRequest, ip: string, nowMs: number, compactBytes?: number): Uint8Array[] {
    const { port, event, leftBytes, peersWanted = MAX_RETURNED } = request;
    const infoHash = toHex(request.infoHash);
    if (this.#options.allowed?.has(infoHash) === false)
      throw refusal('This tracker does not list that torrent.');
    if (!(Number.isInteger(port) && port > 0 && port < 65_536)) throw refusal('The port is not valid.');
    const swarm = this.#swarms.get(infoHash) ?? { peers: new Map(), seeds: 0, downloads: 0 };
    const address = { host: ip, port };
    const [key, machine, isSeed] = [formatAddress(address), machineOf(ip), leftBytes === 0];
    const isLocal = isLoopback(ip);
    const old = swarm.peers.get(key);
    if (old === undefined && event !== 'stopped') this.#requireRoom(machine);
    if (event === 'completed' && old?.isSeed !== true) swarm.downloads++;
    if (old !== undefined) this.#remove(swarm, key, old);
    // Seeds get seeds too, because aria2 claims to be one while it fetches a magnet's metadata.
    const fits = (peer: Entry) =>
      (isLocal || !peer.isLocal) && peer.compact.length === (compactBytes ?? peer.compact.length);
    const peers = event === 'stopped' ? [] : takeTurns(swarm, Math.min(MAX_RETURNED, peersWanted), fits);
    if (event !== 'stopped') {
      const entry = { machine, compact: encodeCompactAddress(address), isSeed, isLocal, atMs: nowMs };
      swarm.peers.set(key, entry);
      this.#count(swarm, entry, 1);
    }
    if (swarm.peers.size > 0) this.#swarms.set(infoHash, swarm);
    else this.#swarms.delete(infoHash);
    return peers;
  }

  /** The count of downloads starts again when a torrent's last peer has left. */
  counts(infoHash: Uint8Array): Required<SwarmCounts> {
    const { peers, seeds = 0, downloads = 0 } = this.#swarms.get(toHex(infoHash)) ?? {};
    return { seeds, leeches: (peers?.size ?? 0) - seeds, downloads };
  }

  /** Removes the peers whose last announce came before this time. */
  expire(beforeMs: number): void {
    for (const [infoHash, swarm] of this.#swarms) {
      for (const [key, entry] of swarm.peers) if (entry.atMs < beforeMs) this.#remove(swarm, key, entry);
      if (swarm.peers.size === 0) this.#swarms.delete(infoHash);
    }
  }

  #requireRoom(machine: string): void {
    const { maxPeers = memoryBudget().trackerPeers, maxPeersPerMachine = 5_000 } = this.#options;
    if ((this.#countByMachine.get(machine) ?? 0) >= maxPeersPerMachine)
      throw refusal('Your address has too many peers on this tracker.');
    if (this.#peerCount >= maxPeers) throw refusal('The tracker is full. Try again later.');
  }

  #remove(swarm: Swarm, key: string, entry: Entry): void {
    swarm.peers.delete(key);
    this.#count(swarm, entry, -1);
  }

  #count(swarm: Swarm, { machine, isSeed }: Entry, change: 1 | -1): void {
    this.#peerCount += change;
    if (isSeed) swarm.seeds += change;
    const count = (this.#countByMachine.get(machine) ?? 0) + change;
    if (count === 0) this.#countByMachine.delete(machine);
    else this.#countByMachine.set(machine, count);
  }
}

/** Returns the first peers that fit, and moves all visited peers to the end. */
function takeTurns({ peers }: Swarm, count: number, fits: (peer: Entry) => boolean): Uint8Array[] {
  const found: Uint8Array[] = [];
  let visitsLeft = Math.min(MAX_VISITED, peers.size);
  for (const [key, peer] of peers) {
    if (visitsLeft-- === 0 || found.length >= count) break;
    if (fits(peer)) found.push(peer.compact);
    peers.delete(key);
    peers.set(key, peer);
  }
  return found;
}

const refusal = (message: string) => new TrackerError('refused', message);
