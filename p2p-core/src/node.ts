/**
 * A BitTorrent node, the main entry point of the library.
 *
 *     const host = createNodeHost();
 *     const node = await createNode({ host }, { listen: { host: '0.0.0.0', port: 6881 } });
 *     const torrent = await node.add({ magnet: 'magnet:?xt=urn:btih:…', contentRoot: '/srv/files', mode: 'download' });
 *     await torrent.waitFor('seeding');
 *     await node.close();
 *
 * A node's torrents share its port (TCP, and UDP for the DHT and uTP), peer id, rate limits, reputation and DHT.
 */

import {
  type Address,
  addressFamily,
  type Host,
  reachOf,
  type TcpConnection,
  type TcpHandler,
  type Timer,
} from '@skep/host';
import { concatBytes, fromHex, toHex } from '@skep/host/bytes';
import { type MemoryBudget, memoryBudget } from '@skep/host/memory-budget';
import { TokenBucket } from '@skep/host/timing';
import { version } from '@skep/host/version';
import { createDht, type Dht, type DhtOptions } from './discovery/dht/index.ts';
import { dhtSource } from './discovery/dht-source.ts';
import { LocalDiscovery } from './discovery/local/index.ts';
import { resolvePeer } from './discovery/resolve-peer.ts';
import { SavedDht } from './discovery/saved-dht.ts';
import { AnnounceLimit } from './discovery/tracker/announce-limit.ts';
import { trackerSource, trackerTiers } from './discovery/tracker-source.ts';
import { Connector, type EncryptionPolicy } from './encryption/connector.ts';
import { type Metainfo, parseMagnet, type TorrentInfo } from './metainfo/index.ts';
import { wireHashOf } from './metainfo/info.ts';
import { PeerPort, type TransportPolicy } from './peer-port.ts';
import { PortMapping, type PortMappingStatus } from './port-mapping/index.ts';
import { type ReputationPolicyName, reputationPolicies } from './reputation/policies/index.ts';
import type { ReputationPolicy } from './reputation/policy.ts';
import { Reputation, type ReputationView } from './reputation/reputation.ts';
import type { Extension } from './torrent/extensions/extension.ts';
import { builtInExtensions } from './torrent/extensions/index.ts';
import { skCredit } from './torrent/extensions/sk-credit.ts';
import { utPex } from './torrent/extensions/ut-pex.ts';
import { priorityAmong } from './torrent/peers/canonical-priority.ts';
import { PeerConnection } from './torrent/peers/peer-connection.ts';
import { failedDials } from './torrent/peers/swarm.ts';
import { byteRate, metadataRate, type RateLimits } from './torrent/rate.ts';
import { createSharedLimits, type SharedLimits } from './torrent/shared-limits.ts';
import { TorrentError } from './torrent/status.ts';
import { type FileFilter, filterOf } from './torrent/storage/selection.ts';
import { Torrent } from './torrent/torrent.ts';
import type { Policies } from './torrent/torrent-options.ts';
import { webSeedSource } from './torrent/web-seeds/web-seed-source.ts';
import type { HandshakeFlags } from './wire/peer-messages.ts';

