/**
 * Public interface of the mainline DHT (BEP 5). `createDht` binds a UDP socket, joins the network and keeps
 * the routing table up to date. The other files in this folder implement the protocol.
 */

import {
  type Address,
  formatIp,
  type Host,
  HostError,
  parseIp,
  type Timer,
  type UdpSocket,
} from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import type { DhtNode, DhtTraffic } from './dht-node.ts';
import { familyOf, unpackEndpoint } from './endpoint.ts';
import type { LookupTask } from './lookups/running-lookup.ts';
import {
  type DhtContact,
  readSurveyAnswer,
  type SurveyAnswer,
  type SurveyQuery,
  toDhtContact,
} from './lookups/survey.ts';
import { Networks, type StoreResult } from './networks.ts';
import { ID_LENGTH } from './node-id.ts';
import type { DhtOptions } from './options.ts';
import { Announcement, PeerSearch, type RepeatOptions, type SearchComponents } from './peer-search.ts';
import { checkItem, type DhtItem, type ItemKey, targetOf } from './storage/item.ts';
import { SwarmCount, type SwarmSize } from './storage/scrape.ts';

/** The current state of a DHT node, and the counts of its traffic. */
export interface DhtStats extends DhtTraffic {
  /** Number of nodes in the routing table, excluding unresponsive ("bad") nodes. */
  readonly nodes: number;
  readonly buckets: number;
  /** Number of queries that are waiting for a response. */
  readonly outstanding: number;
  /** Number of peers announced to this node. */
  readonly peersStored: number;
  readonly itemsStored: number;
}

/** A node's response to a ping. */
export interface Pong {
  /** 20 bytes. */
  readonly id: Uint8Array;
  /** Our address as that node sees it, if it says so (BEP 42). */
  readonly seenAs: Address | undefined;
}

/** A DHT node. An operation calls no callbacks after it is cancelled or after `close`. */
export interface Dht {
  readonly local: Address;
  /** 20 bytes. It may change (BEP 42). A node on `::` has a second id for IPv6. */
  readonly nodeId: Uint8Array;
  /** Our public IP addresses according to most other nodes, at most one per family (BEP 42). */
  externalHosts(): string[];
  /**
   * Adds nodes from a torrent's `nodes` or a PORT message. They enter the routing table once they respond.
   */
  addNodes(addresses: readonly Address[]): void;
  /**
   * Sets the public address of each member, by its private one. Guests get only those, and the node's id follows its own (BEP 42).
   * Throws RangeError without the option `guests`.
   */
  setPublicHosts(hosts: ReadonlyMap<string, string>): void;
  /** Pings a node, with a timeout of 4 seconds. Returns a function that cancels the ping. */
  ping(address: Address, onDone: (answered: boolean, pong?: Pong) => void): () => void;
  /**
   * Searches for peers and passes them to `onPeers` as they arrive. After each round, `onDone` receives the
   * number of distinct peers found. Runs one round unless `repeat` is set. Returns a function that cancels
   * the search.
   */
  findPeers(
    infoHash: Uint8Array,
    onPeers: (peers: Address[]) => void,
    onDone?: (found: number) => void,
    repeat?: RepeatOptions,
  ): () => void;
  /**
   * Announces that our peer has this torrent and listens on TCP `port`. Repeats at growing intervals of up to
   * 15 minutes. After each round, `onAnnounced` receives the number of nodes that accepted, usually 8
   * per family. `isSeed` is asked in each round (BEP 33). Returns a function that stops announcing.
   */
  announce(
    infoHash: Uint8Array,
    port: number,
    onAnnounced?: (accepted: number) => void,
    isSeed?: () => boolean,
  ): () => void;
  /** Estimates the numbers of a torrent's seeds and leeches (BEP 33). Returns a function that cancels the search. */
  scrape(infoHash: Uint8Array, onDone: (size: SwarmSize) => void): () => void;
  /**
   * Fetches a stored item (BEP 44). `onDone` receives the verified item with the highest sequence number, or
   * undefined if none was found. Returns a function that cancels the search.
   */
  getItem(key: ItemKey, onDone: (item: DhtItem | undefined) => void): () => void;
  /**
   * Stores an item at the nodes nearest to its target (BEP 44). Nodes keep it for about two hours, so put it again
   * every hour. With `cas`, they replace only the version with that sequence number. Throws RangeError for an
   * invalid item. Returns a function that cancels the operation.
   */
  putItem(item: DhtItem, onDone: (result: StoreResult) => void, cas?: number): () => void;
  /**
   * Asks one node for its contacts near a target and, with `sample_infohashes`, for infohashes that it stores
   * (BEP 51). `onDone` receives undefined after an error or a timeout. Returns a function that cancels the query.
   */
  survey(
    address: Address,
    query: SurveyQuery,
    onDone: (answer: SurveyAnswer | undefined) => void,
  ): () => void;
  /** The nodes in the routing table, excluding unresponsive ones. */
  contacts(): DhtContact[];
  /** Up to 16 addresses per family from `bootstrap`, the snapshot and `addNodes`, whether or not they have responded. */
  startAddresses(): Address[];
  stats(): DhtStats;
  /** Serializes the node ids and the known nodes for `DhtOptions.snapshot`. */
  snapshot(): Uint8Array;
  close(): void;
}

