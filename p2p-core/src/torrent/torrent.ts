/**
 * One torrent of a node. `Swarm` holds its peers, `ExtensionRouter` runs its wire extensions, `LocalContent`
 * manages its files, and `Transfer` downloads and uploads.
 *
 * States: checking → (metadata → checking →) downloading → seeding → stopped. A failure leads to `error`, and
 * `resume` recovers from it.
 */
import type { Address, HostError } from '../host/host.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import { encodeHaves, type Handshake } from '../wire/peer-messages.ts';
import { Checkpoints } from './checkpoints.ts';
import { ExtensionRouter } from './extensions/router.ts';
import { type Greeting, greet, sendExtensions } from './greeting.ts';
import { LocalContent } from './local-content.ts';
import { Peer, type PeerSwarm } from './peer.ts';
import type { PeerConnection } from './peer-connection.ts';
import { type PeerOrigin, type PeerSource, type PeerSourceKind, updateSources } from './peer-source.ts';
import type { PieceStore } from './piece-store.ts';
import type { ContentChange } from './piece-store-types.ts';
import { RateLimit, type RateLimits, TokenBucket } from './rate.ts';
import { runFinalCheck } from './rechecks.ts';
import { TorrentStats } from './stats.ts';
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
import { Ticker } from './ticker.ts';
import type { TorrentComponents, TorrentOptions } from './torrent-options.ts';
import { Transfer } from './transfer.ts';
import { Waiters } from './waiters.ts';

