/**
 * What moves pieces between a torrent and its peers, there once the metadata is known and the files were
 * checked: brings together what is fetched, what is served, and who is served.
 */
import type { Host, HostError } from '../host/host.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import type { ChokePolicy } from './choke-policy.ts';
import { Choker } from './choker.ts';
import { Downloads } from './downloads.ts';
import { Haves } from './haves.ts';
import type { Peer } from './peer.ts';
import { Picker } from './picker.ts';
import type { PieceStore } from './piece-store.ts';
import type { RateLimit } from './rate.ts';
import type { TorrentError } from './status.ts';
import { Uploads } from './uploads.ts';

/** Payload held in memory while pieces are fetched and stored. */
const MAX_BUFFERED_BYTES = 256 * 1024 * 1024;
const MAX_BUFFERED_PIECES = 512;
/** How often it is looked after peers that do not deliver. */
const LOOK_MS = 2_000;

export interface TransferEvents {
  /** A piece was stored. */
  onPiece(): void;
  /** The last piece was. */
  onComplete(): void;
  /** The peer alone is to blame for a corrupt piece. */
  onCulprit(peer: Peer): void;
  /** Nothing more can be stored until `downloads.resume`. */
  onStoreError(error: HostError | TorrentError): void;
}

export interface TransferComponents {
  readonly host: Host;
  readonly info: TorrentInfo;
  readonly store: PieceStore;
  readonly chokePolicy: ChokePolicy;
  /** A seed suggests pieces. */
  readonly suggests: boolean;
  readonly uploadLimit: RateLimit;
  readonly downloadLimit: RateLimit;
  /** Those connected, joined or about to be. */
  readonly peers: ReadonlySet<Peer>;
  readonly events: TransferEvents;
}

export class Transfer {
  readonly info: TorrentInfo;
  readonly store: PieceStore;
  readonly picker: Picker<Peer>;
  readonly downloads: Downloads;
  readonly uploads: Uploads;
  readonly #parts: TransferComponents;
  readonly #choker: Choker<Peer>;
  readonly #haves: Haves;
  #nextLookMs = 0;

  constructor(components: TransferComponents) {
    const { host, info, store, suggests, uploadLimit, downloadLimit, events } = components;
    const { clock, random, payload } = host;
    const maxPieces = Math.floor(MAX_BUFFERED_BYTES / info.pieceLength);
    this.#parts = components;
    this.info = info;
    this.store = store;
    const picker = new Picker<Peer>(
      { random, allocate: (length) => payload.allocatePiece(length), have: store.have },
      {
        pieceCount: info.pieceCount,
        pieceLength: info.pieceLength,
        length: info.length,
        maxPieces: Math.max(2, Math.min(MAX_BUFFERED_PIECES, maxPieces)),
      },
    );
    this.picker = picker;
    this.uploads = new Uploads({ clock, random, info, store, picker, suggests, limit: uploadLimit });
    this.downloads = new Downloads({
      clock,
      picker,
      store,
      limit: downloadLimit,
      events: {
        onVerified: (index) => this.#onVerified(index),
        onCorrupt: (_index, culprits) => {
          for (const peer of culprits) events.onCulprit(peer);
        },
        onStoreError: (error) => events.onStoreError(error),
      },
    });
    this.#choker = new Choker(
      { random, policy: components.chokePolicy },
      { uploadBytesPerSecond: uploadLimit.rateBytesPerSecond },
    );
    this.#haves = new Haves({
      clock,
      peers: components.peers,
      hasRoom: () => this.#choker.hasRoom(clock.now()),
    });
  }

  /** The peer was told what we have; what it said so far counts from here on. */
  join(peer: Peer): void {
    this.#haves.introduced(peer);
    peer.join(this);
    this.fillSlots();
  }

  /** The peer's connection has ended. */
  leave(peer: Peer): void {
    this.#choker.gone(peer);
    this.uploads.drop(peer);
    this.downloads.removePeer(peer);
    this.fillSlots();
  }

  /** To be called when a peer has become interested, or no longer is. */
  fillSlots(): void {
    const { host, peers } = this.#parts;
    for (const peer of this.#choker.fill(peers, host.clock.now())) this.#unchoke(peer);
  }

  /** Pieces that were stored are gone: fetches them again. */
  refetch(pieces: readonly number[]): void {
    for (const index of pieces) this.picker.vanished(index);
    for (const peer of this.#parts.peers) this.downloads.updateInterest(peer);
    this.downloads.fillAll();
  }

  /** To be called every second. */
  tick(nowMs: number): void {
    const { peers } = this.#parts;
    if (nowMs >= this.#nextLookMs) {
      this.#nextLookMs = nowMs + LOOK_MS;
      this.downloads.tick(nowMs);
      // Not at once when nothing is left to want of a peer: most have something again a moment later.
      for (const peer of this.#parts.peers) {
        this.downloads.updateInterest(peer);
        this.uploads.noteTaken(peer, nowMs);
      }
    }
    this.#haves.tick(nowMs);
    this.uploads.tick();
    if (this.#choker.tick(peers, this.picker.isComplete, nowMs)) this.#applyChoking();
    this.fillSlots();
  }

  /** Nothing more is sent; what is being stored is `downloads` to end. */
  close(): void {
    this.uploads.close();
    this.#haves.close();
  }

  #applyChoking(): void {
    this.uploads.renewSuggestions();
    for (const peer of this.#parts.peers) {
      if (this.#choker.unchoked.has(peer)) this.#unchoke(peer);
      else this.uploads.choke(peer);
    }
  }

  #unchoke(peer: Peer): void {
    if (!peer.upload.amChoking) return;
    // It is about to ask: first it hears of everything that it can ask for.
    this.#haves.tell([peer]);
    this.uploads.unchoke(peer);
  }

  #onVerified(index: number): void {
    const { peers, events } = this.#parts;
    this.#haves.add(index);
    events.onPiece();
    if (!this.picker.isComplete) return;
    for (const peer of peers) this.downloads.updateInterest(peer);
    this.#haves.tell(peers);
    events.onComplete();
  }
}
