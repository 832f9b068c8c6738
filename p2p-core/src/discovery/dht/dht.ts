/**
 * Public interface of the mainline DHT (BEP 5). `createDht` binds a UDP socket, joins the network and keeps
 * the routing table up to date. The other files in this folder implement the protocol.
 */
import { type Address, type Host, HostError, type Timer, type UdpSocket } from '../../host/host.ts';
import { DhtNode, type DhtNodeOptions, type DhtTraffic } from './dht-node.ts';
import { Joining } from './joining.ts';
import { NODE_INFO_LENGTH } from './krpc.ts';
import { ID_LENGTH, randomIdSharingPrefix, randomNodeId } from './node-id.ts';
import { Announcement, PeerSearch, type RepeatOptions, type SearchComponents } from './peer-search.ts';
import type { PeerStoreOptions } from './peer-store.ts';
import type { RateLimits } from './rate-limiter.ts';
import { type DhtContact, readContacts, type SurveyAnswer, type SurveyQuery } from './survey.ts';

export interface DhtOptions {
  /** IPv4 address to bind. Port 0 selects a free port. */
  readonly local: Address;
  /** 20 bytes. Defaults to the id in `snapshot`, or to a random id. */
  readonly nodeId?: Uint8Array;
  /** IP addresses of the nodes to join through. May be empty, and may include our own address. */
  readonly bootstrap: readonly Address[];
  /** Send queries but do not answer any (BEP 43). Use it for unreachable or short-lived nodes. */
  readonly readOnly?: boolean;
  /** The result of `snapshot()` before a restart. An invalid snapshot is ignored. */
  readonly snapshot?: Uint8Array;
  /**
   * Limits on incoming queries. The defaults are 50 per second per address and port, and 1,000 per second per
   * IP address. A burst may use 4 seconds of that allowance.
   */
  readonly rateLimits?: Partial<RateLimits>;
  readonly peerStore?: PeerStoreOptions;
}

export interface DhtStats extends DhtTraffic {
  /** Number of nodes in the routing table, excluding unresponsive ("bad") nodes. */
  readonly nodes: number;
  readonly buckets: number;
  /** Number of queries that are waiting for a response. */
  readonly outstanding: number;
  /** Number of peers announced to this node. */
  readonly peersStored: number;
  readonly infoHashesStored: number;
}

/** A DHT node. An operation calls no callbacks after it is cancelled or after `close`. */
export interface Dht {
  readonly local: Address;
  /** 20 bytes. */
  readonly nodeId: Uint8Array;
  /**
   * Adds nodes from a torrent's `nodes` or a PORT message. They enter the routing table once they respond.
   */
  addNodes(addresses: readonly Address[]): void;
  /** Pings a node, with a timeout of 4 seconds. Returns a function that cancels the ping. */
  ping(address: Address, onDone: (answered: boolean) => void): () => void;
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
   * 15 minutes. After each round, `onAnnounced` receives the number of nodes that accepted (at most 8).
   * Returns a function that stops announcing.
   */
  announce(infoHash: Uint8Array, port: number, onAnnounced?: (accepted: number) => void): () => void;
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
  /** Up to 16 addresses from `bootstrap`, the snapshot and `addNodes`, whether or not they have responded. */
  startAddresses(): Address[];
  stats(): DhtStats;
  /** Serializes the node id (20 bytes) and the known nodes (26 bytes each) for `DhtOptions.snapshot`. */
  snapshot(): Uint8Array;
  close(): void;
}

const MAINTENANCE_INTERVAL_MS = 60_000;
const DEFAULT_RATE_LIMITS: RateLimits = {
  queriesPerSecond: 50,
  hostFactor: 20,
  burstSeconds: 4,
  answerBytesPerSecond: 32 * 1024,
};

/** Binds the socket and starts joining in the background. Rejects with HostError if it cannot bind. */
export async function createDht({ host }: { host: Host }, options: DhtOptions): Promise<Dht> {
  const restored = readSnapshot(options.snapshot);
  const nodeOptions: DhtNodeOptions = {
    nodeId: options.nodeId?.slice() ?? restored?.nodeId ?? randomNodeId(host.random),
    readOnly: options.readOnly ?? false,
    rateLimits:
      options.rateLimits === undefined
        ? DEFAULT_RATE_LIMITS
        : { ...DEFAULT_RATE_LIMITS, ...options.rateLimits },
    peerStore: options.peerStore,
  };
  if (nodeOptions.nodeId.length !== ID_LENGTH)
    throw new RangeError(`A DHT node id must have ${ID_LENGTH} bytes, not ${nodeOptions.nodeId.length}.`);
  let node: DhtNode | undefined;
  const socket = await host.net.bindUdp(options.local, (datagram, from) => node?.receive(datagram, from));
  const dht = new SocketDht({ host, socket }, nodeOptions, options.bootstrap, restored?.addresses ?? []);
  node = dht.node;
  return dht;
}