/** The settings of a node, for `createNode`. Only `listen` is required. */
export interface NodeOptions extends Policies {
  /** The address to listen on, for both TCP and UDP. `::` serves IPv4 and IPv6. Port 0 picks a free port. */
  readonly listen: Address;
  /** With `false`, the node closes incoming connections, and has only the peers that it calls. @default true */
  readonly acceptsConnections?: boolean;
  /** Directory for resume states, reputation and known DHT nodes. Without it, they are not saved. */
  readonly dataDirectory?: string;
  /** `false` disables the DHT. `bootstrap` may contain host names. @default a DHT without bootstrap nodes */
  readonly dht?: DhtChoice | false;
  /** Find peers in the local network by multicast (BEP 14). @default false */
  readonly localDiscovery?: boolean;
  /** Ask the router to forward the listen port, by PCP, NAT-PMP or UPnP. @default false */
  readonly portMapping?: boolean;
  /** Tell peers about each other (BEP 11). @default false */
  readonly peerExchange?: boolean;
  /** Download from the web servers that a torrent names (BEP 19). @default false */
  readonly webSeeds?: boolean;
  /** Whether peer connections use message stream encryption. @default 'off' */
  readonly encryption?: EncryptionPolicy;
  /** Whether peer connections use TCP, uTP (BEP 29) or both. @default 'tcp' */
  readonly transport?: TransportPolicy;
  /** Payload rate limits for all torrents together. @default unlimited */
  readonly uploadBytesPerSecond?: number;
  readonly downloadBytesPerSecond?: number;
  /** Max connected peers per torrent. `memoryBytes` limits their total, unless this is higher. @default 80 */
  readonly maxPeers?: number;
  /** The memory that the process may use, which sets all limits. Give it to the Host too. @default 512 MiB */
  readonly memoryBytes?: number | undefined;
  /** First bytes of the peer id, at most 20 ASCII characters; the rest is random (BEP 20). @default Skep's */
  readonly peerIdPrefix?: string;
  /** Wire extensions (BEP 10) in addition to the built-in ones. @default none */
  readonly extensions?: readonly Extension[];
  /** Gives each peer the priority that `chokePolicy` sees. Bans apply under every policy. @default 'shares' */
  readonly reputation?: ReputationPolicyName | ReputationPolicy;
  /** Names the group of an IP address. The peers of one group count as one party. @default the /24 or /48 */
  readonly addressGroupOf?: ((host: string) => string) | undefined;
}

/** How a node takes part in the DHT (BEP 5). It joins through the nodes in `bootstrap`. */
export interface DhtChoice extends Pick<DhtOptions, 'watchLookup' | 'guests'> {
  readonly bootstrap: readonly Address[];
  /** Send queries, but do not respond to any (BEP 43). */
  readonly readOnly?: boolean;
  /** Ignore nodes whose ids do not match their public addresses (BEP 42). @default false */
  readonly enforceNodeIds?: boolean;
  /** A file for the known DHT nodes, in place of the data directory. Several running nodes may share it. */
  readonly nodesFile?: string;
}

/** A torrent for `Node.add`: where its description comes from, where its files are, and what to do with them. */
export interface AddOptions {
  /** Set exactly one of `metainfo` and `magnet`. */
  readonly metainfo?: Metainfo;
  readonly magnet?: string;
  /** Directory that holds the content, under the torrent's name. */
  readonly contentRoot: string;
  /**
   * `seed` needs the complete content and never writes to it. `download` fetches missing pieces, then seeds.
   * To seed a magnet, pass the `stateDirectory` of its download, which has the metadata.
   */
  readonly mode: 'seed' | 'download';
  /**
   * Allows a download to write to existing files that it did not create. Matching pieces are kept. Without
   * this option, the torrent fails with `content-exists` if such a file differs. @default false
   */
  readonly overwrite?: boolean;
  /** Hashes all existing files, even those that the resume state covers. @default false */
  readonly recheck?: boolean;
  /** Chooses the files to download. Once they are complete, the state is `seeding`. @default the magnet's `so`, or all */
  readonly select?: FileFilter | undefined;
  /** Receives the metadata before any file is created. If it throws, the torrent fails with that error. */
  readonly approve?: ((info: TorrentInfo) => void) | undefined;
  /** Directory for this torrent's resume state. @default `torrents` in the node's data directory */
  readonly stateDirectory?: string;
  /** Peers to connect to, in addition to discovered ones. Host names are allowed. */
  readonly peers?: readonly Address[];
  /** Tracker URLs, in addition to the torrent's own. */
  readonly trackers?: readonly string[];
  /**
   * While seeding, suggest different pieces to each peer (BEP 6) to avoid duplicate uploads. @default true
   */
  readonly suggest?: boolean;
  readonly uploadBytesPerSecond?: number;
  readonly downloadBytesPerSecond?: number;
}

