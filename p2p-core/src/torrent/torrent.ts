import type { Address, HostError } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import type { TorrentInfo } from '../metainfo/index.ts';
import { peerNameOf } from '../reputation/peer-name.ts';
import { encodeHaves, type Handshake } from '../wire/peer-messages.ts';
import { defaultPiecePolicy } from './download/piece-policy.ts';
import { ExtensionRouter } from './extensions/router.ts';
import { type Greeting, greet, sendExtensions } from './peers/greeting.ts';
import { HashExchange } from './peers/hash-exchange.ts';
import { Peer, type PeerSwarm } from './peers/peer.ts';
import type { PeerConnection } from './peers/peer-connection.ts';
import { type PeerOrigin, TorrentSources } from './peers/peer-source.ts';
import { Swarm, type SwarmEvents } from './peers/swarm.ts';
import { Transfer } from './peers/transfer.ts';
import { byteRate, RateLimit, type RateLimits } from './rate.ts';
import { TorrentStats } from './stats.ts';
import type { TorrentError, TorrentState, TorrentStatus } from './status.ts';
import { Checkpoints } from './storage/checkpoints.ts';
import { DiskProblems } from './storage/disk-problems.ts';
import { LocalContent } from './storage/local-content.ts';
import type { PieceStore } from './storage/piece-store.ts';
import { runFinalCheck } from './storage/rechecks.ts';
import { Ticker } from './ticker.ts';
import type { TorrentComponents, TorrentOptions } from './torrent-options.ts';
import { defaultBlockPolicy } from './upload/block-policy.ts';
import { defaultChokePolicy } from './upload/choke-policy.ts';
import { type Condition, Waiters } from './waiters.ts';

/**
 * One torrent of a node, from `Node.add`. Read its progress with `status`, or wait for a state with `waitFor`.
 *
 * States: checking → (metadata → checking →) downloading → seeding → stopped. A failure leads to `error`, and
 * `resume` recovers from it.
 *
 * @privateRemarks
 * `Swarm` holds its peers, `ExtensionRouter` runs its wire extensions, `LocalContent` manages its files, and
 * `Transfer` downloads and uploads.
 */
