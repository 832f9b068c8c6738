/** Opens, accepts and deduplicates a torrent's connections. The torrent handles their messages. */

import { type Address, type Host, isLoopback } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import type { Rate, TokenBucket } from '@skep/host/timing';
import type { Connector } from '../../encryption/connector.ts';
import { isLocalhost, peerNameOf } from '../../reputation/peer-name.ts';
import type { Reputation } from '../../reputation/reputation.ts';
import type { Handshake, HandshakeFlags } from '../../wire/peer-messages.ts';
import type { DepartedPeer } from '../download/picks.ts';
import type { PeerFailure } from '../status.ts';
import { Crowding } from './crowding.ts';
import type { Peer } from './peer.ts';
import { PeerBook } from './peer-book.ts';
import { PeerConnection } from './peer-connection.ts';
import type { PeerQuota } from './peer-quota.ts';

const BANNED = 'The peer is banned.';
const MAX_CONNECTING = 20;
/**
 * Limits the failed connection attempts of all torrents of a node. A limit per torrent is not enough, because an
 * attacker can announce false peers for every torrent. Attempts that reach a peer are refunded.
 */
export const failedDials: Rate = { perSecond: 100, burst: 500 };
const CONNECT_TIMEOUT_MS = 10_000;
/** A download without a source calls its lost peers without a pause for this many ticks, with a shorter timeout. */
const HURRY_TICKS = 120;
const HURRIED_TIMEOUT_MS = 3_500;
/** A snubbed peer that sends nothing at all for this long is disconnected. */
const SILENT_MS = 20_000;
/** If two peers connect to each other within this time, both keep the connection from the higher peer id. */
const CROSSING_MS = 5_000;
const SHORT_LIFE_MS = 10_000;
/** A peer that has sent no payload for this long no longer counts as a source. */
const STALLED_MS = 60_000;
/** A download ends the bans of its peers after this many ticks in a row without a source. */
const PAROLE_TICKS = 5;
/** Interval between attempts to replace the peers of a crowded subnet. */
const REBALANCE_MS = 5_000;

export interface SwarmOptions {
  /** The torrent's names, 20 bytes each. Calls use the first. */
  infoHashes(): readonly Uint8Array[];
  /** 20 bytes, our own. */
  readonly peerId: Uint8Array;
  readonly supports: HandshakeFlags;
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
  readonly book: PeerBook;
  readonly peers = new Set<Peer>();
  /** Connected peers by `identityOf`. */
  readonly #byId = new Map<string, Peer>();
  readonly #host: Host;
  readonly #reputation: Reputation;
  readonly #connector: Connector;
  readonly #quota: PeerQuota;
  readonly #dials: TokenBucket;
  readonly #priorityOf: (address: Address) => number | undefined;
  readonly #events: SwarmEvents;
  readonly #options: SwarmOptions;
  readonly #connecting = new Set<PeerConnection>();
  #ticksWithoutSource = 0;
  #nextRebalanceMs = 0;

  constructor(
    components: {
      host: Host;
      reputation: Reputation;
      connector: Connector;
      peerQuota: PeerQuota;
      dialBudget: TokenBucket;
      knownPeersShare: () => number;
      priorityOf: (address: Address) => number | undefined;
      events: SwarmEvents;
    },
    options: SwarmOptions,
  ) {
    this.#host = components.host;
    this.#reputation = components.reputation;
    this.#connector = components.connector;
    this.#quota = components.peerQuota;
    this.#dials = components.dialBudget;
    this.#priorityOf = components.priorityOf;
    this.book = new PeerBook(components.priorityOf, components.knownPeersShare);
    this.#events = components.events;
    this.#options = options;
  }

