/**
 * Coordinates a torrent's downloads, uploads and choking. It is created once the metadata is known and the
 * files have been checked.
 */
import type { Host, HostError } from '@skep/host';
import { pieceHashAt, type TorrentInfo } from '../../metainfo/index.ts';
import { isLocalhost } from '../../reputation/peer-name.ts';
import type { Reputation } from '../../reputation/reputation.ts';
import { Downloads } from '../download/downloads.ts';
import { Picker } from '../download/picker.ts';
import type { DepartedPeer } from '../download/picks.ts';
import type { PieceBudget } from '../download/piece-budget.ts';
import type { PiecePolicy } from '../download/piece-policy.ts';
import type { RateLimit } from '../rate.ts';
import type { TorrentError } from '../status.ts';
import type { PieceStore } from '../storage/piece-store.ts';
import { dataLengths } from '../storage/stored-pieces.ts';
import type { BlockPolicy } from '../upload/block-policy.ts';
import type { ChokePolicy } from '../upload/choke-policy.ts';
import { Choker, type UploadLoad } from '../upload/choker.ts';
import type { LongQueues } from '../upload/request-queue.ts';
import { BUFFERED_BYTES, Uploads } from '../upload/uploads.ts';
import { Haves } from './haves.ts';
import type { Peer } from './peer.ts';

/** Max number of pieces that are being fetched or stored. `PieceBudget` limits their memory. */
const MAX_BUFFERED_PIECES = 512;
/** Interval between checks for stalled peers. */
const CHECK_INTERVAL_MS = 2_000;
/**
 * A seed ignores reports about a peer for this long. Honest peers must trade before anybody reports them, while
 * colluders can report each other at once.
 */
const FIRST_REPORTS_MS = 60_000;

export interface TransferEvents {
  /** A piece was stored. */
  onPiece(): void;
  /** The last piece was stored. */
  onComplete(): void;
  /** The peer's address sent every block of a corrupt piece. */
  onCulprit(peer: Peer | DepartedPeer, piece: number): void;
  /** A piece could not be stored. `downloads.resume` retries it. */
  onStoreError(error: HostError | TorrentError): void;
}

export interface TransferComponents {
  readonly host: Host;
  readonly info: TorrentInfo;
  readonly store: PieceStore;
  readonly chokePolicy: ChokePolicy;
  readonly blockPolicy: BlockPolicy;
  readonly piecePolicy: PiecePolicy;
  readonly reputation: Reputation;
  /** Whether to suggest pieces while seeding. */
  readonly suggests: boolean;
  readonly uploadLimit: RateLimit;
  readonly downloadLimit: RateLimit;
  readonly pieceBudget: PieceBudget;
  readonly longQueues: LongQueues;
  /** All connected peers, including those that have not joined yet. */
  readonly peers: ReadonlySet<Peer>;
  readonly events: TransferEvents;
}

export class Transfer {
  readonly info: TorrentInfo;
  readonly store: PieceStore;
  readonly picker: Picker<Peer>;
  readonly downloads: Downloads<Peer>;
  readonly uploads: Uploads<Peer>;
  readonly #parts: TransferComponents;
  readonly #choker: Choker<Peer>;
  readonly #haves: Haves;
  readonly #startedMs: number;
  #nextCheckMs = 0;

