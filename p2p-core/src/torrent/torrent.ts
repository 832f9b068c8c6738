/**
 * One torrent of a node: finds peers, learns what the content is, fetches it, serves it.
 *
 * `Swarm` holds its peers, `ExtensionRouter` runs its wire extensions, `LocalContent` knows what is on disk, and `Transfer`
 * fetches and serves. States: checking → (metadata → checking →) downloading → seeding; `error` when the disk fails, which
 * `resume` leaves again; `stopped` at the end.
 */
import type { Address, HostError, Timer } from '../host/host.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import { encodeHaves, type Handshake } from '../wire/peer-messages.ts';
import { Checkpoints } from './checkpoints.ts';
import { ExtensionRouter } from './extensions/router.ts';
import { Figures } from './figures.ts';
import { type Greeting, greet, sendExtensions } from './greeting.ts';
import { LocalContent } from './local-content.ts';
import { Peer, type PeerSwarm } from './peer.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { PeerSource, PeerSourceKind } from './peer-source.ts';
import type { PieceStore } from './piece-store.ts';
import type { ContentChange } from './piece-store-types.ts';
import { RateLimit, TokenBucket } from './rate.ts';
import {
  contentChanged,
  contentExists,
  contentLost,
  diskError,
  readFailure,
  TorrentError,
  type TorrentState,
  type TorrentStatus,
} from './status.ts';
import { Swarm, type SwarmEvents } from './swarm.ts';
import type { TorrentComponents, TorrentOptions } from './torrent-options.ts';
import { Transfer } from './transfer.ts';
import { Waiters } from './waiters.ts';

const TICK_MS = 1_000;
/** How often it looks for connections that it does not need, or that are silent. */
const LOOK_MS = 5_000;

