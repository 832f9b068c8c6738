/** Opens, accepts and deduplicates a torrent's connections. The torrent handles their messages. */
import { equalBytes, toHex } from '../bytes.ts';
import type { Address, Host } from '../host/host.ts';
import type { Handshake, HandshakeFlags } from '../wire/peer-messages.ts';
import type { Peer } from './peer.ts';
import { PeerBook } from './peer-book.ts';
import { PeerConnection } from './peer-connection.ts';
import type { PeerFailure } from './status.ts';

const MAX_CONNECTING = 20;
const CONNECT_TIMEOUT_MS = 10_000;
/** If two peers connect to each other within this time, both keep the connection from the higher peer id. */
const CROSSING_MS = 5_000;
const SHORT_LIFE_MS = 10_000;
/** A new peer may replace one that has transferred no payload for this long. */
const IDLE_MS = 60_000;

export interface SwarmOptions {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes, our own. */
  readonly peerId: Uint8Array;
  readonly supports: HandshakeFlags;
  readonly maxPeers: number;
}

/** Callbacks into the torrent. */
export interface SwarmEvents {
  /** Whether to accept peers. */
  isOpen(): boolean;
  /** Whether to open outgoing connections. */
  isConnecting(): boolean;
  isSeeding(): boolean;
  makePeer(connection: PeerConnection): Peer;
  /** The peer was accepted. The torrent must now send its greeting. */
  onJoined(peer: Peer): void;
  /** The peer was removed. Its connection is closed or closing. */
  onLeft(peer: Peer): void;
}

export class Swarm {
  readonly book = new PeerBook();
  readonly peers = new Set<Peer>();
  /** Connected peers by `identityOf`. */
  readonly #byId = new Map<string, Peer>();
  readonly #host: Host;
  readonly #events: SwarmEvents;
  readonly #options: SwarmOptions;
  readonly #connecting = new Set<PeerConnection>();

  constructor(components: { host: Host; events: SwarmEvents }, options: SwarmOptions) {
    this.#host = components.host;
    this.#events = components.events;
    this.#options = options;
  }