export class Torrent implements PeerSwarm {
  readonly infoHash: Uint8Array;
  readonly extensions: ExtensionRouter;
  readonly hashes: HashExchange;
  readonly #parts: TorrentComponents;
  readonly #options: TorrentOptions;
  readonly #content: LocalContent;
  readonly #swarm: Swarm;
  readonly #stats: TorrentStats;
  readonly #checkpoints: Checkpoints;
  readonly #problems: DiskProblems;
  readonly #uploadLimit: RateLimit;
  readonly #downloadLimit: RateLimit;
  readonly #waiters = new Waiters(() => this.#stats.lazyStatus(this.#state, this.#error));
  #state: TorrentState = 'checking';
  #error: TorrentStatus['error'];
  #transfer: Transfer | undefined;
  #transferSinceMs = 0;
  readonly #sources: TorrentSources;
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
    this.#content = new LocalContent(components, options);
    this.#ticker = new Ticker(host.clock, (nowMs, isCheckDue) => this.#tick(nowMs, isCheckDue));
    this.#checkpoints = new Checkpoints({
      clock: host.clock,
      save: (isLast) => this.#checkpoint(isLast),
      onError: (error) => this.#problems.onCheckpointError(error),
    });
    this.#problems = new DiskProblems({
      host,
      contentRoot: options.contentRoot,
      state: () => this.#state,
      isStopping: () => this.#stopping !== undefined,
      hasError: () => this.#error !== undefined,
      transfer: () => this.#transfer,
      extras: () => this.#stats.snapshotExtras(),
      warn: (error) => {
        this.#error = error;
        this.#waiters.notify();
      },
      fail: (error) => this.#fail(error),
      abort: (error) => this.#abortTransfer(error),
      disconnectAll: (reason) => {
        for (const peer of this.#swarm.peers) peer.connection.close(reason);
      },
    });
    const own = new TokenBucket(byteRate(options.uploadBytesPerSecond), nowMs);
    this.#uploadLimit = new RateLimit(components.uploadLimit, own);
    this.#downloadLimit = new RateLimit(
      components.downloadLimit,
      new TokenBucket(byteRate(options.downloadBytesPerSecond), nowMs),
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
      memory: components.extensionMemory,
      metadataLimit: components.metadataLimit,
      info: () => this.#content.info,
      peers: () => this.#swarm.peers,
      addPeers: (addresses) => this.addPeers(addresses),
      provideInfo: (infoBytes) => this.#onInfo(infoBytes),
    });
    const { peerId, supports } = components;
    const infoHashes = () => this.#content.infoHashes;
    this.#swarm = new Swarm({ ...components, events }, { infoHashes, peerId, supports });
    this.hashes = new HashExchange({ host, content: this.#content, peers: this.#swarm.peers });
    this.#sources = new TorrentSources(components.sources, {
      infoHash: options.infoHash,
      peerId,
      listenPort: components.listenPort,
      onPeers: this.addPeers.bind(this),
      totals: () => this.#stats.totals(),
      downloading: () =>
        this.#state === 'downloading' && !this.#stopping ? this.#content.originalInfo : undefined,
      welcome: this.welcome.bind(this),
      isBanned: (address) => components.reputation.isBanned(peerNameOf(address)),
    });
    this.#stats = new TorrentStats(
      {
        clock: host.clock,
        content: this.#content,
        swarm: this.#swarm,
        transfer: () => this.#transfer,
        sources: () => this.#sources.shown,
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

  /** The pieces on disk, and the connected peers. */
  get detail(): Pick<TorrentStats, 'hasPiece' | 'senders' | 'uploadQueue' | 'peers'> {
    return this.#stats;
  }

  /**
   * Resolves with the first status that has this state or meets this condition. Checks a condition after each
   * state change and piece, and at least every 5 s. Rejects with a TorrentError if the torrent fails or stops first.
   */
  waitFor(condition: Condition): Promise<TorrentStatus> {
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
    const hasMetadata = await this.#content.loadInfo();
    if (this.#stopping !== undefined) return;
    if (hasMetadata) return this.#open();
    const peers = await this.#content.loadPeers();
    if (this.#stopping !== undefined) return;
    this.#addToBook(peers);
    this.#setState('metadata');
    this.#findPeers();
    if (this.#content.info !== undefined) this.#openWhenComplete();
  }

  async #open(): Promise<void> {
    this.#setState('checking');
    const store = await this.#content.open({
      onPeers: (peers) => this.#addToBook(peers),
      onProgress: () => this.#waiters.notify(),
      isCancelled: () => this.#stopping !== undefined,
      extras: () => this.#stats.snapshotExtras(),
    });
    if (store === undefined || this.#stopping !== undefined) return;
    this.#checkpoints.changed();
    this.#beginTransfer(this.#content.info!, store);
  }

  #beginTransfer(info: TorrentInfo, store: PieceStore): void {
    const { host, policies } = this.#parts;
    this.#transferSinceMs = host.clock.now();
    this.#transfer = new Transfer({
      host,
      info,
      store,
      chokePolicy: policies.chokePolicy ?? defaultChokePolicy,
      blockPolicy: policies.blockPolicy ?? defaultBlockPolicy,
      piecePolicy: policies.piecePolicy ?? defaultPiecePolicy,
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
          this.#waiters.notifyOfPiece();
        },
        onComplete: () => void this.#guard(() => this.#onComplete()),
        onCulprit: (peer, piece) => {
          if (!this.#sources.excuses(peer.address, piece))
            this.#swarm.ban(peer, 'The peer sent a corrupt piece.');
        },
        onStoreError: (error) => void this.#guard(() => this.#problems.onStoreError(error)),
      },
    });
    this.#setState(this.#transfer.picker.isComplete ? 'seeding' : 'downloading');
    for (const peer of this.#swarm.peers) {
      // These peers connected before we knew our pieces and metadata, so update them.
      peer.connection.sendBytes(encodeHaves([...store.have]));
      sendExtensions(peer, this.#greeting(peer));
      this.#transfer.join(peer);
    }
    this.#findPeers();
    // Save now, to record the identities of the new files.
    this.#checkpoints.tick(host.clock.now());
  }

  async #stop(): Promise<void> {
    this.#ticker.stop();
    const sourcesStopped = this.#sources.stop();
    this.#swarm.closeAll('The torrent was stopped.');
    this.#transfer?.close();
    await this.#starting;
    await this.#transfer?.downloads.close();
    // Save even if `remove` deletes the state next, because saving also flushes the content to disk.
    if (this.#transfer !== undefined) await this.#checkpoints.saveLast();
    await this.#content.close();
    await this.#checkpoints.settled();
    await sourcesStopped;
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
    if (state === 'seeding' || (state === 'error' && !this.#transfer)) void this.#content.unlockFiles();
    this.#waiters.notify();
  }

  #findPeers(): void {
    const { infoHashes, info } = this.#content;
    this.#acceptsPeers = true;
    this.#parts.onInfoHashes(infoHashes);
    this.#sources.update(infoHashes, info?.private === true);
    this.#sources.tick(this.#parts.host.clock.now());
    this.#swarm.connect();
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
    this.hashes.tick();
    this.#sources.tick(nowMs);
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
    const { host, port } = peer.connection.tcp.local;
    // The connection to a web seed has no local address.
    if (port > 0) this.#parts.reputation.ownAddress = { host, port: this.#parts.listenPort };
    greet(peer, this.#greeting(peer), this.#transfer?.store.have);
    this.hashes.request(peer);
    this.#transfer?.join(peer);
  }

  #greeting(peer: Peer): Greeting {
    const { supports, clientName, portsFor } = this.#parts;
    const isPrivate = this.#content.info?.private === true;
    return { supports, clientName, isPrivate, ...portsFor(peer.address), extensions: this.extensions };
  }

  #left(peer: Peer): void {
    this.extensions.onPeerLeft(peer);
    this.hashes.onPeerLeft(peer);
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
      void this.#guard(() => this.#problems.onReadError(readError));
  }

  ban(peer: Peer, reason: string): void {
    this.#swarm.ban(peer, reason);
  }

  #onInfo(infoBytes: Uint8Array): void {
    void this.#guard(async () => {
      this.#content.setInfo(infoBytes);
      // Leave the public sources now, because checking the files can take minutes.
      this.#sources.update([], this.#content.info!.private);
      if (this.#content.info!.private) this.#swarm.book.forgetPublic();
      this.#openWhenComplete();
    });
  }

  #openWhenComplete(): void {
    this.hashes.fetchLayers(() => {
      this.#starting = this.#guard(() => this.#open());
    });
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
      onChange: (change) => this.#problems.onChange(change),
      createFiles: () => this.#problems.createFiles(),
    });
    if (this.#isDownloaded) await this.#content.confirmHybrid(() => this.#stopping !== undefined);
    if (!this.#isDownloaded) return;
    this.#error = undefined;
    if (this.#transfer!.store.have.isFull) this.#sources.completed();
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
    this.#problems.onChange(
      await this.#content.checkpoint(() => this.#stats.snapshotExtras(), { checkMissing, isLast }),
    );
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
}
