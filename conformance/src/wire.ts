/** One connection between the client and a peer of the check. It records every message. */

import type { Clock, TcpConnection, TcpHandler } from '@skep/host';
import { concatBytes, equalBytes, toHex } from '@skep/host/bytes';
import { SerialQueue, sleep } from '@skep/host/timing';
import {
  type Block,
  decodeHandshake,
  decodeMessage,
  defaultWireLimits,
  encodeHandshake,
  encodeMessage,
  encodePieceHeader,
  HANDSHAKE_LENGTH,
  type OutgoingMessage,
  type PeerMessage,
  WireError,
} from '@skep/p2p-core/wire';
import type { Exchange } from './exchange.ts';
import { hasUnreadBytes } from './process-group.ts';
import { type Torrent, utf8 } from './torrent.ts';

/** A `piece` message has its bytes in `data`. */
export type Message = PeerMessage & { readonly data?: Uint8Array };

export interface WireSetting {
  readonly clock: Clock;
  readonly exchange: Exchange;
  readonly torrent: Torrent;
}

const GAP_MS = 100;
/** A client may leave bytes in its socket until more have arrived, so the wait for a read needs a limit. */
const READ_LIMIT_MS = 3_000;

export class Wire implements TcpHandler {
  /** The peer's name in the exchange. */
  readonly name: string;
  readonly torrent: Torrent;
  readonly received: Message[] = [];
  hasHandshake = false;
  /** Whether the client's handshake offered the extension protocol (BEP 10). */
  hasExtensions = false;
  isClosed = false;
  /** Whether this peer has ever unchoked the client. */
  hasUnchoked = false;
  /** Bytes of content that this peer has sent. */
  sentBytes = 0;
  connection!: TcpConnection;
  onHandshake = (): unknown => undefined;
  onMessage = (_message: Message): unknown => undefined;
  /** Writes one message. A case can replace this to change how messages are cut into TCP segments. */
  write = (bytes: Uint8Array): unknown => this.connection.send(bytes);
  readonly #setting: WireSetting;
  readonly #outgoing = new SerialQueue();

  constructor(setting: WireSetting, name: string) {
    this.#setting = setting;
    this.name = name;
    this.torrent = setting.torrent;
  }

  sendHandshake({ infoHash = this.torrent.infoHash, extensions = false } = {}): void {
    const supports = { extensions, fast: false, dht: false };
    const bytes = encodeHandshake({ infoHash, peerId: peerIdOf(this.name), supports });
    this.sendBytes(bytes, `handshake, infohash ${toHex(infoHash)}`);
  }

  send(message: OutgoingMessage): void {
    this.hasUnchoked ||= message.type === 'unchoke';
    this.sendBytes(encodeMessage(message), describe(message));
  }

  sendBlock(block: Block, data = this.torrent.block(block)): void {
    const remark = equalBytes(data, this.torrent.block(block)) ? '' : ' (wrong on purpose)';
    this.sentBytes += data.length;
    this.sendBytes(
      concatBytes([encodePieceHeader(block), data]),
      describe({ ...block, type: 'piece' }) + remark,
    );
  }

  sendBytes(bytes: Uint8Array, description: string): void {
    this.later(() => {
      this.#setting.exchange.note(`${this.name} → client`, description);
      return this.write(bytes);
    });
  }

  /** Delays all later messages. */
  pause(ms: number): void {
    this.later(() => this.sleep(ms));
  }

  /** Delays all later messages until the client has read the earlier ones, so that they arrive in another read. */
  separate(): void {
    this.later(() => this.untilRead());
  }

