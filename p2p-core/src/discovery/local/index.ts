/** Local service discovery (BEP 14): finds the peers of our torrents on this machine and in its local network. */
import { toHex } from '../../bytes.ts';
import { addressFamily, formatAddress } from '../../host/address.ts';
import type { Address, Host, Timer, UdpSocket } from '../../host/host.ts';
import type { PeerSource, PeerSourceKind, SourceFeed } from '../../torrent/peer-source.ts';
import { decodeLocalAnnounce, encodeLocalAnnounce } from './announce.ts';

const GROUPS = {
  4: { host: '239.192.152.143', port: 6771 },
  6: { host: 'ff15::efc0:988f', port: 6771 },
};
const ANNOUNCE_INTERVAL_MS = 5 * 60_000;
/** No torrent is announced more often, however many new peers appear. */
const LEAST_INTERVAL_MS = 60_000;
const MOST_KNOWN_PEERS = 1_000;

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

  /** Joins the groups on the interfaces where peers reach us. Resolves with the error if it could join none. */
  async open(listen: Address): Promise<Error | undefined> {
    // A listener at `::` accepts IPv4 too.
    const places = listen.host === '::' ? ['0.0.0.0', '::'] : [listen.host];
    const joined = places.map(async (place) => {
      const group = GROUPS[addressFamily(place) ?? 4];
      const receive = (message: Uint8Array, from: Address) => this.#receive(message, from);
      this.#groups.push({ group, socket: await this.#host.net.joinMulticast(group, place, receive) });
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
      this.#torrents.get(infoHash)?.heard({ host: from.host, port: announce.port });
  }
}

/** Announces one torrent at once, every five minutes, and soon after a new peer has appeared, which may not know us yet. */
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

  heard(peer: Address): void {
    this.#feed.onPeers([peer], { isFirstHand: true });
    const key = formatAddress(peer);
    if (this.#known.has(key) || this.#known.size === MOST_KNOWN_PEERS) return;
    this.#known.add(key);
    this.#announceIn(this.#announcedMs + LEAST_INTERVAL_MS - this.#host.clock.now());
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