export class Torrent implements PeerSwarm {
  readonly infoHash: Uint8Array;
  readonly extensions: ExtensionRouter;
  readonly #parts: TorrentComponents;
  readonly #options: TorrentOptions;
  readonly #content: LocalContent;
  readonly #swarm: Swarm;
  readonly #stats: TorrentStats;
  readonly #checkpoints: Checkpoints;
  readonly #uploadLimit: RateLimit;
  readonly #downloadLimit: RateLimit;
  readonly #waiters = new Waiters(() => this.#stats.lazyStatus(this.#state, this.#error));
  #state: TorrentState = 'checking';
  #error: TorrentStatus['error'];
  #transfer: Transfer | undefined;
  #transferSinceMs = 0;
  readonly #sources = new Map<PeerSourceKind, PeerSource>();
  readonly #ticker: Ticker;
  /** Set once the torrent starts to fetch metadata or transfer pieces. */
  #acceptsPeers = false;
  /** The startup work that `stop` waits for. Never rejects. */
  #starting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(components: TorrentComponents, options: TorrentOptions) {
    const { host } = components;
    const nowMs = host.clock.now();
    this.infoHash = options.infoHash;
    this.#parts = components;
    this.#options = options;
    this.#content = new LocalContent(host, options);
    this.#ticker = new Ticker(host.clock, (nowMs, isCheckDue) => this.#tick(nowMs, isCheckDue));
    this.#checkpoints = new Checkpoints({
      clock: host.clock,
      save: (isLast) => this.#checkpoint(isLast),
      onError: (error) => {
        if (error instanceof TorrentError) this.#abortTransfer(error);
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
      makePeer: (connection) => new Peer(this, connection, host.clock.now(), components.claimMemory),
      onJoined: (peer) => this.#introduce(peer),
      onLeft: (peer) => this.#left(peer),
    };
    this.extensions = new ExtensionRouter(components.extensions, {
      host,
      infoHash: options.infoHash,
      info: () => this.#content.info,
      peers: () => this.#swarm.peers,
      addPeers: (addresses) => this.addPeers(addresses),
      provideInfo: (infoBytes) => this.#onInfo(infoBytes),
    });
    const { peerId, supports } = components;
    this.#swarm = new Swarm({ ...components, events }, { infoHash: options.infoHash, peerId, supports });
    this.#stats = new TorrentStats(
      {
        clock: host.clock,
        content: this.#content,
        swarm: this.#swarm,
        transfer: () => this.#transfer,
        sources: () => [...this.#sources.values()],
      },
      options,
    );
    this.#addToBook(options.peers);
  }

  get info(): TorrentInfo | undefined {
    return this.#content.info;
  }

  status(): TorrentStatus {
    return { ...this.#stats.lazyStatus(this.#state, this.#error) };
  }

  /** The pieces on disk, and the peers that send data. */
  get detail(): Pick<TorrentStats, 'hasPiece' | 'senders'> {
    return this.#stats;
  }

  /**
   * Resolves with the first status that meets `condition`. Checks after each state change, after each piece,
   * and at least every 5 s. Rejects with a TorrentError if the torrent fails or stops first.
   */
  waitFor(condition: (status: TorrentStatus) => boolean): Promise<TorrentStatus> {
    return this.#waiters.add(condition);
  }

  /** Adds peer addresses and connects to them. `isFirstHand` says that they are up, which ends any back-off. */
  addPeers(addresses: readonly Address[], { isFirstHand, isPublic }: PeerOrigin = {}): void {
    if (isFirstHand)
      for (const peer of addresses) this.#swarm.book.retrySoon(peer, this.#parts.host.clock.now());
    this.#addToBook(addresses, isPublic);
    this.#swarm.connect();
  }

  /** Changes this torrent's own rate limits at once. */
  setLimits(limits: RateLimits): void {
    this.#uploadLimit.setOwnRate(limits.uploadBytesPerSecond, this.#parts.host.clock.now());
    this.#downloadLimit.setOwnRate(limits.downloadBytesPerSecond, this.#parts.host.clock.now());
    this.#transfer?.onLimitsChanged();
  }

  /** Handles a completed handshake. Returns the new peer, or the reason to reject it. */
  welcome(connection: PeerConnection, handshake: Handshake): Peer | string {
    return this.#swarm.welcome(connection, handshake);
  }

  /** Starts the torrent. Call it once. Failures appear in the status. */
  start(): void {
    this.#ticker.wake();
    this.#starting = this.#guard(() => this.#begin());
  }

  /** Continues after you have fixed the cause of an error. Does nothing outside the `error` state. */
  resume(): void {
    if (this.#state !== 'error' || this.#stopping !== undefined) return;
    this.#error = undefined;
    if (this.#transfer === undefined) {
      this.#setState('checking');
      this.#starting = this.#guard(() => this.#begin());
      return;
    }
    this.#setState(this.#transfer.picker.isComplete ? 'seeding' : 'downloading');
    this.#transfer.downloads.resume();
    this.#swarm.connect();
  }

  /** Notifies trackers, disconnects peers, saves the resume state and closes the files. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Stops the torrent and deletes its resume state. The content stays on disk. */
  async remove(): Promise<void> {
    await this.stop();
    await this.#content.forget();
  }

  async #begin(): Promise<void> {
    await this.#content.lock();
    if (this.#content.info === undefined) await this.#content.loadInfo();
    if (this.#stopping !== undefined) return;
    if (this.#content.info !== undefined) return this.#open(this.#content.info);
    const peers = await this.#content.loadPeers();
    if (this.#stopping !== undefined) return;
    this.#addToBook(peers);
    this.#setState('metadata');
    this.#acceptsPeers = true;
    this.#startSources();
    this.#swarm.connect();
  }

  async #open(info: TorrentInfo): Promise<void> {
    this.#setState('checking');
    const store = await this.#content.open(info, {
      onPeers: (peers) => this.#addToBook(peers),
      onProgress: () => this.#waiters.notify(),
      isCancelled: () => this.#stopping !== undefined,
      extras: () => this.#stats.snapshotExtras(),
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
      reputation: this.#parts.reputation,
      suggests: this.#options.suggests,
      uploadLimit: this.#uploadLimit,
      downloadLimit: this.#downloadLimit,
      pieceBudget: this.#parts.pieceBudget,
      longQueues: this.#parts.longQueues,
      peers: this.#swarm.peers,
      events: {
        onPiece: () => {
          this.#checkpoints.stored(info.pieceLength);
          this.#waiters.notify();
        },
        onComplete: () => void this.#guard(() => this.#onComplete()),
        onCulprit: (peer) => this.#swarm.ban(peer, 'The peer sent a corrupt piece.'),
        onStoreError: (error) => void this.#guard(() => this.#onStoreError(error)),
      },
    });
    this.#setState(this.#transfer.picker.isComplete ? 'seeding' : 'downloading');
    for (const peer of this.#swarm.peers) {
      // These peers connected before we knew our pieces and metadata, so update them.
      peer.connection.sendBytes(encodeHaves([...store.have]));
      sendExtensions(peer, this.#greeting(peer));
      this.#transfer.join(peer);
    }
    this.#acceptsPeers = true;
    this.#startSources();
    this.#swarm.connect();
    // Save now, to record the identities of the new files.
    this.#checkpoints.tick(host.clock.now());
  }

  async #stop(): Promise<void> {
    this.#ticker.stop();
    const sourceStops = [...this.#sources.values()].map((source) => source.stop().catch(() => undefined));
    this.#swarm.closeAll('The torrent was stopped.');
    this.#transfer?.close();
    await this.#starting;
    await this.#transfer?.downloads.close();
    // Save even if `remove` deletes the state next, because saving also flushes the content to disk.
    if (this.#transfer !== undefined) await this.#checkpoints.saveLast();
    await this.#content.close();
    await this.#checkpoints.settled();
    await Promise.all(sourceStops);
    if (this.#state !== 'error') this.#setState('stopped');
    this.#waiters.notify();
  }

  /** Runs `work`, and enters the `error` state if it fails. */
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
    this.#waiters.notify();
  }

  #startSources(): void {
    const { peerId, listenPort, sources } = this.#parts;
    const totals = () => this.#stats.totals();
    const feed = { infoHash: this.infoHash, peerId, listenPort, totals, onPeers: this.addPeers.bind(this) };
    updateSources(this.#sources, sources, feed, this.#content.info?.private === true);
  }

  #tick(nowMs: number, isCheckDue: boolean): boolean {
    if (isCheckDue) {
      for (const peer of this.#swarm.peers) peer.connection.tick(nowMs);
      if (this.#state === 'seeding') {
        this.#disconnectSeeds();
        // Request a checkpoint, because it also scans for changed files.
        this.#checkpoints.changed();
      }
    }
    this.#transfer?.tick(nowMs);
    this.extensions.tick(nowMs);
    this.#swarm.tick(nowMs);
    this.#checkpoints.tick(nowMs);
    this.#waiters.notify();
    return this.#state === 'seeding' && this.#swarm.peers.size === 0;
  }

  #addToBook(addresses: readonly Address[], isPublic = false): void {
    for (const address of addresses) this.#swarm.book.add(address, isPublic);
  }

  #isOpenToPeers(): boolean {
    return this.#stopping === undefined && this.#acceptsPeers;
  }

  #introduce(peer: Peer): void {
    this.#ticker.wake();
    this.#parts.reputation.ownAddress = { ...peer.connection.tcp.local, port: this.#parts.listenPort };
    greet(peer, this.#greeting(peer), this.#transfer?.store.have);
    this.#transfer?.join(peer);
  }

  #greeting(peer: Peer): Greeting {
    const { supports, clientName, portsFor } = this.#parts;
    const isPrivate = this.#content.info?.private === true;
    return { supports, clientName, isPrivate, ...portsFor(peer.address), extensions: this.extensions };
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
      info = this.#content.setInfo(infoBytes);
    } catch (error) {
      this.#fail(error as Error);
      return;
    }
    // Leave the public sources now, because checking the files can take minutes.
    this.#startSources();
    if (info.private) this.#swarm.book.forgetPublic();
    this.#starting = this.#guard(() => this.#open(info));
  }

  /** Runs the final check after the last piece, because another program may have changed the files. */
  async #onComplete(): Promise<void> {
    // Flush first, because some disk errors appear only during a flush.
    await this.#checkpoints.saveLast();
    if (!this.#isDownloaded) return;
    const { clock } = this.#parts.host;
    await runFinalCheck(clock, this.#transfer!.store, {
      tookMs: clock.now() - this.#transferSinceMs,
      isDownloaded: () => this.#isDownloaded,
      onChange: (change) => this.#onChange(change),
      createFiles: () => this.#createFiles(),
    });
    if (!this.#isDownloaded) return;
    this.#error = undefined;
    for (const source of this.#sources.values()) source.completed();
    this.#disconnectSeeds();
    this.#setState('seeding');
  }

  get #isDownloaded(): boolean {
    // Stopping cancels the final check.
    return !this.#stopping && this.#state === 'downloading' && this.#transfer?.picker.isComplete === true;
  }

  /** Two seeds have nothing to exchange, so free their connections for leeches. */
  #disconnectSeeds(): void {
    for (const peer of this.#swarm.peers) if (peer.isSeed) peer.connection.close('Both peers are seeds.');
  }

  async #checkpoint(isLast: boolean): Promise<void> {
    if (this.#transfer === undefined) return;
    const checkMissing = this.#state === 'seeding';
    this.#onChange(
      await this.#content.checkpoint(() => this.#stats.snapshotExtras(), { checkMissing, isLast }),
    );
  }

  /** Handles edits by other programs. A download fetches lost pieces again; a seed serves the rest. */
  #onChange(change: ContentChange | undefined): void {
    if (change === undefined || this.#state === 'error') return;
    const { files, lost, restored, foreign, readError } = change;
    if (lost.length + restored.length + foreign.length === 0) return;
    if (this.#state !== 'seeding') {
      if (this.#stopping !== undefined) return;
      if (foreign.length > 0) {
        this.#abortTransfer(contentExists(foreign));
      } else if (readError !== undefined) {
        this.#abortTransfer(readFailure(readError));
      } else if (lost.length > 0) {
        this.#error = contentChanged(files, lost.length);
        this.#transfer!.refetch(lost);
      }
    } else {
      const { have } = this.#transfer!.store;
      this.#error = have.isFull ? undefined : contentLost(files, have);
      // Disconnect, because the protocol cannot withdraw a `have`. Peers get the new bitfield on
      // reconnecting.
      for (const peer of this.#swarm.peers) peer.connection.close('Some of the content changed.');
    }
    this.#waiters.notify();
  }

  /** Aborts the transfer after a file conflict or a disk failure. `resume` checks the files again. */
  #abortTransfer(error: TorrentError): void {
    const transfer = this.#transfer!;
    this.#transfer = undefined;
    transfer.close();
    void transfer.downloads.close();
    this.#fail(error);
    this.#swarm.closeAll('The content cannot be written.');
  }

  /** Handles a failed read for an upload. Either the disk failed, or the data is missing, perhaps briefly. */
  async #onReadError(error: HostError): Promise<void> {
    this.#onChange(await this.#transfer!.store.scan({}));
    // Ignore the error if lost pieces are already reported: the read may have been for one of them.
    if (this.#error === undefined && this.#stopping === undefined && error.code !== 'not-found')
      throw readFailure(error);
  }

  /** Pauses downloads after a failed write. Recreates removed files if the content folder still exists. */
  async #onStoreError(error: HostError | TorrentError): Promise<void> {
    if (this.#transfer === undefined) return;
    const { downloads, store } = this.#transfer;
    downloads.pause();
    if (error instanceof TorrentError) return this.#abortTransfer(error);
    if (
      error.code !== 'not-found' ||
      (await this.#parts.host.files.stat(this.#options.contentRoot)) === undefined
    )
      return this.#onDiskError(error);
    this.#onChange(await store.scan({}));
    if (this.#state !== 'downloading') return;
    await this.#createFiles();
  }

  /** Recreates removed files and links, and restores file lengths that another program changed. */
  async #createFiles(): Promise<void> {
    const { downloads, store } = this.#transfer!;
    downloads.pause();
    try {
      await store.createFiles(() => this.#stats.snapshotExtras());
      if (this.#state === 'downloading') downloads.resume();
    } catch (error) {
      if (!(error instanceof TorrentError)) throw error;
      this.#abortTransfer(error);
    }
  }

  #onDiskError(error: HostError): void {
    this.#transfer?.downloads.pause();
    this.#fail(diskError(error));
  }
}