  /** Applies bans and opens connections. Call this every second. */
  tick(nowMs: number): void {
    // Another torrent may have banned one of our peers.
    for (const peer of this.peers) this.#closeIfBanned(peer);
    // TCP's retries become rare during a long outage, so a new connection recovers sooner.
    for (const { connection, isSnubbed } of this.peers)
      if (isSnubbed && nowMs - connection.receivedMs > SILENT_MS)
        connection.close('The peer fell silent.', 'timeout');
    this.#ticksWithoutSource = this.#lacksSources(nowMs) ? this.#ticksWithoutSource + 1 : 0;
    if (this.#isHurried) this.book.retryLost(nowMs);
    // A banned peer may be the only source, and its fault may have been a single memory error.
    if (this.#ticksWithoutSource >= PAROLE_TICKS)
      for (const address of this.book.addresses) this.#reputation.parole(peerNameOf(address));
    // One attempt per tick needs no budget, so the false peers of other torrents cannot starve this one.
    this.#dial(this.#quota.roomFor(this), () => true, 1);
    if (nowMs < this.#nextRebalanceMs || this.#quota.roomFor(this) > 0) return;
    // If an attacker has filled the connections of two honest nodes, one of them must still call the other.
    this.#nextRebalanceMs = nowMs + REBALANCE_MS;
    const crowding = new Crowding(this.peers, this.#reputation.groupOf);
    this.#dial(MAX_CONNECTING, ({ host }) => crowding.surplusFor(host) !== undefined, 1);
  }

  get #isHurried(): boolean {
    return this.#ticksWithoutSource > 2 && this.#ticksWithoutSource < HURRY_TICKS;
  }

  #lacksSources(nowMs: number): boolean {
    if (this.#events.isSeeding() || !this.#events.isConnecting()) return false;
    for (const { download } of this.peers)
      if ((download.picks?.interesting ?? 0) > 0 && nowMs - download.lastPayloadMs < STALLED_MS) return false;
    return true;
  }

  /** Connects to known addresses, up to the connection limits. */
  connect(): void {
    this.#dial(this.#quota.roomFor(this), () => true);
  }

  #dial(room: number, fits: (address: Address) => boolean, freeAttempts = 0): void {
    if (!this.#events.isConnecting()) return;
    const { infoHashes, peerId, supports } = this.#options;
    const nowMs = this.#host.clock.now();
    const affordable = Math.max(
      Math.floor(this.#dials.available(nowMs)),
      freeAttempts - this.#connecting.size,
    );
    const count = Math.min(Math.min(room, MAX_CONNECTING) - this.#connecting.size, affordable);
    const isWanted = (address: Address) => !this.#isBanned(address) && fits(address);
    for (const address of this.book.take(count, this.#events.isSeeding(), nowMs, isWanted)) {
      this.#dials.trySpend(1, nowMs);
      const infoHash = infoHashes()[0]!;
      const connection = new PeerConnection(this.#host, {
        infoHash,
        peerId,
        supports,
        isServed: (answer) => infoHashes().some((own) => equalBytes(own, answer)),
        welcome: (ready, handshake) => this.welcome(ready, handshake),
        onEnd: (ended, failure) => {
          if (this.#connecting.delete(ended)) this.#noteEnd(address, { failure, isSeed: false });
          this.connect();
        },
      });
      this.#connecting.add(connection);
      this.#connector.connect(address, connection, infoHash, {
        timeoutMs: this.#isHurried ? HURRIED_TIMEOUT_MS : CONNECT_TIMEOUT_MS,
      });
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
    if (this.#isBanned(address)) return BANNED;
    const duplicate = this.#byId.get(identityOf(connection));
    if (duplicate !== undefined && !this.#replaces(duplicate, connection))
      return 'The peer is already connected.';
    if (!this.#makeRoom(address)) return 'There is no room for more peers.';
    if (this.#connecting.delete(connection)) this.#dials.spend(-1, this.#host.clock.now());
    const peer = this.#events.makePeer(connection);
    this.#quota.joining(this);
    this.peers.add(peer);
    this.#byId.set(identityOf(connection), peer);
    this.noteListening(peer);
    this.#events.onJoined(peer);
    return peer;
  }

  /** Chooses between two connections to one peer, the same way on both sides. True if the new one wins. */
  #replaces(old: Peer, connection: PeerConnection): boolean {
    const isOursHigher = toHex(this.#options.peerId) > connection.peerIdHex;
    const nowMs = this.#host.clock.now();
    const isCrossing =
      nowMs - old.connectedMs < CROSSING_MS && old.connection.isOutgoing !== connection.isOutgoing;
    // A peer that calls again has lost the old connection, even if we have not noticed.
    const isStale = !connection.isOutgoing && nowMs - old.connection.receivedMs > CROSSING_MS;
    if (!isStale && (!isCrossing || connection.isOutgoing !== isOursHigher)) {
      // Record the address of the existing peer, to avoid repeated attempts to connect to it.
      if (connection.isOutgoing) old.learnListenAddress(connection.remoteAddress);
      return false;
    }
    old.connection.close('The peer connected twice.');
    this.#forget(old);
    return true;
  }

  /** Returns whether a new peer from `address` fits. At the limit, it may replace another peer. */
  #makeRoom(address: Address): boolean {
    if (this.#quota.roomFor(this) > 0) return true;
    const crowding = new Crowding(this.peers, this.#reputation.groupOf);
    const nowMs = this.#host.clock.now();
    const leaving =
      crowding.surplusFor(address.host) ??
      crowding.outrankedBy(address, this.#priorityOf, nowMs) ??
      crowding.idlePeer(nowMs);
    if (leaving === undefined) return false;
    this.evict(leaving);
    return true;
  }

  /** Disconnects a peer to make room. The default is the least useful peer of the most crowded address. */
  evict(leaving = new Crowding(this.peers, this.#reputation.groupOf).leastUseful()!): void {
    leaving.connection.close('The peer was disconnected to make room for a new one.');
    this.#forget(leaving);
  }

  /** Marks the peer's listen address, if known, as connected in the peer book. */
  noteListening(peer: Peer): void {
    if (peer.listenAddress !== undefined) this.book.connected(peer.listenAddress);
    // On localhost, only the listening port reveals that an incoming peer is banned.
    this.#closeIfBanned(peer);
  }

  /**
   * Bans a peer from all torrents and disconnects it. The ban uses the connection's real address, because an
   * incoming peer on localhost may claim the listening port of an honest one.
   */
  ban(peer: Peer | DepartedPeer, reason: string): void {
    this.#reputation.ban(peerNameOf(peer.address), reason);
    if ('connection' in peer) peer.connection.close(reason);
  }

  /** Number of known addresses that are banned. */
  countBanned(): number {
    return this.book.addresses.filter((address) => this.#isBanned(address)).length;
  }

  #isBanned(address: Address): boolean {
    // Any local program can use a local peer's address to get it banned. A seed takes no data, so it risks nothing.
    if (this.#events.isSeeding() && isLoopback(address.host) && !isLocalhost(address.host)) return false;
    return this.#reputation.isBanned(peerNameOf(address));
  }

  #closeIfBanned(peer: Peer): void {
    if (this.#isBanned(peer.creditAddress)) peer.connection.close(BANNED);
  }

  /** Call this when a peer's connection has closed. */
  closed(peer: Peer): void {
    const { isSeed } = peer;
    const livedMs = this.#host.clock.now() - peer.connectedMs;
    // A short connection without any payload counts as a failed attempt.
    const isUseless = livedMs < SHORT_LIFE_MS && peer.transferredBytes === 0;
    const isWrong = peer.connection.closeCode === 'protocol';
    // Any local program can claim a local peer's port. Its faults must not delay our next call to that peer.
    const isUnproven = !peer.connection.isOutgoing && isLoopback(peer.address.host);
    const failure = isUnproven ? undefined : isWrong ? 'protocol' : isUseless ? 'closed' : undefined;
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
    this.#quota.left(this);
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
