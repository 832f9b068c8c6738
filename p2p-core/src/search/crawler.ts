/**
 * Fills an index from the DHT. The crawler visits each node once and asks for samples of its infohashes
 * (BEP 51). For each new infohash, it looks up peers and fetches the info dictionary from one of them (BEP 9).
 *
 * A visit finishes its own infohashes before it asks for more. A node that invents infohashes therefore delays
 * only its own visit. It cannot forge a row, because the infohash proves the dictionary.
 */

import { type Address, formatAddress, HeldMemory, type Host, shuffle } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { memoryBudget } from '@skep/host/memory-budget';
import { sleep } from '@skep/host/timing';
import { hostKeyOf } from '../discovery/dht/endpoint.ts';
import { isHostFull } from '../discovery/dht/host-limit.ts';
import type { Dht, DhtContact, SurveyAnswer, SurveyQuery } from '../discovery/dht/index.ts';
import { MetainfoError, parseInfo, type TorrentInfo } from '../metainfo/index.ts';
import { fetchInfo } from './fetch-info.ts';

export interface CrawlComponents {
  readonly host: Host;
  /** Keep it open until the crawl ends. It may be read-only. */
  readonly dht: Dht;
}

export interface CrawlOptions {
  /** The crawl ends after this time, or earlier if no node is left to visit. */
  readonly limitMs: number;
  /** Receives each torrent once, with the peer that described it. Private torrents are skipped. */
  readonly onTorrent: (info: TorrentInfo, peer: Address) => void | Promise<void>;
  /** Ends the crawl early. */
  readonly signal?: AbortSignal;
}

export interface CrawlResult {
  /** Number of nodes that answered. At most two count per IP address. */
  readonly nodes: number;
  /** Number of distinct infohashes that the crawler tried to fetch. */
  readonly infoHashes: number;
  /** Number of torrents that `onTorrent` accepted. */
  readonly torrents: number;
  /** False if the time limit or the signal ended the crawl. Even a finished crawl can miss torrents. */
  readonly isFinished: boolean;
}

const PARALLEL_VISITS = 16;
const FETCHES_PER_VISIT = 4;
const MAX_NODES = 100_000;
const MAX_SAMPLES_PER_NODE = 50;
const MAX_PEERS_PER_TORRENT = 8;
/** Max lookups or samples that bring nothing new. Datagrams can get lost, and a sample can repeat. */
const TRIES = 3;
const RETRY_DELAY_MS = 500;
/** In a small DHT, every lookup reaches every node. This pace uses half of a Skep node's rate limit. */
const LOOKUP_INTERVAL_MS = 40;

/** Crawls the DHT. Rejects if `onTorrent` fails. No call of `onTorrent` is still running when it settles. */
export function crawlDht(components: CrawlComponents, options: CrawlOptions): Promise<CrawlResult> {
  return new Crawl(components, options).run();
}

class Crawl {
  readonly #memory = new HeldMemory(memoryBudget().metadataBytes);
  readonly #host: Host;
  readonly #dht: Dht;
  readonly #options: CrawlOptions;
  readonly #end = new AbortController();
  readonly #signal: AbortSignal;
  readonly #seenNodes = new Set<string>();
  readonly #seenInfoHashes = new Set<string>();
  readonly #visitsByHost = new Map<string, number>();
  readonly #waiting: DhtContact[] = [];
  readonly #visits = new Set<Promise<void>>();
  readonly #errors: unknown[] = [];
  #nextLookupMs = 0;
  #nodes = 0;
  #torrents = 0;

  constructor({ host, dht }: CrawlComponents, options: CrawlOptions) {
    this.#host = host;
    this.#dht = dht;
    this.#options = options;
    this.#signal = AbortSignal.any([this.#end.signal, ...(options.signal ? [options.signal] : [])]);
  }