const MAINTENANCE_INTERVAL_MS = 60_000;

/** Binds the socket and starts joining in the background. Rejects with HostError if it cannot bind. */
export async function createDht({ host }: { host: Host }, options: DhtOptions): Promise<Dht> {
  if (options.nodeId !== undefined && options.nodeId.length !== ID_LENGTH)
    throw new RangeError(`A DHT node id must have ${ID_LENGTH} bytes, not ${options.nodeId.length}.`);
  let networks: Networks | undefined;
  const socket = await host.net.bindUdp(options.local, (datagram, from) =>
    networks?.nodeFor(from.host).receive(datagram, from),
  );
  networks = new Networks({ host, socket }, { ...options, bootstrap: options.bootstrap.map(canonical) });
  return new SocketDht({ host, socket, networks });
}

/** A response counts only if it comes from the queried address, so both need the same spelling. */
function canonical(address: Address): Address {
  const ip = familyOf(address.host) === 6 ? parseIp(address.host) : undefined;
  return ip === undefined ? address : { host: formatIp(ip), port: address.port };
}

/** Verifying a signature takes milliseconds, so one search verifies only this many items. */
const MAX_VERIFIED_ITEMS = 32;

class SocketDht implements Dht {
  readonly local: Address;
  readonly #host: Host;
  readonly #socket: UdpSocket;
  readonly #networks: Networks;
  readonly #search: SearchComponents;
  /** Operations that `close` must cancel. */
  readonly #running: { cancel(): void }[] = [];
  #maintenance: Timer;
  #isClosed = false;

  constructor({ host, socket, networks }: { host: Host; socket: UdpSocket; networks: Networks }) {
    this.#host = host;
    this.#socket = socket;
    this.#networks = networks;
    this.local = socket.local;
    const { clock, random } = host;
    this.#search = { clock, networks };
    // The random delay keeps nodes that start together from running maintenance at the same time.
    this.#maintenance = clock.setTimer(random.float() * MAINTENANCE_INTERVAL_MS, () => this.#maintain());
    networks.join();
  }

  get nodeId(): Uint8Array {
    return this.#networks.nodes[0]!.table.ownId;
  }

  externalHosts(): string[] {
    return this.#networks.nodes.flatMap(({ vote }) => vote.winner ?? []);
  }