/** A running BitTorrent node, from `createNode`. Its torrents share one port, one DHT and the rate limits. */
export interface Node {
  /** The listen address, with the port that was actually bound. */
  readonly listen: Address;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  /** Undefined if the DHT is disabled. */
  readonly dht: Dht | undefined;
  /** Set if `localDiscovery` was requested and could not start. The node works without it. */
  readonly localDiscoveryError: Error | undefined;
  /** Undefined unless `portMapping` was requested. */
  readonly portMapping: PortMappingStatus | undefined;
  /** The priorities of peers, with their reasons, and the bans. */
  readonly reputation: ReputationView;
  readonly torrents: ReadonlyMap<string, Torrent>;
  /**
   * Adds and starts a torrent. Rejects with MetainfoError for an invalid magnet, and with TorrentError for
   * invalid options, a duplicate torrent or a closed node.
   */
  add(options: AddOptions): Promise<Torrent>;
  /**
   * Stops a torrent and deletes its resume state. The content stays on disk. With `keepState`, a later `add`
   * continues without hashing the content again.
   */
  remove(torrent: Torrent, options?: { readonly keepState?: boolean }): Promise<void>;
  /** Changes the rate limits for all torrents together, at once. */
  setLimits(limits: RateLimits): void;
  /** Stops all torrents, saves their state and closes all sockets. */
  close(): Promise<void>;
}

const CLIENT_NAME = `Skep ${version}`;
const PEER_ID_PREFIX = `-SK${version.replaceAll('.', '').padEnd(4, '0').slice(0, 4)}-`;
const PEER_ID_LENGTH = 20;
const DEFAULT_MAX_PEERS = 80;
/**
 * Max number of incoming connections that are still in the handshake, or were rejected and are still open.
 */
const MAX_PENDING_CONNECTIONS = 200;
const LOOK_UP_RETRY_MS = 10_000;
const MAX_STATE_BYTES = 8 << 20;

/** Starts a node. Rejects with HostError `address-in-use` if the port is taken. */
export async function createNode({ host }: { host: Host }, options: NodeOptions): Promise<Node> {
  const node = new TorrentNode(host, options);
  await node.open();
  return node;
}

const isLiteral = ({ host }: Address): boolean => addressFamily(host) !== undefined;

function policyOf({ reputation = 'shares' }: NodeOptions): ReputationPolicy {
  if (typeof reputation !== 'string') return reputation;
  if (Object.hasOwn(reputationPolicies, reputation)) return reputationPolicies[reputation];
  const names = Object.keys(reputationPolicies).join(', ');
  throw new TorrentError(
    'bad-options',
    `There is no reputation policy ${reputation}. Choose one of ${names}.`,
  );
}

class TorrentNode implements Node {
  readonly peerId: Uint8Array;
  readonly reputation: Reputation;
  readonly torrents = new Map<string, Torrent>();
  /** Torrents by the infohashes that peers may ask for. A hybrid torrent has two. */
  readonly #served = new Map<string, Torrent>();
  readonly #host: Host;
  readonly #options: NodeOptions;
  readonly #extensions: readonly Extension[];
  readonly #connector: Connector;
  readonly #supports: HandshakeFlags;
  readonly #uploadLimit: TokenBucket;
  readonly #downloadLimit: TokenBucket;
  readonly #budget: MemoryBudget;
  readonly #sharedLimits: SharedLimits;
  readonly #metadataLimit: TokenBucket;
  readonly #dialBudget: TokenBucket;
  readonly #announceLimit: AnnounceLimit;
  readonly #pendingConnections = new Set<PeerConnection>();
  readonly #port: PeerPort;
  #dht: Dht | undefined;
  #savedDht: SavedDht | undefined;
  readonly #localDiscovery: LocalDiscovery | undefined;
  localDiscoveryError: Error | undefined;
  portMapping: PortMapping | undefined;
  readonly #lookUpTimers = new Set<Timer>();
  #closing: Promise<void> | undefined;

