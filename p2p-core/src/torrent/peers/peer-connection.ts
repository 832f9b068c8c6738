/**
 * One peer wire connection: handshake, framing, keep-alives and routing of block payloads. The session
 * (`peer.ts`) interprets the messages. A `WireError` closes the connection and never escapes from the
 * socket's callbacks.
 */

import type { Address, Clock, HostError, PieceBuffer, TcpConnection, TcpHandler, Timer } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import {
  type Block,
  decodeHandshake,
  decodeMessage,
  encodeHandshake,
  encodeMessage,
  HANDSHAKE_LENGTH,
  type Handshake,
  type HandshakeFlags,
  INFO_HASH_END,
  type OutgoingMessage,
  offersV2,
  type PeerMessage,
  type WireCursor,
  WireError,
} from '../../wire/peer-messages.ts';
import type { PeerFailure } from '../status.ts';

const HANDSHAKE_TIMEOUT_MS = 10_000;
/** Max number of `stateMessages` between two calls of `tick`. Honest peers send only a few. */
export const MAX_STATE_MESSAGES = 1_000;
const stateMessages: ReadonlySet<string> = new Set([
  'keep-alive',
  'choke',
  'unchoke',
  'interested',
  'not-interested',
  'bitfield',
  'have-all',
  'have-none',
  'allowed-fast',
  'port',
  // A metadata transfer needs at most about 600 of these messages, which is below `MAX_STATE_MESSAGES`.
  'extended',
]);
const KEEP_ALIVE_MS = 100_000;
const SILENCE_MS = 180_000;
/**
 * Max bytes to add to a send queue that is already full. Without this limit, a peer could exhaust our memory
 * by sending requests and never reading the responses.
 */
export const MAX_UNREAD_BYTES = 2 ** 20;

/** The messages that the connection passes to `PeerSession.onMessage`. */
export type SessionMessage = Exclude<PeerMessage, { type: 'piece' | 'unknown' | 'keep-alive' }>;

/** Handles a connection after the handshake. The message callbacks may throw `WireError`. */
export interface PeerSession {
  onMessage(message: SessionMessage): void;
  /** Returns the destination of an incoming block, or undefined to discard it and skip `onBlockArrived`. */
  onBlock(block: Block): { buffer: PieceBuffer; offset: number } | undefined;
  onBlockArrived(): void;
  /** Called after each batch of received messages, so that responses can be batched too. */
  onTurnEnd(): void;
  onDrain(): void;
  /** Called once. `error` is set if our own content could not be read. */
  onClose(reason: string, error?: HostError): void;
}

export interface PeerConnectionOptions {
  /** Set only for outgoing connections. On an incoming connection, the peer chooses the torrent. */
  readonly infoHash?: Uint8Array;
  /** Whether the peer may name this infohash. A hybrid torrent has two, and a peer may answer with the other. */
  readonly isServed?: (infoHash: Uint8Array) => boolean;
  /**
   * Returns the infohash with which to answer a caller that offers v2 (BEP 52). libtorrent can drop a connection
   * that stays with the v1 infohash of a hybrid torrent.
   */
  readonly upgrade?: (infoHash: Uint8Array) => Uint8Array | undefined;
  readonly peerId: Uint8Array;
  readonly supports: HandshakeFlags;
  /** Handles the peer's handshake. Returns a session, or a reason to disconnect. */
  readonly welcome: (connection: PeerConnection, handshake: Handshake) => PeerSession | string;
  /**
   * Called once when the connection closes, after the session's `onClose` if there is a session. `code` is
   * `closed` if either side closed it without an error.
   */
  readonly onEnd?: (connection: PeerConnection, code: PeerFailure) => void;
}

