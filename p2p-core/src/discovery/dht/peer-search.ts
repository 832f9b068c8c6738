/** Peer searches and periodic announcements for one infohash. Both wait until the node has joined the DHT. */
import { type Address, type Clock, formatAddress, type Timer } from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import { peersOf } from './endpoint.ts';
import type { Networks } from './networks.ts';

export interface SearchComponents {
  readonly clock: Clock;
  readonly networks: Networks;
}

/** When a search for peers starts its next round. Delays are in milliseconds. */
export interface RepeatOptions {
  /** Search again sooner if a round finds fewer peers than this. */
  readonly wantedPeers: number;
  /** Delay after the first round. It doubles after each round. Default 500. */
  readonly firstDelayMs?: number;
  /** Max delay between rounds, also used when there are enough peers. Default 60,000. */
  readonly maxDelayMs?: number;
  /** Ignore this node's own peer store and report only peers from other nodes. Default false. */
  readonly fromOthersOnly?: boolean;
}

export interface PeerSearchOptions {
  readonly infoHash: Uint8Array;
  /** Receives peers as they arrive, each at most once per round. */
  readonly onPeers: (peers: Address[]) => void;
  /** Called after each round with the number of distinct peers found. */
  readonly onDone?: (found: number) => void;
  /** If omitted, the search runs one round. */
  readonly repeat?: RepeatOptions;
}

/** Enough for any swarm. It limits the memory that malicious nodes can make us use. */
const MAX_PEERS_PER_ROUND = 2_000;

export class PeerSearch {
  readonly #components: SearchComponents;
  readonly #options: PeerSearchOptions;
  #cancelStep: () => void = () => {};
  #isCancelled = false;
  #repeats = 0;

  constructor(components: SearchComponents, options: PeerSearchOptions) {
    this.#components = components;
    this.#options = options;
    this.#cancelStep = components.networks.whenJoined(() => this.#round());
  }

  /** Stops the search. No callbacks run afterwards. */
  cancel(): void {
    this.#isCancelled = true;
    this.#cancelStep();
  }

  #round(): void {
    const { networks, clock } = this.#components;
    const { infoHash, onPeers, onDone, repeat } = this.#options;
    const reported = new Set<string>();
    const report = (peers: readonly Address[]): void => {
      const newPeers: Address[] = [];
      for (const peer of peers) {
        const key = formatAddress(peer);
        if (reported.has(key) || reported.size >= MAX_PEERS_PER_ROUND) continue;
        reported.add(key);
        newPeers.push(peer);
      }
      if (newPeers.length > 0) onPeers(newPeers);
    };
    this.#cancelStep = networks.lookup({
      target: infoHash,
      method: 'get_peers',
      isPatient: () => repeat === undefined && reported.size === 0,
      onResponse: ({ values }) => values && report(peersOf(values)),
      onDone: () => {
        if (!this.#isCancelled) this.#scheduleNext(reported.size);
        if (!this.#isCancelled) onDone?.(reported.size);
      },
    });
    if (repeat?.fromOthersOnly === true) return;
    for (const { peers } of networks.nodes) report(peers.sample(infoHash, clock.now()));
  }

  #scheduleNext(found: number): void {
    const { repeat } = this.#options;
    if (repeat === undefined) return;
    const backoff = { firstMs: repeat.firstDelayMs ?? 500, maxMs: repeat.maxDelayMs ?? 60_000 };
    const delayMs = found < repeat.wantedPeers ? backoffMs(backoff, this.#repeats) : backoff.maxMs;
    this.#repeats++;
    const timer = this.#components.clock.setTimer(delayMs, () => this.#round());
    this.#cancelStep = () => timer.cancel();
  }
}

export interface AnnouncementOptions {
  readonly infoHash: Uint8Array;
  /** TCP port of our peer, 1 to 65535. */
  readonly port: number;
  /** Our IP address, if known. We store our own peer too, because we may be one of the nearest nodes. */
  readonly ownHost: string | undefined;
  /** Whether our peer has the whole torrent now (BEP 33). */
  readonly isSeed?: () => boolean;
  /** Called after each round with the number of nodes that accepted. */
  readonly onAnnounced?: (accepted: number) => void;
}

/** Nodes keep announced peers for at least 30 minutes, so this interval tolerates one lost round. */
const REANNOUNCE_MS = 15 * 60_000;

/** The interval starts short, because the routing table improves quickly after joining. */
const FIRST_REANNOUNCE_MS = 5_000;

/** First retry delay if no node accepted the announcement. */
const retry: Backoff = { firstMs: 500, maxMs: 60_000 };

export class Announcement {
  readonly #components: SearchComponents;
  readonly #options: AnnouncementOptions;
  #cancelStep: () => void = () => {};
  #isCancelled = false;
  #delayMs = FIRST_REANNOUNCE_MS;
  #retries = 0;

  constructor(components: SearchComponents, options: AnnouncementOptions) {
    this.#components = components;
    this.#options = options;
    this.#storeOwnPeer();
    this.#cancelStep = components.networks.whenJoined(() => this.#round());
  }

  /** Stops announcing. The entries on other nodes expire on their own. */
  cancel(): void {
    this.#isCancelled = true;
    this.#cancelStep();
  }

  #storeOwnPeer(): void {
    const { networks, clock } = this.#components;
    const { infoHash, port, ownHost, isSeed } = this.#options;
    if (ownHost === undefined) return;
    networks.nodeFor(ownHost).peers.announce(infoHash, { host: ownHost, port }, clock.now(), isSeed?.());
  }

  #round(): void {
    const { networks } = this.#components;
    const { infoHash, port, isSeed } = this.#options;
    this.#storeOwnPeer();
    this.#cancelStep = networks.lookup({
      target: infoHash,
      method: 'get_peers',
      keepsTokens: true,
      onDone: (nearest) => {
        const seed = isSeed?.() || undefined;
        networks.store(
          nearest,
          (token) => ({ method: 'announce_peer', infoHash, port, impliedPort: false, seed, token }),
          ({ accepted }) => this.#finish(accepted),
        );
      },
    });
  }

  #finish(accepted: number): void {
    if (this.#isCancelled) return;
    this.#schedule(accepted);
    this.#options.onAnnounced?.(accepted);
  }

  #schedule(accepted: number): void {
    const delayMs = accepted > 0 ? this.#delayMs : backoffMs(retry, this.#retries);
    if (accepted > 0) this.#delayMs = Math.min(this.#delayMs * 3, REANNOUNCE_MS);
    this.#retries = accepted > 0 ? 0 : this.#retries + 1;
    const timer: Timer = this.#components.clock.setTimer(delayMs, () => this.#round());
    this.#cancelStep = () => timer.cancel();
  }
}
