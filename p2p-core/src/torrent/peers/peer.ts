/**
 * One peer of a torrent. It routes the peer's messages to `Downloads`, `Uploads` and the extensions, which own
 * the resulting state. Until the transfer begins, it only records which pieces the peer claims to have.
 */
import type { Address, HeldMemory, HostError, PieceBuffer } from '@skep/host';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { type PeerName, peerNameOf } from '../../reputation/peer-name.ts';
import { decodeExtensionHandshake } from '../../wire/extension-messages.ts';
import type { HashMessage } from '../../wire/hash-messages.ts';
import { type Block, encodeBlocks, WireError } from '../../wire/peer-messages.ts';
import { DownloadState, type DownloadView, MAX_ALLOWED_FAST } from '../download/download-state.ts';
import type { Downloads } from '../download/downloads.ts';
import { EarlyClaims } from '../download/early-claims.ts';
import type { ExtensionPeer } from '../extensions/extension.ts';
import type { ExtensionRouter } from '../extensions/router.ts';
import type { ChokerPeer } from '../upload/choker.ts';
import { UploadState, type UploadView } from '../upload/upload-state.ts';
import type { Uploads } from '../upload/uploads.ts';
import type { PeerConnection, PeerSession, SessionMessage } from './peer-connection.ts';

/** The parts of `Transfer` that a peer uses. */
interface PeerTransfer {
  readonly info: TorrentInfo;
  readonly downloads: Downloads<Peer>;
  readonly uploads: Uploads<Peer>;
}

/** The torrent, as a peer sees it. */
export interface PeerSwarm {
  readonly transfer: PeerTransfer | undefined;
  readonly extensions: ExtensionRouter;
  readonly hashes: { onMessage(peer: Peer, message: HashMessage): void };
  /** Called when a peer sends `interested` or `not-interested`. */
  onInterest(): void;
  /** `peer.listenAddress` may have become known. */
  onListening(peer: Peer): void;
  ban(peer: Peer, reason: string): void;
  /** The peer runs a DHT node. */
  onDhtNode(address: Address): void;
  onClosed(peer: Peer, reason: string, readError?: HostError): void;
}

export class Peer implements PeerSession, ChokerPeer, ExtensionPeer {
  readonly connection: PeerConnection;
  readonly connectedMs: number;
  readonly download: DownloadView<Peer>;
  readonly upload: UploadView;
  readonly #swarm: PeerSwarm;
  readonly #claimMemory: HeldMemory;
  #listenAddress: Address | undefined;
  #name: PeerName | undefined;
  #unchokePriority = 0;
  #isInterested = false;
  /** Undefined after `join`. */
  #early: EarlyClaims | undefined = new EarlyClaims();
  #hasSentDhtPort = false;

  constructor(swarm: PeerSwarm, connection: PeerConnection, nowMs: number, claimMemory: HeldMemory) {
    this.#swarm = swarm;
    this.#claimMemory = claimMemory;
    this.connection = connection;
    this.connectedMs = nowMs;
    this.download = new DownloadState<Peer>(nowMs);
    this.upload = new UploadState(nowMs);
    if (connection.isOutgoing) this.#listenAddress = connection.remoteAddress;
  }

  get peerIdHex(): string {
    return this.connection.peerIdHex;
  }

  get address(): Address {
    return this.connection.remoteAddress;
  }

  get listenAddress(): Address | undefined {
    return this.#listenAddress;
  }

