/** Collects a torrent's statistics for its status, its peer sources and its resume state. */

import type { Address, Clock } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import type { Peer } from './peers/peer.ts';
import type { PeerSource, SourceTotals } from './peers/peer-source.ts';
import type { Swarm } from './peers/swarm.ts';
import type { Transfer } from './peers/transfer.ts';
import type { TorrentState, TorrentStatus } from './status.ts';
import type { LocalContent } from './storage/local-content.ts';
import type { SnapshotExtras } from './storage/piece-store-types.ts';
import type { TorrentOptions } from './torrent-options.ts';

const MAX_SAVED_PEERS = 200;

export interface StatsComponents {
  readonly clock: Clock;
  readonly content: LocalContent;
  readonly swarm: Swarm;
  /** Returns undefined while no transfer is running. */
  readonly transfer: () => Transfer | undefined;
  readonly sources: () => readonly PeerSource[];
}

export class TorrentStats {
  readonly #parts: StatsComponents;
  readonly #options: TorrentOptions;

  constructor(components: StatsComponents, options: TorrentOptions) {
    this.#parts = components;
    this.#options = options;
  }

  /**
   * `peers` is a getter, because waiters check the status after every piece and few of them need it. Copy the
   * result to keep it.
   */
  lazyStatus(state: TorrentState, error: TorrentStatus['error']): TorrentStatus {
    const { clock, content } = this.#parts;
    const { info, store, sizeBytes = 0, earlier } = content;
    const bytes = { have: store?.have.bytes ?? 0, total: store?.have.wantedBytes ?? sizeBytes };
    const share = store?.have.isComplete ? 1 : bytes.have / Math.max(1, bytes.total);
    const transfer = this.#parts.transfer();
    const nowMs = clock.now();
    const totals = this.totals();
    const countPeers = () => this.#peerCounts();
    return {
      infoHash: toHex(this.#options.infoHash),
      name: info?.name ?? this.#options.displayName,
      state,
      error,
      warning: content.warning,
      progress: state === 'checking' ? content.checkProgress : share,
      pieces: {
        have: store?.have.count ?? 0,
        total: store?.have.wanted.count ?? info?.pieceCount ?? 0,
        storing: transfer?.downloads.storing ?? 0,
      },
      bytes,
      downloadedBytes: earlier.downloadedBytes + totals.downloadedBytes,
      downloadedBytesThisRun: totals.downloadedBytes,
      uploadedBytes: earlier.uploadedBytes + totals.uploadedBytes,
      wastedBytes: transfer?.downloads.wastedBytes ?? 0,
      corruptBytes: transfer?.downloads.corruptBytes ?? 0,
      downloadBytesPerSecond: transfer?.downloads.meter.bytesPerSecond(nowMs) ?? 0,
      uploadBytesPerSecond: transfer?.uploads.meter.bytesPerSecond(nowMs) ?? 0,
      get peers() {
        return countPeers();
      },
      trackers: this.#parts.sources().flatMap((source) => source.trackers?.() ?? []),
      webSeeds: this.#parts.sources().flatMap((source) => source.webSeeds?.() ?? []),
    };
  }

  /** Whether the piece is verified and on disk. */
  hasPiece(index: number): boolean {
    return this.#parts.content.store?.have.has(index) ?? false;
  }

  /** The peers that send us data now, fastest first. `address` has the listening port, if that is known. */
  senders(): { address: Address; bytesPerSecond: number }[] {
    const nowMs = this.#parts.clock.now();
    return [...this.#parts.swarm.peers]
      .map((peer) => ({
        address: peer.listenAddress ?? peer.address,
        bytesPerSecond: peer.download.meter.peek(nowMs),
      }))
      .filter(({ bytesPerSecond }) => bytesPerSecond > 0)
      .sort((a, b) => b.bytesPerSecond - a.bytesPerSecond);
  }

  /** The peers that want our data, first in the queue first. `reason` says why each is served or waits. */
  uploadQueue() {
    const nowMs = this.#parts.clock.now();
    return (this.#parts.transfer()?.explainChoking() ?? []).map(({ peer, reason }) => ({
      address: peer.creditAddress,
      isServed: !peer.upload.amChoking,
      reason,
      bytesPerSecond: peer.upload.meter.peek(nowMs),
    }));
  }

  /** The connected peers and web seeds. Rates are in bytes per second, and `share` is the part that a peer has. */
  peers() {
    const nowMs = this.#parts.clock.now();
    return [...this.#parts.swarm.peers].map((peer) => ({
      address: peer.listenAddress ?? peer.address,
      share: peer.isSeed
        ? 1
        : (peer.download.picks?.has.count ?? 0) / (this.#parts.content.info?.pieceCount ?? 1),
      downloadRate: peer.downloadRate(nowMs),
      uploadRate: peer.uploadRate(nowMs),
      quietMs: nowMs - peer.lastPayloadMs,
    }));
  }

  totals(): SourceTotals {
    const { sizeBytes, store } = this.#parts.content;
    const transfer = this.#parts.transfer();
    return {
      uploadedBytes: transfer?.uploads.meter.total ?? 0,
      downloadedBytes: transfer?.downloads.meter.total ?? 0,
      leftBytes: sizeBytes && sizeBytes - (store?.have.bytes ?? 0),
    };
  }

  /** Returns the totals and peers to save in the resume state. */
  snapshotExtras(): SnapshotExtras {
    const { content, swarm } = this.#parts;
    const totals = this.totals();
    return {
      uploadedBytes: content.earlier.uploadedBytes + totals.uploadedBytes,
      downloadedBytes: content.earlier.downloadedBytes + totals.downloadedBytes,
      peers: swarm.book.addressesToSave(MAX_SAVED_PEERS),
    };
  }

  #peerCounts(): TorrentStatus['peers'] {
    const { swarm } = this.#parts;
    return {
      connected: swarm.peers.size,
      seeds: this.#countPeers((peer) => peer.isSeed),
      useful: this.#countPeers((peer) => (peer.download.picks?.interesting ?? 0) > 0),
      unchoked: this.#countPeers((peer) => !peer.upload.amChoking),
      known: swarm.book.size,
      failed: swarm.book.countFailed(),
      banned: swarm.countBanned(),
    };
  }

  #countPeers(fits: (peer: Peer) => boolean): number {
    let count = 0;
    for (const peer of this.#parts.swarm.peers) if (fits(peer)) count++;
    return count;
  }
}