  async untilRead(limitMs = READ_LIMIT_MS): Promise<void> {
    const endMs = this.#setting.clock.now() + limitMs;
    do await this.sleep(GAP_MS);
    while (!this.isClosed && this.#setting.clock.now() < endMs && hasUnreadBytes(this.connection));
  }

  /** Writes all messages that `send` sends as one TCP segment. */
  join(send: () => void): void {
    const { write } = this;
    const parts: Uint8Array[] = [];
    this.later(() => {
      this.write = (bytes) => parts.push(bytes);
    });
    send();
    this.later(() => {
      this.write = write;
      return write(concatBytes(parts));
    });
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.#setting.clock, ms);
  }

  /** Runs `step` when the earlier messages are out, unless the connection has closed by then. */
  later(step: () => unknown): void {
    void this.#outgoing.run(() => this.isClosed || step());
  }

  close(): void {
    this.later(() => {
      this.#setting.exchange.note(this.name, 'closes the connection');
      this.isClosed = true;
      this.connection.close();
    });
  }

  /** The messages of one type that the client has sent. */
  all<Type extends Message['type']>(type: Type): (Message & { type: Type })[] {
    return this.received.filter((message): message is Message & { type: Type } => message.type === type);
  }

  onBytes(view: Uint8Array): number {
    let consumed = 0;
    try {
      while (!this.isClosed) {
        const rest = view.subarray(consumed);
        const length = this.hasHandshake ? this.#readMessage(rest) : this.#readHandshake(rest);
        if (length === 0) return consumed;
        consumed += length;
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const start = toHex(view.subarray(consumed, consumed + 20));
      // Many clients try an encrypted handshake first, and connect again without it.
      this.#note(`${this.hasHandshake ? 'invalid message' : 'encrypted or invalid handshake'}: ${start}…`);
      if (this.hasHandshake)
        this.#setting.exchange.fail(`The client sent an invalid message. ${error.message}`);
      this.close();
    }
    return view.length;
  }

  onClose(): void {
    if (!this.isClosed) this.#note('closes the connection');
    this.isClosed = true;
  }

  #readHandshake(view: Uint8Array): number {
    const handshake = decodeHandshake(view);
    if (handshake === undefined) return 0;
    this.#note(`handshake, infohash ${toHex(handshake.infoHash)}`);
    if (!equalBytes(handshake.infoHash, this.torrent.infoHash))
      this.#setting.exchange.fail(
        `The client's handshake lacks the infohash ${toHex(this.torrent.infoHash)}.`,
      );
    this.hasHandshake = true;
    this.hasExtensions = handshake.supports.extensions;
    this.onHandshake();
    return HANDSHAKE_LENGTH;
  }

  #readMessage(view: Uint8Array): number {
    const cursor = { offset: 0 };
    if (decodeMessage(view, cursor, limits) === undefined) return 0;
    const length = 4 + new DataView(view.buffer, view.byteOffset).getUint32(0);
    if (view.length < length) return 0;
    // The Host reuses `view`, so the stored message must point into a copy.
    const bytes = new Uint8Array(view.subarray(0, length));
    const message = { ...decodeMessage(bytes, { offset: 0 }, limits)!, data: bytes.subarray(cursor.offset) };
    this.#note(describe(message));
    this.received.push(message);
    this.onMessage(message);
    return length;
  }

  #note(text: string): void {
    this.#setting.exchange.note(`client → ${this.name}`, text);
  }
}

const limits = { ...defaultWireLimits, maxBlockBytes: 1_024 * 1_024 };

export const peerIdOf = (name: string): Uint8Array =>
  utf8(`-SC0001-${name.replace(' ', '').padEnd(12, '0')}`);

export const describeBlock = ({ index, begin, length }: Block): string =>
  `piece ${index}, offset ${begin}, ${length} bytes`;

function describe(message: PeerMessage): string {
  if (message.type === 'piece') return describeBlock(message);
  if ('begin' in message) return `${message.type} ${describeBlock(message)}`;
  if (message.type === 'have') return `have ${message.index}`;
  if (message.type === 'bitfield') return `bitfield ${toHex(message.bits)}`;
  if (message.type === 'unknown') return `message with the unknown ID ${message.id}`;
  if (message.type === 'extended')
    return `extended ${message.id}: ${readable(message.payload.subarray(0, 100))}`;
  return message.type;
}

/** Shows each byte that is not printable ASCII as a dot. */
export const readable = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '·')).join('');