class SocketDht implements Dht {
  readonly local: Address;
  readonly nodeId: Uint8Array;
  readonly #host: Host;
  readonly #socket: UdpSocket;
  readonly node: DhtNode;
  readonly #joining: Joining;
  readonly #search: SearchComponents;
  /** Operations that `close` must cancel. */
  readonly #running: { cancel(): void }[] = [];
  #maintenance: Timer;
  #isClosed = false;

  constructor(
    { host, socket }: { host: Host; socket: UdpSocket },
    options: DhtNodeOptions,
    bootstrap: readonly Address[],
    hints: readonly Address[],
  ) {
    this.#host = host;
    this.#socket = socket;
    this.local = socket.local;
    this.nodeId = options.nodeId;
    const { clock, random } = host;
    const node = new DhtNode({ host, socket }, options);
    this.node = node;
    const others = bootstrap.filter(({ host, port }) => port !== this.local.port || host !== this.local.host);
    this.#joining = new Joining({ clock, random, node }, others, hints);
    this.#search = {
      clock,
      node,
      whenJoined: (callback) => this.#joining.whenJoined(callback),
      seeds: () => this.#joining.seeds(),
    };
    // The random delay keeps nodes that start together from running maintenance at the same time.
    this.#maintenance = clock.setTimer(random.float() * MAINTENANCE_INTERVAL_MS, () => this.#maintain());
    this.#joining.start();
  }

  addNodes(addresses: readonly Address[]): void {
    if (!this.#isClosed && addresses.length > 0) this.#joining.addHints(addresses);
  }

  ping(address: Address, onDone: (answered: boolean) => void): () => void {
    if (this.#isClosed) throw closedError();
    return this.#runQuery((done) => this.node.pingWithResult(address, done), onDone);
  }

  survey(
    address: Address,
    query: SurveyQuery,
    onDone: (answer: SurveyAnswer | undefined) => void,
  ): () => void {
    this.#assertUsable(query.target);
    const copy = { method: query.method, target: query.target.slice() };
    return this.#runQuery((done) => this.node.survey(address, copy, done), onDone);
  }

  contacts(): DhtContact[] {
    return readContacts(this.node.table.export());
  }

  startAddresses(): Address[] {
    return this.#joining.drawSeeds();
  }

  #runQuery<T>(start: (done: (result: T) => void) => void, onDone: (result: T) => void): () => void {
    let isCancelled = false;
    const call = {
      cancel: () => {
        isCancelled = true;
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
      infoHash: infoHash.slice(),
      onPeers,
      repeat,
      onDone: (found) => {
        if (repeat === undefined) this.#forget(search);
        onDone?.(found);
      },
    });
    return this.#run(search);
  }

  announce(infoHash: Uint8Array, port: number, onAnnounced?: (accepted: number) => void): () => void {
    this.#assertUsable(infoHash);
    if (!Number.isInteger(port) || port < 1 || port > 65535)
      throw new RangeError(`The TCP port to announce must be 1 to 65535, not ${port}.`);
    const ownHost = this.local.host === '0.0.0.0' ? undefined : this.local.host;
    const infoHashCopy = infoHash.slice();
    return this.#run(new Announcement(this.#search, { infoHash: infoHashCopy, port, ownHost, onAnnounced }));
  }

  stats(): DhtStats {
    const { table, peers, traffic, outstanding } = this.node;
    return {
      ...traffic,
      nodes: table.size,
      buckets: table.bucketCount,
      outstanding,
      peersStored: peers.peerCount,
      infoHashesStored: peers.infoHashCount,
    };
  }

  snapshot(): Uint8Array {
    const nodes = this.node.table.export();
    const bytes = new Uint8Array(ID_LENGTH + nodes.length);
    bytes.set(this.nodeId);
    bytes.set(nodes, ID_LENGTH);
    return bytes;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const task of this.#running.splice(0)) task.cancel();
    this.#maintenance.cancel();
    this.#joining.close();
    this.node.close();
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
    const nowMs = this.#host.clock.now();
    const { table, peers } = this.node;
    peers.expire(nowMs);
    this.#joining.check();
    for (const depth of table.takeStaleBuckets(nowMs)) {
      const target = randomIdSharingPrefix(this.#host.random, this.nodeId, depth);
      this.node.lookup({ target, method: 'find_node', seeds: this.#joining.seeds(), onDone: () => {} });
    }
  }
}

function closedError(): HostError {
  return new HostError('closed', 'This DHT node is closed. Create a new one.');
}

function readSnapshot(
  bytes: Uint8Array | undefined,
): { nodeId: Uint8Array; addresses: Address[] } | undefined {
  if (bytes === undefined || bytes.length < ID_LENGTH || (bytes.length - ID_LENGTH) % NODE_INFO_LENGTH !== 0)
    return undefined;
  const addresses = readContacts(bytes.subarray(ID_LENGTH)).map(({ address }) => address);
  return { nodeId: bytes.slice(0, ID_LENGTH), addresses };
}
