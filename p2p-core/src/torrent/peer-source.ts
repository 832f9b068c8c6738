/** The common interface of peer sources: trackers, the DHT and local discovery. */
import type { Address } from '../host/host.ts';
import type { TrackerStatus } from './status.ts';

/** The torrent, as a peer source sees it. */
export interface SourceFeed {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  readonly listenPort: number;
  onPeers(peers: readonly Address[], origin?: PeerOrigin): void;
  totals(): SourceTotals;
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
  /** Called when the download completes. */
  completed(): void;
  /** Stops the source. It may make a brief attempt to announce that we are leaving. */
  stop(): Promise<void>;
}

export interface PeerSourceKind {
  /** Public sources are open to anyone, so private torrents must not use them. */
  readonly isPublic: boolean;
  readonly start: (feed: SourceFeed) => PeerSource;
}

/** Starts the allowed kinds that are not in `running`. A private torrent uses only its trackers (BEP 27). */
export function updateSources(
  running: Map<PeerSourceKind, PeerSource>,
  kinds: readonly PeerSourceKind[],
  feed: Parameters<PeerSourceKind['start']>[0],
  isPrivate: boolean,
): void {
  for (const kind of kinds) {
    const started = running.get(kind);
    const isAllowed = !kind.isPublic || !isPrivate;
    const onPeers: SourceFeed['onPeers'] = (peers, origin) =>
      feed.onPeers(peers, { ...origin, isPublic: kind.isPublic });
    if (isAllowed && started === undefined) running.set(kind, kind.start({ ...feed, onPeers }));
    // A magnet can turn out to be private when its metadata arrives.
    if (!isAllowed && started !== undefined) {
      running.delete(kind);
      void started.stop();
    }
  }
}