  /** Connects to known addresses, up to the connection limits. */
  connect(): void {
    if (!this.#events.isConnecting()) return;
    const { infoHash, peerId, supports, maxPeers } = this.#options;
    const room = maxPeers - this.peers.size - this.#connecting.size;
    const count = Math.min(room, MAX_CONNECTING - this.#connecting.size);
    for (const address of this.book.take(count, this.#events.isSeeding(), this.#host.clock.now())) {
      const connection = new PeerConnection(this.#host, {
        infoHash,
        peerId,
        supports,
        welcome: (ready, handshake) => this.welcome(ready, handshake),
        onEnd: (ended, failure) => {
          if (this.#connecting.delete(ended)) this.#noteEnd(address, { failure, isSeed: false });
          this.connect();
        },
      });
      this.#connecting.add(connection);
      connection.attach(this.#host.net.connectTcp(address, connection, { timeoutMs: CONNECT_TIMEOUT_MS }));
    }
  }

  /** Handles a completed handshake. Returns the new peer, or the reason to reject it. */
  welcome(connection: PeerConnection, handshake: Handshake): Peer | string {
    const address = connection.remoteAddress;
    if (equalBytes(handshake.peerId, this.#options.peerId)) {
      if (connection.isOutgoing) this.book.avoid(address);
      return 'The node connected to itself.';
    }
    if (!this.#events.isOpen()) return 'The torrent is not ready for peers.';
    const claimedId = connection.isOutgoing ? undefined : connection.peerIdHex;
    if (this.book.isBanned(address, this.#host.clock.now(), claimedId)) return 'The peer is banned.';
    const duplicate = this.#byId.get(identityOf(connection));
    if (duplicate !== undefined && !this.#replaces(duplicate, connection))
      return 'The peer is already connected.';
    if (!this.#makeRoom(address.host)) return 'There is no room for more peers.';
    this.#connecting.delete(connection);
    const peer = this.#events.makePeer(connection);
    this.peers.add(peer);
    this.#byId.set(identityOf(connection), peer);
    this.noteListening(peer);
    this.#events.onJoined(peer);
    return peer;
  }

  /** Chooses between two connections to one peer, the same way on both sides. True if the new one wins. */
  #replaces(old: Peer, connection: PeerConnection): boolean {
    const isOursHigher = toHex(this.#options.peerId) > connection.peerIdHex;
    const isCrossing =
      this.#host.clock.now() - old.connectedMs < CROSSING_MS &&
      old.connection.isOutgoing !== connection.isOutgoing;
    if (!isCrossing || connection.isOutgoing !== isOursHigher) {
      // Record the address of the existing peer, to avoid repeated attempts to connect to it.
      if (connection.isOutgoing) old.learnListenAddress(connection.remoteAddress);
      return false;
    }
    old.connection.close('The peer connected twice.');
    this.#forget(old);
    return true;
  }

  /**
   * Returns whether a new peer from `host` fits. At the limit, the candidate for eviction is the longest-idle
   * peer of the host with the most connections. It is evicted if it has been idle for `IDLE_MS`, or if its
   * host has at least two more connections than `host`. One host can therefore have many peers, but it cannot
   * lock out other hosts.
   */
  #makeRoom(host: string): boolean {
    if (this.peers.size < this.#options.maxPeers) return true;
    const byHost = Map.groupBy(this.peers, ({ connection }) => connection.remoteAddress.host);
    const max = Math.max(...[...byHost.values()].map(({ length }) => length));
    const candidates = [...byHost.values()].filter(({ length }) => length === max).flat();
    const leastUseful = candidates.reduce((a, b) => (b.lastPayloadMs < a.lastPayloadMs ? b : a));
    const isIdle = this.#host.clock.now() - leastUseful.lastPayloadMs >= IDLE_MS;
    const hostConnections = byHost.get(host)?.length ?? 0;
    if (!isIdle && hostConnections + 1 >= max) return false;
    leastUseful.connection.close('The peer was disconnected to make room for a new one.');
    this.#forget(leastUseful);
    return true;
  }

  /** Marks the peer's listen address, if known, as connected in the peer book. */
  noteListening(peer: Peer): void {
    if (peer.listenAddress !== undefined) this.book.connected(peer.listenAddress);
  }

  /**
   * Bans and disconnects a peer. An incoming peer may claim the id and listen port of an honest one, so only
   * its remote address is banned. The id and listen port are banned only on connections that we opened.
   */
  ban({ connection }: Peer, reason: string): void {
    const { remoteAddress, isOutgoing, peerIdHex } = connection;
    this.book.ban(remoteAddress, isOutgoing ? peerIdHex : undefined, this.#host.clock.now());
    connection.close(reason);
  }

  /** Call this when a peer's connection has closed. */
  closed(peer: Peer): void {
    const { isSeed } = peer;
    const livedMs = this.#host.clock.now() - peer.connectedMs;
    // A short connection without any payload counts as a failed attempt.
    const isUseless = livedMs < SHORT_LIFE_MS && peer.transferredBytes === 0;
    const isWrong = peer.connection.closeCode === 'protocol';
    const failure = isWrong ? 'protocol' : isUseless ? 'closed' : undefined;
    this.#forget(peer);
    if (peer.listenAddress !== undefined) this.#noteEnd(peer.listenAddress, { failure, isSeed });
    this.connect();
  }

  closeAll(reason: string): void {
    for (const peer of [...this.peers]) peer.connection.close(reason);
    for (const connection of [...this.#connecting]) connection.close(reason);
  }

  #forget(peer: Peer): void {
    if (!this.peers.delete(peer)) return;
    this.#byId.delete(identityOf(peer.connection));
    this.#events.onLeft(peer);
  }

  #noteEnd(address: Address, outcome: { failure: PeerFailure | undefined; isSeed: boolean }): void {
    const { clock, random } = this.#host;
    this.book.ended(address, outcome, clock.now(), random.float());
  }
}

/** Includes the host, because an attacker could otherwise keep a peer out by connecting first with its id. */
function identityOf({ remoteAddress, peerIdHex }: PeerConnection): string {
  return `${remoteAddress.host} ${peerIdHex}`;
}