  get creditAddress(): Address {
    return { host: this.address.host, port: (this.#listenAddress ?? this.address).port };
  }

  /** The owner of this connection's credit. */
  get name(): PeerName {
    this.#name ??= peerNameOf(this.creditAddress);
    return this.#name;
  }

  get unchokePriority(): number {
    return this.#unchokePriority;
  }

  /** Sets the peer's claim to our upload, relative to other peers. 0 means no credit. */
  setUnchokePriority(priority: number): void {
    this.#unchokePriority = priority;
  }

  get isInterested(): boolean {
    return this.#isInterested;
  }

  get isSnubbed(): boolean {
    return this.download.isSnubbed;
  }

  get isCongested(): boolean {
    return this.connection.tcp.queuedBytes >= this.connection.tcp.highWaterBytes;
  }

  get isSeed(): boolean {
    return this.download.picks?.has.isFull ?? this.#early!.isSeed;
  }

  /** The time of the last block in either direction, or of connecting. */
  get lastPayloadMs(): number {
    return Math.max(this.download.lastPayloadMs, this.upload.lastPayloadMs);
  }

  /** Payload in both directions. */
  get transferredBytes(): number {
    return this.download.meter.total + this.upload.meter.total;
  }

  hasPiece(index: number): boolean {
    return this.download.picks?.has.has(index) === true;
  }

  measure(nowMs: number) {
    return {
      connectedMs: this.connectedMs,
      priority: this.#unchokePriority,
      isUnchokingUs: this.download.picks?.isChoking === false,
      isSnubbed: this.isSnubbed,
      downloadRate: this.downloadRate(nowMs),
      uploadRate: this.uploadRate(nowMs),
      downloadedBytes: this.download.meter.total,
      uploadedBytes: this.upload.meter.total,
    };
  }

  downloadRate(nowMs: number): number {
    return this.download.meter.bytesPerSecond(nowMs);
  }

  uploadRate(nowMs: number): number {
    return this.upload.meter.bytesPerSecond(nowMs);
  }

  isUploadIdle(nowMs: number): boolean {
    return this.upload.isUploadIdle(this.connection.tcp.queuedBytes > 0, nowMs);
  }

  /** Keeps the first address that becomes known. */
  learnListenAddress(address: Address): void {
    this.#listenAddress ??= address;
    this.#name = undefined;
  }

  ban(reason: string): void {
    this.#swarm.ban(this, reason);
  }

  /** Adds the peer to the transfer, with the pieces that it has announced so far. */
  join({ downloads, info }: PeerTransfer): void {
    const early = this.#early!;
    const has = early.resolve(info.pieceCount);
    if (has === undefined) {
      this.connection.close('The peer sent a bitfield of the wrong size.');
      return;
    }
    this.#early = undefined;
    this.#claimMemory.set(this.connection.tcp, 0);
    downloads.addPeer(this, has, early);
    downloads.onNewPieces(this);
  }

  /** Rejects requests. Does nothing without the fast extension, which defines the reject message. */
  reject(blocks: readonly Block[]): void {
    if (blocks.length > 0 && this.connection.isFast)
      this.connection.sendBytes(encodeBlocks('reject', blocks));
  }

  // -------------------------------------------------------------- PeerSession

  onBlock(block: Block): { buffer: PieceBuffer; offset: number } | undefined {
    if (this.#early !== undefined) {
      this.download.blockDropped(block.length);
      return undefined;
    }
    const arrival = this.#swarm.transfer!.downloads.arriving(this, block);
    return arrival.discard === undefined ? arrival : undefined;
  }

  onBlockArrived(): void {
    this.#swarm.transfer?.downloads.arrived(this);
  }

  onTurnEnd(): void {
    if (this.#early !== undefined) this.#claimMemory.set(this.connection.tcp, this.#early.bytes);
    this.#swarm.transfer?.downloads.turnEnded(this);
    if (this.upload.hasRequests) this.#swarm.transfer?.uploads.pump(this);
  }

  onDrain(): void {
    this.onTurnEnd();
  }

  onClose(reason: string, readError?: HostError): void {
    this.#claimMemory.set(this.connection.tcp, 0);
    this.#swarm.onClosed(this, reason, readError);
  }

  onMessage(message: SessionMessage): void {
    const transfer = this.#swarm.transfer;
    const early = this.#early;
    switch (message.type) {
      case 'choke':
      case 'unchoke':
        if (early !== undefined) early.isChoking = message.type === 'choke';
        else transfer!.downloads.onChoking(this, message.type === 'choke');
        return;
      case 'interested':
      case 'not-interested':
        this.#isInterested = message.type === 'interested';
        // A peer without interest occupies no slot, so it must get no data either.
        if (!this.#isInterested && this.upload.hasRequests) transfer?.uploads.drop(this);
        this.#swarm.onInterest();
        return;
      case 'have':
        if (early !== undefined) early.have(message.index);
        else transfer!.downloads.onHave(this, message.index);
        return;
      case 'bitfield':
        this.#onClaim(message.bits);
        return;
      case 'have-all':
      case 'have-none':
        if (!this.connection.isFast)
          throw new WireError('bad-field', 'The peer uses an extension it did not offer.');
        this.#onClaim(message.type === 'have-all');
        return;
      case 'request':
        if (transfer === undefined) this.reject([message]);
        else transfer.uploads.request(this, message);
        return;
      case 'cancel':
        transfer?.uploads.cancel(this, message);
        return;
      case 'reject':
        if (early === undefined) transfer!.downloads.rejected(this, message);
        return;
      case 'allowed-fast':
        if (early !== undefined) early.allow(message.index, MAX_ALLOWED_FAST);
        else transfer!.downloads.onAllowedFast(this, message.index);
        return;
      case 'suggest':
        if (early === undefined) transfer!.downloads.onSuggest(this, message.index);
        return;
      case 'port':
        if (message.port === 0 || this.#hasSentDhtPort) return;
        this.#hasSentDhtPort = true;
        this.#swarm.onDhtNode({ host: this.connection.remoteAddress.host, port: message.port });
        return;
      case 'hash-request':
      case 'hashes':
      case 'hash-reject':
        this.#swarm.hashes.onMessage(this, message);
        return;
      case 'extended':
        if (message.id === 0) this.#onExtensionHandshake(message.payload);
        else this.#swarm.extensions.onMessage(this, message.id, message.payload);
        return;
    }
  }

  #onClaim(claim: boolean | Uint8Array): void {
    if (this.#early !== undefined) this.#early.claim(claim);
    else this.#swarm.transfer!.downloads.onClaim(this, claim);
  }

  #onExtensionHandshake(bytes: Uint8Array): void {
    const handshake = decodeExtensionHandshake(bytes);
    // Ignore an invalid extension handshake, as other clients do. The peer can still exchange pieces.
    if (handshake === undefined) return;
    const { requestQueue, listenPort } = handshake;
    if (requestQueue !== undefined) this.download.limitRequests(requestQueue);
    if (listenPort !== undefined) this.learnListenAddress({ host: this.address.host, port: listenPort });
    this.#swarm.onListening(this);
    this.#swarm.extensions.onHandshake(this, handshake, (id, payload) =>
      this.connection.send({ type: 'extended', id, payload }),
    );
  }
}