export class Torrent implements PeerSwarm {
  readonly infoHash: Uint8Array;
  readonly extensions: ExtensionRouter;
  readonly #parts: TorrentComponents;
  readonly #options: TorrentOptions;
  readonly #content: LocalContent;
  readonly #swarm: Swarm;
  readonly #figures: Figures;
  readonly #checkpoints: Checkpoints;
  readonly #uploadLimit: RateLimit;
  readonly #downloadLimit: RateLimit;
  readonly #waiters = new Waiters(() => this.status());
  #state: TorrentState = 'checking';
  #error: TorrentStatus['error'];
  #transfer: Transfer | undefined;
  #transferSinceMs = 0;
  readonly #sources = new Map<PeerSourceKind, PeerSource>();
  #tickTimer: Timer | undefined;
  #nextLookMs = 0;
  /** Whether it takes peers: from the first need of them on. */
  #hasMetPeers = false;
  /** Never rejects. */
  #beginning: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(components: TorrentComponents, options: TorrentOptions) {
    const { host } = components;
    const nowMs = host.clock.now();
    this.infoHash = options.infoHash;
    this.#parts = components;
    this.#options = options;
    this.#content = new LocalContent(host, options);
    this.#checkpoints = new Checkpoints({
      clock: host.clock,
      save: (isLast) => this.#checkpoint(isLast),
      onError: (error) => {
        if (error instanceof TorrentError) this.#giveUp(error);
        else if (this.#stopping === undefined) this.#onDiskError(error as HostError);
      },
    });
    const own = new TokenBucket(options.uploadBytesPerSecond, nowMs);
    this.#uploadLimit = new RateLimit(components.uploadLimit, own);
    this.#downloadLimit = new RateLimit(
      components.downloadLimit,
      new TokenBucket(options.downloadBytesPerSecond, nowMs),
    );
    const events: SwarmEvents = {
      isOpen: () => this.#isOpenToPeers(),
      isConnecting: () => this.#isOpenToPeers() && this.#state !== 'error',
      isSeeding: () => this.#state === 'seeding',
      makePeer: (connection) => new Peer(this, connection, host.clock.now()),
      onJoined: (peer) => this.#introduce(peer),
      onLeft: (peer) => this.#left(peer),
    };
    this.extensions = new ExtensionRouter(components.extensions, {
      host,
      infoHash: options.infoHash,
      info: () => this.#content.info,
      provideInfo: (infoBytes) => this.#onInfo(infoBytes),
    });
    const { peerId, supports } = components;
    const { infoHash, maxPeers } = options;
    this.#swarm = new Swarm({ host, events }, { infoHash, peerId, supports, maxPeers });
    this.#figures = new Figures(
      {
        clock: host.clock,
        content: this.#content,
        swarm: this.#swarm,
        transfer: () => this.#transfer,
        sources: () => [...this.#sources.values()],
      },
      options,
    );
    this.#remember(options.peers);
  }

  get info(): TorrentInfo | undefined {
    return this.#content.info;
  }

  status(): TorrentStatus {
    return this.#figures.status(this.#state, this.#error);
  }

  /**
   * Resolves with the first status that fulfils `condition`, which is tried at every change of state, every
   * piece, and every second. Rejects with a TorrentError if the torrent fails or stops first.
   */
  waitFor(condition: (status: TorrentStatus) => boolean): Promise<TorrentStatus> {
    return this.#waiters.add(condition);
  }

  /** Tells of peers at these addresses; they are connected to as there is room. */
  addPeers(addresses: readonly Address[]): void {
    this.#remember(addresses);
    this.#swarm.connect();
  }

  /** A connection has shaken hands for this torrent: gives its peer, or the reason why it is not taken. */
  welcome(connection: PeerConnection, handshake: Handshake): Peer | string {
    return this.#swarm.welcome(connection, handshake);
  }

  /** Begins; to be called once. Failures show in the status. */
  start(): void {
    this.#tickTimer = this.#parts.host.clock.setTimer(TICK_MS, () => this.#tick());
    this.#beginning = this.#guard(() => this.#begin());
  }

  /** Goes on after an error, once its cause is removed. Without an error it does nothing. */
  resume(): void {
    if (this.#state !== 'error' || this.#stopping !== undefined) return;
    this.#error = undefined;
    if (this.#transfer === undefined) {
      this.#setState('checking');
      this.#beginning = this.#guard(() => this.#begin());
      return;
    }
    this.#setState(this.#transfer.picker.isComplete ? 'seeding' : 'downloading');
    this.#transfer.downloads.resume();
    this.#swarm.connect();
  }

  /** Says goodbye, saves what a restart needs, closes. Resolves when nothing is left. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Stops, and forgets the resume state; content stays. */
  async remove(): Promise<void> {
    await this.stop();
    await this.#content.forget();
  }

  async #begin(): Promise<void> {
    await this.#content.lock();
    if (this.#content.info === undefined) await this.#content.recallInfo();
    if (this.#stopping !== undefined) return;
    if (this.#content.info !== undefined) return this.#open(this.#content.info);
    const peers = await this.#content.recallPeers();
    if (this.#stopping !== undefined) return;
    this.#remember(peers);
    this.#setState('metadata');
    this.#hasMetPeers = true;
    this.#startSources();
    this.#swarm.connect();
  }

  async #open(info: TorrentInfo): Promise<void> {
    this.#setState('checking');
    const store = await this.#content.open(info, {
      onPeers: (peers) => this.#remember(peers),
      onProgress: () => this.#waiters.tell(),
      isCancelled: () => this.#stopping !== undefined,
      extras: () => this.#figures.toRemember(),
    });
    if (store === undefined || this.#stopping !== undefined) return;
    this.#checkpoints.changed();
    this.#beginTransfer(info, store);
  }

  #beginTransfer(info: TorrentInfo, store: PieceStore): void {
    const { host } = this.#parts;
    this.#transferSinceMs = host.clock.now();
    this.#transfer = new Transfer({
      host,
      info,
      store,
      chokePolicy: this.#parts.chokePolicy,
      suggests: this.#options.suggests,
      uploadLimit: this.#uploadLimit,
      downloadLimit: this.#downloadLimit,
      peers: this.#swarm.peers,
      events: {
        onPiece: () => {
          this.#checkpoints.changed();
          this.#waiters.tell();
        },
        onComplete: () => void this.#guard(() => this.#onComplete()),
        onCulprit: (peer) => this.#swarm.ban(peer, 'The peer sent a corrupt piece.'),
        onStoreError: (error) => void this.#guard(() => this.#onStoreError(error)),
      },
    });
    this.#setState(this.#transfer.picker.isComplete ? 'seeding' : 'downloading');
    for (const peer of this.#swarm.peers) {
      // Told when they connected that we have nothing, and know nothing.
      peer.connection.sendBytes(encodeHaves([...store.have]));
      sendExtensions(peer, this.#greeting());
      this.#transfer.join(peer);
    }
    this.#hasMetPeers = true;
    this.#startSources();
    this.#swarm.connect();
    // At once: until then the new files have no recorded identity.
    this.#checkpoints.tick(host.clock.now());
  }

  async #stop(): Promise<void> {
    this.#tickTimer?.cancel();
    const goodbyes = [...this.#sources.values()].map((source) => source.stop().catch(() => undefined));
    this.#swarm.closeAll('The torrent was stopped.');
    this.#transfer?.close();
    await this.#beginning;
    await this.#transfer?.downloads.close();
    // Also before it is forgotten, so that the content survives a loss of power.
    if (this.#transfer !== undefined) await this.#checkpoints.saveLast();
    await this.#content.close();
    await this.#checkpoints.settled();
    await Promise.all(goodbyes);
    if (this.#state !== 'error') this.#setState('stopped');
    this.#waiters.tell();
  }

  /** Runs what may fail on the world; a failure becomes the torrent's error. */
  async #guard(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#stopping === undefined) this.#fail(error as Error & { code?: string });
    }
  }

  #fail(error: Error & { code?: string }): void {
    this.#error = { code: error.code ?? 'internal', message: error.message };
    this.#setState('error');
  }

  #setState(state: TorrentState): void {
    this.#state = state;
    this.#waiters.tell();
  }

  /** Starts the sources that the torrent may use. The peers of a private torrent come from its trackers only (BEP 27). */
  #startSources(): void {
    const { peerId, listenPort, sources } = this.#parts;
    const feed = {
      infoHash: this.infoHash,
      peerId,
      listenPort,
      onPeers: (peers: readonly Address[], { isFirstHand } = { isFirstHand: false }) => {
        if (isFirstHand)
          for (const peer of peers) this.#swarm.book.retrySoon(peer, this.#parts.host.clock.now());
        this.addPeers(peers);
      },
      totals: () => this.#figures.totals(),
    };
    for (const kind of sources) {
      const started = this.#sources.get(kind);
      const isAllowed = !kind.isPublic || this.#content.info?.private !== true;
      if (isAllowed && started === undefined) this.#sources.set(kind, kind.start(feed));
      // A magnet does not tell that its torrent is private.
      if (!isAllowed && started !== undefined) {
        this.#sources.delete(kind);
        void started.stop();
      }
    }
  }

  #tick(): void {
    const { clock } = this.#parts.host;
    const nowMs = clock.now();
    this.#tickTimer = clock.setTimer(TICK_MS, () => this.#tick());
    if (nowMs >= this.#nextLookMs) {
      this.#nextLookMs = nowMs + LOOK_MS;
      for (const peer of this.#swarm.peers) peer.connection.tick(nowMs);
      if (this.#state === 'seeding') {
        this.#leaveSeeds();
        // Notices files that changed.
        this.#checkpoints.changed();
      }
    }
    this.#transfer?.tick(nowMs);
    this.extensions.tick(nowMs);
    this.#swarm.connect();
    this.#checkpoints.tick(nowMs);
    this.#waiters.tell();
  }

  #remember(addresses: readonly Address[]): void {
    for (const address of addresses) this.#swarm.book.add(address);
  }

  #isOpenToPeers(): boolean {
    return this.#stopping === undefined && this.#hasMetPeers;
  }

  #introduce(peer: Peer): void {
    greet(peer, this.#greeting(), this.#transfer?.store.have);
    this.#transfer?.join(peer);
  }

  #greeting(): Greeting {
    const { supports, clientName, listenPort, dhtPort } = this.#parts;
    return { supports, clientName, listenPort, dhtPort, extensions: this.extensions };
  }

  #left(peer: Peer): void {
    this.extensions.onPeerLeft(peer);
    this.#transfer?.leave(peer);
  }

  get transfer(): Transfer | undefined {
    return this.#transfer;
  }

  onInterest(): void {
    this.#transfer?.fillSlots();
  }

  onListening(peer: Peer): void {
    this.#swarm.noteListening(peer);
  }

  onDhtNode(address: Address): void {
    if (this.#content.info?.private !== true) this.#parts.onDhtNode(address);
  }

  onClosed(peer: Peer, _reason: string, readError?: HostError): void {
    this.#swarm.closed(peer);
    if (readError !== undefined && this.#stopping === undefined)
      void this.#guard(() => this.#onReadError(readError));
  }

  ban(peer: Peer, reason: string): void {
    this.#swarm.ban(peer, reason);
  }

  #onInfo(infoBytes: Uint8Array): void {
    let info: TorrentInfo;
    try {
      info = this.#content.learn(infoBytes);
    } catch (error) {
      this.#fail(error as Error);
      return;
    }
    this.#beginning = this.#guard(() => this.#open(info));
  }

  /** All pieces were stored. The files are checked once more, since another program may have changed them. */
  async #onComplete(): Promise<void> {
    // A disk tells of some errors only then.
    await this.#checkpoints.saveLast();
    if (!this.#isDownloaded) return;
    const { store } = this.#transfer!;
    // Reading everything back is worth a tenth of the time that the download took.
    const tookMs = this.#parts.host.clock.now() - this.#transferSinceMs;
    let change = await store.look({ rereads: store.rereadMs < tookMs / 10, proves: true });
    while (change !== undefined || (await store.lacksSomething())) {
      this.#onChange(change);
      if (!this.#isDownloaded) return;
      if (await store.lacksSomething()) await this.#createFiles();
      if (!this.#isDownloaded) return;
      change = await store.look({});
    }
    if (!this.#isDownloaded) return;
    this.#error = undefined;
    for (const source of this.#sources.values()) source.completed();
    this.#leaveSeeds();
    this.#setState('seeding');
  }

  get #isDownloaded(): boolean {
    return this.#state === 'downloading' && this.#transfer?.picker.isComplete === true;
  }

  /** They would only take the places of peers that want something. */
  #leaveSeeds(): void {
    for (const peer of this.#swarm.peers)
      if (peer.isSeed) peer.connection.close('Both sides have everything.');
  }

  async #checkpoint(isLast: boolean): Promise<void> {
    if (this.#transfer === undefined) return;
    const seeks = this.#state === 'seeding';
    this.#onChange(await this.#content.checkpoint(() => this.#figures.toRemember(), { seeks, isLast }));
  }

  /** Another program changed files. A download fetches the lost pieces again; a seed continues with the others. */
  #onChange(change: ContentChange | undefined): void {
    if (change === undefined || this.#state === 'error') return;
    const { files, lost, restored, foreign, readError } = change;
    if (lost.length + restored.length + foreign.length === 0) return;
    if (this.#state !== 'seeding') {
      if (this.#stopping !== undefined) return;
      if (foreign.length > 0) {
        this.#giveUp(contentExists(foreign));
      } else if (readError !== undefined) {
        this.#giveUp(readFailure(readError));
      } else if (lost.length > 0) {
        this.#error = contentChanged(files, lost.length);
        this.#transfer!.refetch(lost);
      }
    } else {
      const { have } = this.#transfer!.store;
      this.#error = have.isFull ? undefined : contentLost(files, have);
      // Connected peers believe that we have what we had. They learn the truth when they connect again.
      for (const peer of this.#swarm.peers) peer.connection.close('Some of the content changed.');
    }
    this.#waiters.tell();
  }

  /** Stops writing: the files are another program's, or the disk failed. `resume` checks all files again. */
  #giveUp(error: TorrentError): void {
    const transfer = this.#transfer!;
    this.#transfer = undefined;
    transfer.close();
    void transfer.downloads.close();
    this.#fail(error);
    this.#swarm.closeAll('The content cannot be written.');
  }

  /** A block could not be read: the disk fails, or it was not there, perhaps for a moment only. */
  async #onReadError(error: HostError): Promise<void> {
    this.#onChange(await this.#transfer!.store.look({}));
    // After a loss this may be a late answer to an earlier request.
    if (this.#error === undefined && this.#stopping === undefined && error.code !== 'not-found')
      throw readFailure(error);
  }

  /** Nothing is stored until this is settled. A file that was removed is created again if its folder is there. */
  async #onStoreError(error: HostError | TorrentError): Promise<void> {
    if (this.#transfer === undefined) return;
    const { downloads, store } = this.#transfer;
    downloads.pause();
    if (error instanceof TorrentError) return this.#giveUp(error);
    if (
      error.code !== 'not-found' ||
      (await this.#parts.host.files.stat(this.#options.contentRoot)) === undefined
    )
      return this.#onDiskError(error);
    this.#onChange(await store.look({}));
    if (this.#state !== 'downloading') return;
    await this.#createFiles();
  }

  /** Restores names and lengths of files that another program removed or changed. */
  async #createFiles(): Promise<void> {
    const { downloads, store } = this.#transfer!;
    downloads.pause();
    try {
      await store.createFiles(() => this.#figures.toRemember());
      if (this.#state === 'downloading') downloads.resume();
    } catch (error) {
      if (!(error instanceof TorrentError)) throw error;
      this.#giveUp(error);
    }
  }

  #onDiskError(error: HostError): void {
    this.#transfer?.downloads.pause();
    this.#fail(diskError(error));
  }
}