  constructor(host: Host, options: NodeOptions) {
    this.#host = host;
    this.#options = options;
    this.#budget = memoryBudget(options.memoryBytes);
    const { maxPeers = DEFAULT_MAX_PEERS } = options;
    this.#sharedLimits = createSharedLimits(this.#budget, maxPeers, this.torrents);
    this.#port = new PeerPort(host, options.transport ?? 'tcp', this.#budget);
    this.#connector = new Connector(host, options.encryption ?? 'off', this.#port.networks);
    const policy = policyOf(options);
    this.reputation = new Reputation({ clock: host.clock, policy }, options.addressGroupOf);
    this.#extensions = [
      ...builtInExtensions,
      ...(policy.usesShares ? [skCredit(this.reputation)] : []),
      ...(options.peerExchange ? [utPex] : []),
      ...(options.extensions ?? []),
    ];
    for (const [name, { length }] of Map.groupBy(this.#extensions, ({ name }) => name))
      if (length > 1) throw new TorrentError('bad-options', `Two extensions are named ${name}. Rename one.`);
    const prefix = new TextEncoder()
      .encode(options.peerIdPrefix ?? PEER_ID_PREFIX)
      .subarray(0, PEER_ID_LENGTH);
    this.peerId = concatBytes([prefix, host.random.bytes(PEER_ID_LENGTH - prefix.length)]);
    this.#supports = { extensions: true, fast: true, dht: options.dht !== false };
    if (options.localDiscovery) this.#localDiscovery = new LocalDiscovery(host);
    const nowMs = host.clock.now();
    this.#uploadLimit = new TokenBucket(byteRate(options.uploadBytesPerSecond ?? Infinity), nowMs);
    this.#downloadLimit = new TokenBucket(byteRate(options.downloadBytesPerSecond ?? Infinity), nowMs);
    this.#metadataLimit = new TokenBucket(metadataRate(options.uploadBytesPerSecond ?? Infinity), nowMs);
    this.#dialBudget = new TokenBucket(failedDials, nowMs);
    this.#announceLimit = new AnnounceLimit(host.clock);
  }

  get listen(): Address {
    return this.#port.local;
  }

  get dht(): Dht | undefined {
    return this.#dht;
  }

  async open(): Promise<void> {
    const { dht, dataDirectory } = this.#options;
    const { nodesFile, readOnly, enforceNodeIds, watchLookup, guests } = dht || {};
    const dhtFile = nodesFile ?? (dataDirectory && `${dataDirectory}/dht`);
    if (dhtFile) this.#savedDht = new SavedDht(this.#host, dhtFile, nodesFile !== undefined);
    const [snapshot, reputation] = await Promise.all([this.#savedDht?.load(), this.#load('reputation')]);
    if (reputation !== undefined) this.reputation.restore(reputation);
    const given = this.#options.dht === false ? [] : (this.#options.dht?.bootstrap ?? []);
    const peerStore = { maxPeers: this.#budget.dhtPeers };
    const bootstrap = given.filter(isLiteral);
    await this.#port.open(this.#options.listen, this.#options.dht !== false, (tcp) => this.#accept(tcp));
    if (this.#options.dht !== false)
      this.#dht = await createDht(
        { host: this.#port.dhtHost },
        { local: this.listen, bootstrap, readOnly, enforceNodeIds, snapshot, peerStore, watchLookup, guests },
      );
    if (this.#dht !== undefined) this.#savedDht?.watch(this.#dht);
    this.#resolveNames(
      given.filter((address) => !isLiteral(address)),
      (found) => this.#dht?.addNodes(found),
    );
    this.localDiscoveryError = await this.#localDiscovery?.open(this.listen);
    if (this.#options.portMapping)
      this.portMapping = new PortMapping(this.#host, this.listen, this.#port.protocols);
  }

  /**
   * Resolves host names in the background, so that slow DNS does not delay startup. Retries failed lookups,
   * because the network may come up later.
   */
  #resolveNames(
    addresses: readonly Address[],
    onFound: (found: readonly Address[]) => void,
    isCancelled = () => false,
  ): void {
    for (const address of addresses) {
      const lookUp = async (): Promise<void> => {
        const found = await resolvePeer(this.#host, address);
        if (this.#closing !== undefined || isCancelled()) return;
        if (found.length > 0) return onFound(found);
        const timer = this.#host.clock.setTimer(LOOK_UP_RETRY_MS, () => {
          this.#lookUpTimers.delete(timer);
          void lookUp();
        });
        this.#lookUpTimers.add(timer);
      };
      void lookUp();
    }
  }

  async add(options: AddOptions): Promise<Torrent> {
    const { metainfo } = options;
    const magnet = options.magnet === undefined ? undefined : parseMagnet(options.magnet);
    const infoHash = metainfo?.info.infoHash ?? magnet?.infoHash;
    if (infoHash === undefined || (metainfo !== undefined && magnet !== undefined)) {
      throw new TorrentError('bad-options', 'Set exactly one of metainfo and magnet.');
    }
    if (options.mode === 'seed' && metainfo === undefined && options.stateDirectory === undefined) {
      throw new TorrentError(
        'bad-options',
        'A magnet has no piece hashes to check the files against. Pass the metainfo to seed.',
      );
    }
    const peers = [...(magnet?.peers ?? []), ...(options.peers ?? [])];
    const key = toHex(infoHash);
    if (this.#closing !== undefined) throw new TorrentError('closed', 'The node is closed.');
    if (this.#served.has(key)) throw new TorrentError('exists', `The node already has torrent ${key}.`);

    const dht = this.#dht;
    const tiers = trackerTiers(options.trackers ?? [], metainfo?.trackers ?? [], magnet?.trackers ?? []);
    const { dataDirectory } = this.#options;
    const webSeeds = (this.#options.webSeeds && (metainfo ?? magnet)!.webSeeds) || [];
    const torrent: Torrent = new Torrent(
      {
        host: this.#host,
        peerId: this.peerId,
        supports: this.#supports,
        listenPort: this.listen.port,
        clientName: CLIENT_NAME,
        connector: this.#connector,
        uploadLimit: this.#uploadLimit,
        downloadLimit: this.#downloadLimit,
        metadataLimit: this.#metadataLimit,
        dialBudget: this.#dialBudget,
        ...this.#sharedLimits,
        sources: [
          ...[
            ...tiers.map((tier) => trackerSource(this.#host, [tier], this.listen.host, this.#announceLimit)),
            ...(dht === undefined ? [] : [dhtSource(dht)]),
          ].map((source) => this.portMapping?.advertise(source) ?? source),
          ...(this.#localDiscovery === undefined ? [] : [this.#localDiscovery]),
          ...(webSeeds.length === 0 ? [] : [webSeedSource(this.#host, webSeeds)]),
        ],
        extensions: this.#extensions,
        policies: this.#options,
        reputation: this.reputation,
        portsFor: (peer) => this.#portsFor(peer),
        priorityOf: (peer) => this.#priorityOf(peer),
        onInfoHashes: (infoHashes) => this.#serve(torrent, infoHashes),
        onDhtNode: (address) => dht?.addNodes([address]),
      },
      {
        infoHash,
        infoHashV2: magnet?.infoHashV2,
        select: options.select ?? filterOf(magnet?.selection),
        approve: options.approve,
        info: metainfo?.info,
        displayName: magnet?.displayName,
        contentRoot: options.contentRoot,
        stateDirectory: options.stateDirectory ?? (dataDirectory && `${dataDirectory}/torrents`),
        mode: options.mode,
        overwrite: options.overwrite ?? false,
        recheck: options.recheck,
        peers: peers.filter(isLiteral),
        suggests: options.suggest ?? true,
        uploadBytesPerSecond: options.uploadBytesPerSecond ?? Infinity,
        downloadBytesPerSecond: options.downloadBytesPerSecond ?? Infinity,
      },
    );
    this.torrents.set(key, torrent);
    this.#serve(torrent, [infoHash]);
    torrent.start();
    const isCancelled = () => this.torrents.get(key) !== torrent;
    const namedPeers = peers.filter((peer) => !isLiteral(peer));
    this.#resolveNames(namedPeers, (found) => torrent.addPeers(found), isCancelled);
    const dhtNodes = metainfo?.info.private === false ? metainfo.nodes : [];
    this.#resolveNames(dhtNodes, (found) => dht?.addNodes(found), isCancelled);
    return torrent;
  }

  #priorityOf(peer: Address): number | undefined {
    const external = this.#dht?.externalHosts().map((host) => ({ ...this.listen, host })) ?? [];
    // A listener on all addresses learns its own from its first connection.
    return priorityAmong([this.listen, this.reputation.ownAddress ?? this.listen, ...external], peer);
  }

  /** A peer on the internet needs the router's external ports. */
  #portsFor(peer: Address): { listenPort: number; dhtPort: number | undefined } {
    const mapping = reachOf(peer.host) === 2 ? this.portMapping : undefined;
    const { port } = this.listen;
    return {
      listenPort: mapping?.publicPort ?? port,
      dhtPort: this.#dht && (mapping?.externalPorts.UDP ?? port),
    };
  }

  async remove(torrent: Torrent, { keepState = false } = {}): Promise<void> {
    const key = toHex(torrent.infoHash);
    try {
      // Keep the entry until the state is deleted, so that the torrent cannot be added again too early.
      await (keepState ? torrent.stop() : torrent.remove());
    } finally {
      if (this.torrents.get(key) === torrent) this.torrents.delete(key);
      for (const [name, served] of this.#served)
        if (served === torrent && this.#served.delete(name)) this.#connector.forget(fromHex(name)!);
    }
  }

  #serve(torrent: Torrent, infoHashes: readonly Uint8Array[]): void {
    for (const infoHash of infoHashes.filter((each) => !this.#served.has(toHex(each)))) {
      this.#served.set(toHex(infoHash), torrent);
      this.#connector.serve(infoHash);
    }
  }

  setLimits(limits: RateLimits): void {
    const nowMs = this.#host.clock.now();
    this.#uploadLimit.setRate(byteRate(limits.uploadBytesPerSecond), nowMs);
    this.#metadataLimit.setRate(metadataRate(limits.uploadBytesPerSecond), nowMs);
    this.#downloadLimit.setRate(byteRate(limits.downloadBytesPerSecond), nowMs);
    for (const torrent of this.torrents.values()) torrent.transfer?.onLimitsChanged();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    for (const timer of this.#lookUpTimers) timer.cancel();
    for (const connection of this.#pendingConnections) connection.close('The node is closed.');
    await Promise.all([
      this.#port.stopListening(),
      this.portMapping?.close(),
      ...[...this.torrents.values()].map((torrent) => torrent.stop()),
    ]);
    await Promise.all([this.#savedDht?.close(), this.#save('reputation', this.reputation)]);
    this.#dht?.close();
    this.#port.close();
    this.#localDiscovery?.close();
    this.torrents.clear();
    this.#served.clear();
  }

  #accept(tcp: TcpConnection): TcpHandler {
    const connection = new PeerConnection(this.#host, {
      peerId: this.peerId,
      supports: this.#supports,
      isServed: (infoHash) => this.#served.has(toHex(infoHash)),
      upgrade: (infoHash) => {
        const v2 = this.#served.get(toHex(infoHash))?.info?.v2;
        return v2 && wireHashOf(v2.infoHash);
      },
      welcome: (ready, handshake) => {
        const torrent = this.#served.get(toHex(handshake.infoHash));
        const session = torrent?.welcome(ready, handshake) ?? 'The torrent was removed during the handshake.';
        if (typeof session !== 'string') this.#pendingConnections.delete(ready);
        return session;
      },
      onEnd: (ended) => this.#pendingConnections.delete(ended),
    });
    const handler = this.#connector.accept(tcp, connection);
    if (this.#options.acceptsConnections === false) {
      connection.close('The node accepts no connections.');
      return handler;
    }
    this.#pendingConnections.add(connection);
    if (this.#pendingConnections.size > MAX_PENDING_CONNECTIONS || this.#closing !== undefined) {
      const [oldest] = this.#pendingConnections;
      oldest!.close('Too many connections are waiting for a handshake.');
    }
    return handler;
  }

  /** The node can start without this state, so a failed write must not prevent closing. */
  async #save(name: string, part: { snapshot(): Uint8Array }): Promise<void> {
    const { dataDirectory } = this.#options;
    if (dataDirectory)
      await this.#host.files.writeAtomic(`${dataDirectory}/${name}`, part.snapshot()).catch(() => {});
  }

  async #load(name: string): Promise<Uint8Array | undefined> {
    const { dataDirectory } = this.#options;
    if (!dataDirectory) return undefined;
    return this.#host.files.read(`${dataDirectory}/${name}`, MAX_STATE_BYTES).catch(() => undefined);
  }
}