  constructor(components: TransferComponents) {
    const { host, info, store, suggests, uploadLimit, downloadLimit, reputation, events } = components;
    const { clock, random, payload } = host;
    const budget = components.pieceBudget;
    this.#parts = components;
    this.#startedMs = clock.now();
    this.info = info;
    this.store = store;
    const allocate = (dataBytes: number, index: number) => {
      const piece = payload.allocatePiece(Math.max(dataBytes, pieceHashAt(info, index).length));
      // No peer is asked for the padding at the end, but the hash may cover it.
      if (piece.length > dataBytes)
        payload.fillPiece(piece, dataBytes, new Uint8Array(piece.length - dataBytes));
      return piece;
    };
    const picker = new Picker<Peer>(
      { clock, random, allocate, budget, have: store.have, policy: components.piecePolicy },
      {
        pieceCount: info.pieceCount,
        pieceLength: info.pieceLength,
        length: info.length,
        dataLengths: dataLengths(info),
        wanted: store.have.wanted,
        maxPieces: MAX_BUFFERED_PIECES,
      },
    );
    this.picker = picker;
    this.uploads = new Uploads({
      clock,
      random,
      info,
      store,
      availability: (index) => picker.availability(index),
      neighbours: (peer) => this.#choker.neighbours(peer),
      viewOf: (peer) => this.#choker.viewOf(peer),
      policy: components.blockPolicy,
      suggests,
      limit: uploadLimit,
      longQueues: components.longQueues,
      onSent: (peer, sent) => reputation.recordTransfer(peer.name, { sent }),
    });
    this.downloads = new Downloads({
      clock,
      picker,
      store,
      limit: downloadLimit,
      events: {
        onVerified: (index, contributors) => {
          for (const [{ owner }, received] of contributors)
            reputation.recordTransfer(owner.name, { received });
          this.#onVerified(index);
        },
        onCorrupt: (index, culprits) => {
          for (const peer of culprits) events.onCulprit(peer, index);
        },
        onStoreError: (error) => events.onStoreError(error),
      },
    });
    const subnetOf = ({ address, name }: Peer) =>
      isLocalhost(address.host) ? name : reputation.groupOf(address.host);
    this.#choker = new Choker(
      {
        random,
        subnetOf,
        policy: components.chokePolicy,
        setChoked: (peer, isChoked) =>
          isChoked ? this.uploads.choke(peer, !this.#choker.isStrict) : this.#unchoke(peer),
        setLimit: (peer, bytesPerSecond) => this.uploads.setLimit(peer, bytesPerSecond),
      },
      this.#uploadLoad(clock.now()),
    );
    this.#haves = new Haves({
      clock,
      peers: components.peers,
      hasRoom: () => this.#choker.freeSlots(clock.now()) > 0,
      rate: () => this.downloads.meter.bytesPerSecond(clock.now()),
    });
  }

  /** Adds a peer with the pieces that it has announced so far. Announce our pieces to it before this call. */
  join(peer: Peer): void {
    this.#haves.introduced(peer);
    this.#choker.add(peer, this.#parts.host.clock.now());
    peer.join(this);
    this.fillSlots();
  }

  leave(peer: Peer): void {
    this.#choker.remove(peer);
    this.uploads.drop(peer);
    this.downloads.removePeer(peer);
    this.fillSlots();
  }

  /** Keeps the upload slots full, but not overfull. Call this when a peer's interest changes. */
  fillSlots(): void {
    this.#choker.update(this.#parts.host.clock.now());
  }

  explainChoking() {
    return this.#choker.explain();
  }

  onLimitsChanged(): void {
    this.uploads.pumpAll();
    this.downloads.onLimitChanged();
  }

  /** Downloads pieces again that were lost from disk. */
  refetch(pieces: readonly number[]): void {
    for (const index of pieces) this.picker.vanished(index);
    for (const peer of this.#parts.peers) this.downloads.updateInterest(peer);
    this.downloads.fillAll();
  }

  /** Call this every second. */
  tick(nowMs: number): void {
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
      this.downloads.tick(nowMs);
      // `not-interested` is delayed until here, because most peers soon have a new piece.
      for (const peer of this.#parts.peers) this.downloads.updateInterest(peer);
    }
    // This comes before each look for free slots, or a peer that reads again would still look idle.
    for (const peer of this.#parts.peers) this.uploads.trackReads(peer, nowMs);
    this.#haves.tick(nowMs);
    const load = this.#uploadLoad(nowMs);
    if (this.#choker.tick(load, nowMs)) {
      this.#updatePriorities(nowMs);
      this.#choker.runRound(load, nowMs);
    }
    this.fillSlots();
    this.uploads.tick();
  }

  #uploadLoad(nowMs: number): UploadLoad {
    return {
      limit: this.#parts.uploadLimit.rateBytesPerSecond,
      measured: this.uploads.meter.bytesPerSecond(nowMs),
      isSeeding: this.picker.isComplete,
      // More slots would slow down the end of the first copy while it still waits in the kernel.
      hasSentCopy: this.store.have.isFull && this.uploads.meter.total >= this.info.length + BUFFERED_BYTES,
    };
  }

  /** Stops uploads and haves. Call `downloads.close` separately to wait for pending writes. */
  close(): void {
    this.uploads.close();
    this.#haves.close();
  }

  /** Connections from one address divide its credit, so that opening more of them gains nothing. */
  #updatePriorities(nowMs: number): void {
    const { peers, reputation } = this.#parts;
    const isSeeding = this.picker.isComplete;
    for (const [name, connections] of Map.groupBy(peers, (peer) => peer.name)) {
      const usesReports = !isSeeding || nowMs - connections[0]!.connectedMs >= FIRST_REPORTS_MS;
      const priority = reputation.priorityOf(name, { isSeeding, usesReports }) / connections.length;
      for (const peer of connections) peer.setUnchokePriority(priority);
    }
  }

  #unchoke(peer: Peer): void {
    // Send pending haves first, so that the peer can choose from all of our pieces.
    this.#haves.flush([peer]);
    this.uploads.unchoke(peer);
  }

  #onVerified(index: number): void {
    const { peers, events, piecePolicy, host } = this.#parts;
    const { have } = this.store;
    const progress = () => ({
      nowMs: host.clock.now(),
      startedMs: this.#startedMs,
      index,
      pieceCount: have.size,
      haveCount: have.count,
      has: (each: number) => have.has(each),
    });
    this.#haves.add(index);
    piecePolicy.onPiece?.(progress());
    events.onPiece();
    if (!this.picker.isComplete) return;
    piecePolicy.onComplete?.(progress());
    for (const peer of peers) this.downloads.updateInterest(peer);
    this.#haves.flush(peers);
    events.onComplete();
  }
}