  addNodes(addresses: readonly Address[]): void {
    if (!this.#isClosed) this.#networks.addHints(addresses.map(canonical));
  }

  setPublicHosts(hosts: ReadonlyMap<string, string>): void {
    const { guests } = this.#networks;
    if (guests === undefined)
      throw new RangeError('This DHT node has no guests. Create it with the option `guests`.');
    guests.publicHosts = hosts;
    // Other nodes normally report our public address in their answers. This node asks no guest, so it gets no such report.
    const own = hosts.get(this.local.host);
    if (own !== undefined && !this.#isClosed) this.#networks.nodeFor(own).bindId(own, this.#host.clock.now());
  }

  ping(address: Address, onDone: (answered: boolean, pong?: Pong) => void): () => void {
    if (this.#isClosed) throw closedError();
    const to = canonical(address);
    return this.#runQuery<Pong | undefined>(
      (done) =>
        this.#networks.nodeFor(to.host).pingWithResult(to, (response) => {
          if (response === undefined) return done(undefined);
          const { id, ip } = response;
          done({ id: id.slice(), seenAs: ip && unpackEndpoint(ip, 0, ip.length === 6 ? 4 : 6) });
        }),
      (pong) => onDone(pong !== undefined, pong),
    );
  }

  survey(
    address: Address,
    query: SurveyQuery,
    onDone: (answer: SurveyAnswer | undefined) => void,
  ): () => void {
    this.#assertUsable(query.target);
    const copy = { method: query.method, target: new Uint8Array(query.target) };
    const to = canonical(address);
    const node = this.#networks.nodeFor(to.host);
    return this.#runQuery(
      (done) => node.ask(to, copy, (response) => done(response && readSurveyAnswer(response, node.family))),
      onDone,
    );
  }

  scrape(infoHash: Uint8Array, onDone: (size: SwarmSize) => void): () => void {
    this.#assertUsable(infoHash);
    const count = new SwarmCount();
    const { clock, compute } = this.#host;
    for (const { peers } of this.#networks.nodes) count.add(peers.scrape(infoHash, clock.now(), compute));
    return this.#runLookup(onDone, (done) => ({
      target: new Uint8Array(infoHash),
      method: 'get_peers',
      scrape: true,
      onResponse: ({ filters }) => count.add(filters),
      onDone: () => done(count.estimate()),
    }));
  }

  getItem(key: ItemKey, onDone: (item: DhtItem | undefined) => void): () => void {
    const { clock, compute } = this.#host;
    const target = targetOf(compute, key);
    this.#assertUsable(target);
    const salt = 'publicKey' in key ? key.salt : undefined;
    let best = this.#networks.items.get(target, clock.now());
    let verified = 0;
    return this.#runLookup(onDone, (done) => ({
      target,
      method: 'get',
      onResponse: ({ item: fields }) => {
        if (fields === undefined || (best !== undefined && (fields.seq ?? 0) <= (best.seq ?? Infinity)))
          return;
        if ('publicKey' in key && fields.publicKey === undefined) return;
        const item = verified++ < MAX_VERIFIED_ITEMS ? checkItem({ ...fields, salt }) : undefined;
        if (item !== undefined && 'value' in item && equalBytes(targetOf(compute, item), target)) best = item;
      },
      onDone: () => done(best),
    }));
  }

  putItem(given: DhtItem, onDone: (result: StoreResult) => void, cas?: number): () => void {
    if (this.#isClosed) throw closedError();
    const item = checkItem(given);
    if ('reason' in item) throw new RangeError(`This DHT item is invalid: ${item.reason}.`);
    return this.#runLookup(onDone, (done) => ({
      target: targetOf(this.#host.compute, item),
      method: 'get',
      keepsTokens: true,
      onDone: (nearest) =>
        this.#networks.store(nearest, (token) => ({ method: 'put', token, item, cas }), done),
    }));
  }

  contacts(): DhtContact[] {
    return this.#networks.nodes.flatMap(({ table }) => table.contacts().map(toDhtContact));
  }

  startAddresses(): Address[] {
    return this.#networks.startAddresses();
  }

  /** Runs one lookup as soon as the node has joined. It is patient, because no later round corrects its result. */
  #runLookup<T>(onDone: (result: T) => void, taskOf: (done: (result: T) => void) => LookupTask): () => void {
    let cancelStep: () => void;
    return this.#runQuery(
      (done) => {
        const task = { ...taskOf(done), isPatient: () => true };
        cancelStep = this.#networks.whenJoined(() => {
          cancelStep = this.#networks.lookup(task);
        });
      },
      onDone,
      () => cancelStep(),
    );
  }

  #runQuery<T>(
    start: (done: (result: T) => void) => void,
    onDone: (result: T) => void,
    onCancel?: () => void,
  ): () => void {
    let isCancelled = false;
    const call = {
      cancel: () => {
        isCancelled = true;
        onCancel?.();
      },
    };
    start((result) => {
      if (isCancelled) return;
      this.#forget(call);
      onDone(result);
    });
    return this.#run(call);
  }

  findPeers(
    infoHash: Uint8Array,
    onPeers: (peers: Address[]) => void,
    onDone?: (found: number) => void,
    repeat?: RepeatOptions,
  ): () => void {
    this.#assertUsable(infoHash);
    const search = new PeerSearch(this.#search, {
      infoHash: new Uint8Array(infoHash),
      onPeers,
      repeat,
      onDone: (found) => {
        if (repeat === undefined) this.#forget(search);
        onDone?.(found);
      },
    });
    return this.#run(search);
  }

  announce(
    infoHash: Uint8Array,
    port: number,
    onAnnounced?: (accepted: number) => void,
    isSeed?: () => boolean,
  ): () => void {
    this.#assertUsable(infoHash);
    if (!Number.isInteger(port) || port < 1 || port > 65535)
      throw new RangeError(`The TCP port to announce must be 1 to 65535, not ${port}.`);
    const ownHost = this.local.host === '0.0.0.0' || this.local.host === '::' ? undefined : this.local.host;
    const infoHashCopy = new Uint8Array(infoHash);
    return this.#run(
      new Announcement(this.#search, { infoHash: infoHashCopy, port, ownHost, isSeed, onAnnounced }),
    );
  }

  stats(): DhtStats {
    const { nodes, items } = this.#networks;
    const sum = (count: (node: DhtNode) => number) => nodes.reduce((total, node) => total + count(node), 0);
    return {
      messagesIn: sum(({ traffic }) => traffic.messagesIn),
      messagesOut: sum(({ traffic }) => traffic.messagesOut),
      bytesIn: sum(({ traffic }) => traffic.bytesIn),
      bytesOut: sum(({ traffic }) => traffic.bytesOut),
      dropped: sum(({ traffic }) => traffic.dropped),
      nodes: sum(({ table }) => table.size),
      buckets: sum(({ table }) => table.bucketCount),
      outstanding: sum(({ outstanding }) => outstanding),
      peersStored: sum(({ peers }) => peers.peerCount),
      itemsStored: items.count,
    };
  }

  snapshot(): Uint8Array {
    return this.#networks.snapshot();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const task of this.#running.splice(0)) task.cancel();
    this.#maintenance.cancel();
    this.#networks.close();
    this.#socket.close();
  }

  #run(task: { cancel(): void }): () => void {
    this.#running.push(task);
    return () => {
      this.#forget(task);
      task.cancel();
    };
  }

  #assertUsable(infoHash: Uint8Array): void {
    if (this.#isClosed) throw closedError();
    if (infoHash.length !== ID_LENGTH)
      throw new RangeError(`A v1 infohash must have ${ID_LENGTH} bytes, not ${infoHash.length}.`);
  }

  #forget(task: { cancel(): void }): void {
    const index = this.#running.indexOf(task);
    if (index >= 0) this.#running.splice(index, 1);
  }

  #maintain(): void {
    this.#maintenance = this.#host.clock.setTimer(MAINTENANCE_INTERVAL_MS, () => this.#maintain());
    this.#networks.maintain();
  }
}

function closedError(): HostError {
  return new HostError('closed', 'This DHT node is closed. Create a new one.');
}