  async run(): Promise<CrawlResult> {
    const timer = this.#host.clock.setTimer(this.#options.limitMs, () => this.#end.abort());
    // A lookup waits until the node has joined, and it fills the routing table.
    await this.#guard(this.#findPeers(this.#dht.nodeId));
    this.#addNodes(this.#dht.contacts());
    // A lookup that finds a peer skips slow nodes, so one fast bootstrap node could hide the others.
    this.#addNodes(this.#dht.startAddresses().map((address) => ({ id: this.#dht.nodeId, address })));
    // This loop also reaches the visits that start while it waits.
    for (const visit of this.#visits) await visit;
    timer.cancel();
    if (this.#errors.length > 0) throw this.#errors[0];
    return {
      nodes: this.#nodes,
      infoHashes: this.#seenInfoHashes.size,
      torrents: this.#torrents,
      isFinished: !this.#signal.aborted,
    };
  }

  #addNodes(contacts: readonly DhtContact[]): void {
    for (const contact of contacts)
      if (this.#seenNodes.size < MAX_NODES && addNew(this.#seenNodes, formatAddress(contact.address)))
        this.#waiting.push(contact);
    this.#startVisits();
  }

  #startVisits(): void {
    while (this.#visits.size < PARALLEL_VISITS && this.#waiting.length > 0 && !this.#signal.aborted) {
      const visit = this.#guard(this.#visit(this.#waiting.shift()!)).then(() => {
        this.#visits.delete(visit);
        this.#startVisits();
      });
      this.#visits.add(visit);
    }
  }

  async #visit({ id, address }: DhtContact): Promise<void> {
    // Only its neighbours know a new node, so ask for those. Nodes without BEP 51 answer this query too.
    const neighbours = await this.#ask(address, { method: 'find_node', target: id });
    const earlierVisits = this.#visitsByHost.get(address.host) ?? 0;
    if (neighbours === undefined || isHostFull(hostKeyOf(address.host), earlierVisits)) return;
    this.#visitsByHost.set(address.host, earlierVisits + 1);
    this.#addNodes(neighbours.nodes);
    this.#nodes++;
    const sampled = new Set<string>();
    let repeats = 0;
    for (let count = 0; count < MAX_SAMPLES_PER_NODE && repeats < TRIES; count++) {
      // The random target leads to other parts of the DHT.
      const target = this.#host.random.bytes(id.length);
      const answer = await this.#ask(address, { method: 'sample_infohashes', target });
      if (answer === undefined) {
        // A node that has sent a sample supports them, so a datagram was probably lost.
        if (sampled.size === 0) return;
        repeats++;
        continue;
      }
      this.#addNodes(answer.nodes);
      const fresh = answer.infoHashes.filter((infoHash) => addNew(sampled, toHex(infoHash)));
      const queue = fresh.values();
      await Promise.all(Array.from({ length: FETCHES_PER_VISIT }, () => this.#guard(this.#fetchAll(queue))));
      // A lost response skips a part of the node's list. That part returns only after all the others.
      if (fresh.length === 0) repeats += answer.infoHashes.length / sampled.size || 1;
      if (answer.intervalMs > 0 || sampled.size >= answer.stored) return;
    }
  }

  #ask(address: Address, query: SurveyQuery): Promise<SurveyAnswer | undefined> {
    return this.#wait((done) => this.#dht.survey(address, query, done));
  }

  async #fetchAll(queue: Iterable<Uint8Array>): Promise<void> {
    for (const infoHash of queue)
      if (addNew(this.#seenInfoHashes, toHex(infoHash))) await this.#fetch(infoHash);
  }

  async #fetch(infoHash: Uint8Array): Promise<void> {
    const host = this.#host;
    let peers = await this.#findPeers(infoHash);
    for (let tries = 1; peers.length === 0 && tries < TRIES; tries++) {
      await sleep(host.clock, RETRY_DELAY_MS, this.#signal);
      peers = await this.#findPeers(infoHash);
    }
    for (const peer of peers.slice(0, MAX_PEERS_PER_TORRENT)) {
      const bytes = await this.#wait<Uint8Array | undefined>((done) =>
        fetchInfo({ host, memory: this.#memory }, peer, infoHash, done),
      );
      if (bytes === undefined) continue;
      const info = parseValidInfo(host, bytes);
      if (info === undefined || info.private) return;
      await this.#options.onTorrent(info, peer);
      this.#torrents++;
      return;
    }
  }

  /** Answers and IP addresses take turns in the result, so that one of them cannot use up all attempts. */
  async #findPeers(infoHash: Uint8Array): Promise<Address[]> {
    const { clock, random } = this.#host;
    const nowMs = clock.now();
    const startMs = Math.max(this.#nextLookupMs, nowMs);
    this.#nextLookupMs = startMs + LOOKUP_INTERVAL_MS;
    await sleep(clock, startMs - nowMs, this.#signal);
    const answers: Address[][] = [];
    await this.#wait((done) => this.#dht.findPeers(infoHash, (found) => answers.push(found), done));
    const peers = alternate(answers.map((found) => shuffle(random, [...found])));
    return alternate(Map.groupBy(peers, ({ host }) => host).values());
  }

  /** Waits for an operation. If the crawl ends first, cancels the operation and rejects. */
  #wait<T>(start: (done: (result: T) => void) => () => void): Promise<T> {
    const signal = this.#signal;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const onAbort = () => {
        cancel();
        reject(signal.reason);
      };
      const cancel = start((result) => {
        signal.removeEventListener('abort', onAbort);
        resolve(result);
      });
      signal.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** Ends the crawl if `work` fails. Never rejects. */
  async #guard(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (error !== this.#signal.reason) this.#errors.push(error);
      this.#end.abort();
    }
  }
}

/** Returns the first item of each list, then the second of each, and so on. */
function alternate<T>(lists: Iterable<readonly T[]>): T[] {
  const entries = [...lists].flatMap((list) => [...list.entries()]);
  return entries.sort(([left], [right]) => left - right).map(([, item]) => item);
}

/** Adds `key` and returns true if the set did not have it. */
function addNew(set: Set<string>, key: string): boolean {
  if (set.has(key)) return false;
  set.add(key);
  return true;
}

/** Anyone can announce the hash of arbitrary bytes, so a matching dictionary may still be invalid. */
function parseValidInfo({ compute }: Host, bytes: Uint8Array): TorrentInfo | undefined {
  try {
    const info = parseInfo(compute, bytes);
    // A row has no room for a v2 infohash.
    return info.format === 'v2' ? undefined : info;
  } catch (error) {
    if (error instanceof MetainfoError) return undefined;
    throw error;
  }
}