export class PeerConnection implements TcpHandler {
  readonly #clock: Clock;
  readonly #options: PeerConnectionOptions;
  readonly #cursor: WireCursor = { offset: 0 };
  readonly #handshakeTimer: Timer;
  #tcp!: TcpConnection;
  #session: PeerSession | undefined;
  #remoteSupports: HandshakeFlags | undefined;
  #peerIdHex: string | undefined;
  #closeReason: string | undefined;
  #closeCode: PeerFailure | undefined;
  #readError: HostError | undefined;
  #hasAnswered = false;
  #hasTicked = false;
  #isBlockComing = false;
  #stateMessages = 0;
  /** Bytes queued since the queue was last below its high-water mark. */
  #unreadBytes = 0;
  #receivedMs: number;
  #sentMs: number;

  constructor(components: { clock: Clock }, options: PeerConnectionOptions) {
    this.#clock = components.clock;
    this.#options = options;
    this.#receivedMs = this.#clock.now();
    this.#sentMs = this.#receivedMs;
    this.#handshakeTimer = this.#clock.setTimer(HANDSHAKE_TIMEOUT_MS, () =>
      this.close('The peer did not complete the handshake in time.', 'timeout'),
    );
  }

  /** Sets the connection. Call this immediately after construction. Encryption may replace it once. */
  attach(tcp: TcpConnection): void {
    this.#tcp = tcp;
  }

  get tcp(): TcpConnection {
    return this.#tcp;
  }

  get remoteAddress(): Address {
    return this.#tcp.remote;
  }

  /** When the peer last sent anything. */
  get receivedMs(): number {
    return this.#receivedMs;
  }

  get isOutgoing(): boolean {
    return this.#options.infoHash !== undefined;
  }

  get isClosed(): boolean {
    return this.#closeReason !== undefined;
  }

  /** The features in the peer's handshake. Available once `welcome` is called. */
  get remoteSupports(): HandshakeFlags {
    return this.#remoteSupports!;
  }

  /** Available once `welcome` is called. */
  get peerIdHex(): string {
    return this.#peerIdHex!;
  }

  /** Whether both sides support the fast extension (BEP 6). */
  get isFast(): boolean {
    return this.#options.supports.fast && this.remoteSupports.fast;
  }

  send(message: OutgoingMessage): void {
    this.sendBytes(encodeMessage(message));
  }

  sendBytes(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    this.#sentMs = this.#clock.now();
    if (this.#tcp.queuedBytes < this.#tcp.highWaterBytes) this.#unreadBytes = 0;
    else this.#unreadBytes += bytes.length;
    if (this.#unreadBytes > MAX_UNREAD_BYTES) {
      this.close('The peer is not reading our messages.');
      return;
    }
    this.#tcp.send(bytes);
  }

  /** Set only if we closed the connection. */
  get closeCode(): PeerFailure | undefined {
    return this.#closeCode;
  }

  /** Drops the connection. The session's `onClose` is called asynchronously. */
  close(reason: string, code: PeerFailure = 'closed'): void {
    if (!this.isClosed) {
      this.#closeReason = reason;
      this.#closeCode = code;
    }
    this.#tcp.destroy();
  }

  /** Sends keep-alives and disconnects a silent peer. Call this every few seconds. */
  tick(nowMs: number): void {
    // rTorrent, which lacks the fast extension, asks for metadata only when a message arrives after its handshake.
    const needsNudge = !this.#hasTicked && this.#remoteSupports !== undefined && !this.isFast;
    this.#hasTicked = true;
    this.#stateMessages = 0;
    if (nowMs - this.#receivedMs > SILENCE_MS) this.close('The peer was silent for three minutes.');
    else if (needsNudge || nowMs - this.#sentMs > KEEP_ALIVE_MS) this.send({ type: 'keep-alive' });
  }

  // -------------------------------------------------------------- TcpHandler

  onOpen(): void {
    if (this.isOutgoing) this.#sendHandshake(this.#options.infoHash!);
  }

  onBytes(view: Uint8Array): number {
    if (this.isClosed) return view.length;
    this.#receivedMs = this.#clock.now();
    this.#cursor.offset = 0;
    try {
      if (this.#session === undefined && !this.#readHandshake(view)) return this.isClosed ? view.length : 0;
      const payloadBytes = this.#readMessages(view);
      // The Host calls again for the bytes after a payload. Ending a turn can be costly, so wait for that call.
      const hasMore = payloadBytes !== undefined && this.#cursor.offset + payloadBytes < view.length;
      if (!this.isClosed && !hasMore) this.#session?.onTurnEnd();
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.close(error.message, 'protocol');
    }
    return this.#cursor.offset;
  }

  onPayload(): void {
    if (!this.#isBlockComing || this.isClosed) return;
    this.#isBlockComing = false;
    this.#receivedMs = this.#clock.now();
    this.#session?.onBlockArrived();
  }

  onDrain(): void {
    if (!this.isClosed) this.#session?.onDrain();
  }

  onReadError(error: HostError): void {
    this.#readError = error;
  }

  onClose(error?: HostError): void {
    this.#handshakeTimer.cancel();
    const reason = this.#closeReason ?? error?.message ?? 'The peer closed the connection.';
    this.#closeReason = reason;
    const session = this.#session;
    this.#session = undefined;
    session?.onClose(reason, this.#readError);
    this.#options.onEnd?.(this, this.#closeCode ?? error?.code ?? 'closed');
  }

  // -------------------------------------------------------------- reading

  /** Returns true once the handshake is complete and accepted. */
  #readHandshake(view: Uint8Array): boolean {
    const handshake = decodeHandshake(view);
    const asked = this.#options.infoHash;
    // Respond as soon as the infohash has arrived. Some old clients send their peer id only after they have
    // ours.
    if (asked === undefined && !this.#hasAnswered && view.length >= INFO_HASH_END)
      this.#answer(view.slice(INFO_HASH_END - 20, INFO_HASH_END), offersV2(view));
    if (handshake === undefined) return false;
    if (
      asked !== undefined &&
      !(this.#options.isServed?.(handshake.infoHash) ?? equalBytes(asked, handshake.infoHash))
    ) {
      throw new WireError('bad-handshake', 'The peer responded with a different infohash.');
    }
    this.#cursor.offset = HANDSHAKE_LENGTH;
    this.#remoteSupports = handshake.supports;
    this.#peerIdHex = toHex(handshake.peerId);
    const session = this.#options.welcome(this, handshake);
    if (typeof session === 'string') {
      // Close gracefully so that our handshake arrives. A node needs it to detect a connection to itself. The
      // handshake timer drops the connection if the peer keeps it open.
      this.#closeReason = session;
      this.#tcp.close();
      return false;
    }
    this.#handshakeTimer.cancel();
    this.#session = session;
    return true;
  }

  #answer(infoHash: Uint8Array, wantsV2: boolean): void {
    if (this.#options.isServed?.(infoHash) === false) {
      throw new WireError('bad-handshake', 'The peer requested an unknown torrent.');
    }
    this.#hasAnswered = true;
    this.#sendHandshake((wantsV2 && this.#options.upgrade?.(infoHash)) || infoHash);
  }

  #sendHandshake(infoHash: Uint8Array): void {
    const { peerId, supports } = this.#options;
    this.sendBytes(encodeHandshake({ infoHash, peerId, supports }));
  }

  /** Stops at the first payload, and returns its length. */
  #readMessages(view: Uint8Array): number | undefined {
    while (!this.isClosed) {
      const message = decodeMessage(view, this.#cursor);
      if (message === undefined) break;
      if (stateMessages.has(message.type) && ++this.#stateMessages > MAX_STATE_MESSAGES) {
        this.close('The peer sent too many state messages.');
        break;
      }
      if (message.type === 'piece') {
        const target = this.#session!.onBlock(message);
        this.#isBlockComing = target !== undefined;
        this.#tcp.receivePayload(message.length, target?.buffer, target?.offset ?? 0);
        return message.length;
      }
      if (message.type === 'unknown') {
        if (message.length === 0) continue;
        this.#tcp.receivePayload(message.length, undefined, 0);
        return message.length;
      }
      if (message.type !== 'keep-alive') this.#session!.onMessage(message);
    }
    return undefined;
  }
}
