/** Local service discovery (BEP 14): finds peers on this machine and on the local network. */

import {
  type Address,
  addressFamily,
  formatAddress,
  type Host,
  type Timer,
  type UdpSocket,
} from '@skep/host';
import { toHex } from '@skep/host/bytes';
import type { PeerSource, PeerSourceKind, SourceFeed } from '../../torrent/peers/peer-source.ts';
import { decodeLocalAnnounce, encodeLocalAnnounce } from './announce.ts';

const groups = {
  4: { host: '239.192.152.143', port: 6771 },
  6: { host: 'ff15::efc0:988f', port: 6771 },
};
const ANNOUNCE_INTERVAL_MS = 5 * 60_000;
/** Min interval between announcements of a torrent, even when new peers appear. */
const MIN_INTERVAL_MS = 60_000;
const MAX_KNOWN_PEERS = 1_000;

/** Shared by all torrents of a node. */
export class LocalDiscovery implements PeerSourceKind {
  readonly isPublic = true;
  readonly #host: Pick<Host, 'clock' | 'random' | 'net'>;
  readonly #cookie: string;
  readonly #torrents = new Map<string, LocalTorrent>();
  #groups: { readonly group: Address; readonly socket: UdpSocket }[] = [];

  constructor(host: Pick<Host, 'clock' | 'random' | 'net'>) {
    this.#host = host;
    this.#cookie = toHex(host.random.bytes(8));
  }

  /** Joins the multicast groups for the listen address. Resolves with an error if every join fails. */
  async open(listen: Address): Promise<Error | undefined> {
    // A listener at `::` accepts IPv4 too, so join the groups of both families.
    const localHosts = listen.host === '::' ? ['0.0.0.0', '::'] : [listen.host];
    const joined = localHosts.map(async (localHost) => {
      const group = groups[addressFamily(localHost) ?? 4];
      const receive = (message: Uint8Array, from: Address) => this.#receive(message, from);
      this.#groups.push({ group, socket: await this.#host.net.joinMulticast(group, localHost, receive) });
    });
    const [first] = await Promise.allSettled(joined);
    return this.#groups.length === 0 && first?.status === 'rejected' ? first.reason : undefined;
  }

  readonly start = (feed: SourceFeed): PeerSource => {
    const key = toHex(feed.infoHash);
    const torrent = new LocalTorrent(this.#host, feed, () => {
      const announce = { port: feed.listenPort, infoHashes: [key], cookie: this.#cookie };
      for (const { group, socket } of this.#groups) socket.send(encodeLocalAnnounce(group, announce), group);
    });
    this.#torrents.set(key, torrent);
    return {
      completed: () => {},
      stop: async () => {
        torrent.stop();
        this.#torrents.delete(key);
      },
    };
  };

  close(): void {
    for (const { socket } of this.#groups) socket.close();
  }

  #receive(message: Uint8Array, from: Address): void {
    const announce = decodeLocalAnnounce(message);
    if (announce === undefined || announce.cookie === this.#cookie) return;
    for (const infoHash of announce.infoHashes)
      this.#torrents.get(infoHash)?.onPeer({ host: from.host, port: announce.port });
  }
}

/**
 * Announces a torrent at the start and every five minutes. Announces sooner when a new peer appears, because
 * that peer may not know us yet.
 */
class LocalTorrent {
  readonly #host: Pick<Host, 'clock'>;
  readonly #feed: SourceFeed;
  readonly #send: () => void;
  readonly #known = new Set<string>();
  #announcedMs = 0;
  #timer: Timer | undefined;

  constructor(host: Pick<Host, 'clock'>, feed: SourceFeed, send: () => void) {
    this.#host = host;
    this.#feed = feed;
    this.#send = send;
    this.#announce();
  }

  onPeer(peer: Address): void {
    this.#feed.onPeers([peer], { isFirstHand: true });
    const key = formatAddress(peer);
    if (this.#known.has(key) || this.#known.size === MAX_KNOWN_PEERS) return;
    this.#known.add(key);
    this.#announceIn(this.#announcedMs + MIN_INTERVAL_MS - this.#host.clock.now());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #announce(): void {
    this.#announcedMs = this.#host.clock.now();
    this.#send();
    this.#announceIn(ANNOUNCE_INTERVAL_MS);
  }

  #announceIn(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#host.clock.setTimer(Math.max(0, delayMs), () => this.#announce());
  }
}
