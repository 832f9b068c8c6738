/** The common interface of peer sources: trackers, the DHT, local discovery and web seeds. */

import type { Address } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import type { TorrentInfo } from '../../metainfo/index.ts';
import type { TrackerStatus, WebSeedStatus } from '../status.ts';
import type { PeerConnectionOptions } from './peer-connection.ts';

/** The torrent, as a peer source sees it. */
export interface SourceFeed {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  readonly listenPort: number;
  onPeers(peers: readonly Address[], origin?: PeerOrigin): void;
  totals(): SourceTotals;
  /** Returns the metadata while the torrent needs pieces. */
  downloading(): TorrentInfo | undefined;
  /** Takes a connection that the source has made itself. */
  readonly welcome: PeerConnectionOptions['welcome'];
  isBanned(address: Address): boolean;
}

export interface PeerOrigin {
  /** The peers have just announced themselves, so their retry delays are reset. */
  readonly isFirstHand?: boolean;
  /** A torrent forgets these peers if it turns out to be private. */
  readonly isPublic?: boolean;
}

/** Payload totals of this run. `leftBytes` is undefined while the size is unknown. */
export interface SourceTotals {
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
  readonly leftBytes: number | undefined;
}

export interface PeerSource {
  /** State of each tracker, if the source has trackers. */
  readonly trackers?: () => readonly TrackerStatus[];
  readonly webSeeds?: () => readonly WebSeedStatus[];
  /** Called when `sender` has sent a corrupt piece. Returns true if the source avoids it, so that no ban is needed. */
  readonly excuses?: (sender: Address, piece: number) => boolean;
  /** Called every second during a download. */
  readonly tick?: (nowMs: number) => void;
  /** Called when the download of all files completes. */
  completed(): void;
  /** Stops the source. It may make a brief attempt to announce that we are leaving. */
  stop(): Promise<void>;
}

export interface PeerSourceKind {
  /** Public sources are open to anyone, so private torrents must not use them. */
  readonly isPublic: boolean;
  /** Whether a hybrid torrent starts the source once for each infohash. @default true */
  readonly isPerInfoHash?: boolean;
  readonly start: (feed: SourceFeed) => PeerSource;
}

/** The running sources of a torrent. */
export class TorrentSources {
  readonly #kinds: readonly PeerSourceKind[];
  readonly #feed: SourceFeed;
  readonly #main = new Map<PeerSourceKind, PeerSource>();
  /** For the second infohash of a hybrid torrent. */
  readonly #second = new Map<PeerSourceKind, PeerSource>();

  constructor(kinds: readonly PeerSourceKind[], feed: SourceFeed) {
    this.#kinds = kinds;
    this.#feed = feed;
  }

  /** The sources for the status. Each tracker appears once. */
  get shown(): PeerSource[] {
    return [...this.#main.values()];
  }

  /** Starts the allowed sources that do not run yet. A private torrent uses no public ones (BEP 27). */
  update(infoHashes: readonly Uint8Array[], isPrivate: boolean): void {
    const second = infoHashes.find((infoHash) => !equalBytes(infoHash, this.#feed.infoHash));
    for (const kind of this.#kinds) {
      const isAllowed = !kind.isPublic || !isPrivate;
      if (isAllowed && !this.#main.has(kind)) this.#main.set(kind, this.#start(kind, this.#feed.infoHash));
      if (isAllowed && second !== undefined && kind.isPerInfoHash !== false && !this.#second.has(kind))
        this.#second.set(kind, this.#start(kind, second));
      // A magnet can turn out to be private when its metadata arrives.
      if (isAllowed) continue;
      void this.#main.get(kind)?.stop();
      this.#main.delete(kind);
    }
  }

  #start(kind: PeerSourceKind, infoHash: Uint8Array): PeerSource {
    const onPeers: SourceFeed['onPeers'] = (peers, origin) =>
      this.#feed.onPeers(peers, { ...origin, isPublic: kind.isPublic });
    return kind.start({ ...this.#feed, infoHash, onPeers });
  }

  tick(nowMs: number): void {
    for (const source of this.#main.values()) source.tick?.(nowMs);
  }

  /** See `PeerSource.excuses`. */
  excuses(sender: Address, piece: number): boolean {
    return this.shown.some((source) => source.excuses?.(sender, piece));
  }

  completed(): void {
    for (const source of this.#all) source.completed();
  }

  /** Never rejects. */
  async stop(): Promise<void> {
    await Promise.allSettled(this.#all.map((source) => source.stop()));
  }

  get #all(): PeerSource[] {
    return [...this.#main.values(), ...this.#second.values()];
  }
}
