import { type BencodeDict, encodeBencode, integerOf } from '../../wire/bencode.ts';
import { decodeExtensionDict, integerWithin } from '../../wire/extension-messages.ts';
import type { Extension, ExtensionContext, ExtensionPeer, ExtensionSession } from './extension.ts';
import { METADATA_PIECE_LENGTH, MetadataExchange } from './metadata-exchange.ts';

export const utMetadata: Extension = {
  name: 'ut_metadata',
  start: (context) => new MetadataSession(context),
};

class MetadataSession implements ExtensionSession {
  readonly #context: ExtensionContext;
  readonly #exchange: MetadataExchange<ExtensionPeer>;
  readonly #holder = { destroy: () => this.#exchange.restart() };
  /**
   * The fetched info dictionary. Kept even if it is invalid, because a new fetch would return the same bytes.
   */
  #fetched: Uint8Array | undefined;

  constructor(context: ExtensionContext) {
    this.#context = context;
    this.#exchange = new MetadataExchange(context.host, context.infoHash);
  }

  get #infoBytes(): Uint8Array | undefined {
    return this.#fetched ?? this.#context.info()?.infoBytes;
  }

  handshakeFields(): BencodeDict {
    const info = this.#context.info();
    return new Map(info && [['metadata_size', info.infoBytes.length]]);
  }

  onHandshake(peer: ExtensionPeer, fields: BencodeDict): void {
    const size = integerOf(fields.get('metadata_size'));
    if (this.#infoBytes !== undefined || size === undefined) return;
    if (this.#exchange.addPeer(peer, size)) this.#requestMissing();
  }

  onPeerLeft(peer: ExtensionPeer): void {
    this.#exchange.removePeer(peer);
    this.#context.memory.set(this.#holder, this.#exchange.heldBytes);
  }

  tick(): void {
    this.#requestMissing();
  }

  #requestMissing(): void {
    if (this.#infoBytes !== undefined) return;
    for (const { peer, piece } of this.#exchange.requests(this.#context.host.clock.now())) {
      this.#send(peer, { type: 'request', piece });
    }
  }

  onMessage(peer: ExtensionPeer, payload: Uint8Array): void {
    const message = decodeMetadataMessage(payload);
    if (message === undefined) return;
    if (message.type === 'request') {
      this.#serve(peer, message.piece);
      return;
    }
    if (this.#infoBytes !== undefined) return;
    if (message.type !== 'data') {
      if (!this.#exchange.rejected(peer, message.piece, this.#context.host.clock.now())) return;
    } else {
      const outcome = this.#exchange.data(peer, message.piece, message.data);
      if (outcome.type === 'ignored') return;
      // Move to the end of the order, so that stalled torrents lose their pieces first.
      this.#context.memory.set(this.#holder, 0);
      this.#context.memory.set(this.#holder, this.#exchange.heldBytes);
      if (outcome.type === 'complete') {
        this.#fetched = outcome.infoBytes;
        this.#context.provideInfo(outcome.infoBytes);
      } else if (outcome.type === 'corrupt' && outcome.culprit !== undefined) {
        outcome.culprit.ban('The peer sent metadata that does not match the infohash.');
      }
    }
    this.#requestMissing();
  }

  #serve(peer: ExtensionPeer, piece: number): void {
    const from = piece * METADATA_PIECE_LENGTH;
    const data = this.#infoBytes?.subarray(from, from + METADATA_PIECE_LENGTH);
    // Reject requests from a peer that reads too slowly, so that its send queue stays bounded.
    const canSend = data !== undefined && data.length > 0 && !peer.isCongested;
    const { metadataLimit, host } = this.#context;
    if (canSend && metadataLimit?.trySpend(data.length, host.clock.now()) !== false) {
      this.#send(peer, { type: 'data', piece, totalSize: this.#infoBytes!.length, data });
    } else {
      this.#send(peer, { type: 'reject', piece });
    }
  }

  #send(peer: ExtensionPeer, message: MetadataMessage): void {
    this.#context.send(peer, encodeMetadataMessage(message));
  }
}

/** A BEP 9 message. `data` is a view into the input, at most 16 KiB long. */
export type MetadataMessage =
  | { readonly type: 'request' | 'reject'; readonly piece: number }
  | { readonly type: 'data'; readonly piece: number; readonly totalSize: number; readonly data: Uint8Array };

export function encodeMetadataMessage(message: MetadataMessage): Uint8Array {
  if (message.type !== 'data') {
    return encodeBencode({ msg_type: message.type === 'request' ? 0 : 2, piece: message.piece });
  }
  const header = encodeBencode({ msg_type: 1, piece: message.piece, total_size: message.totalSize });
  const bytes = new Uint8Array(header.length + message.data.length);
  bytes.set(header, 0);
  bytes.set(message.data, header.length);
  return bytes;
}

export function decodeMetadataMessage(payload: Uint8Array): MetadataMessage | undefined {
  const decoded = decodeExtensionDict(payload);
  if (decoded === undefined) return undefined;
  const piece = integerWithin(decoded.dict.get('piece'), 0, 0xffff_ffff);
  if (piece === undefined) return undefined;
  switch (integerOf(decoded.dict.get('msg_type'))) {
    case 0:
      return { type: 'request', piece };
    case 1: {
      const totalSize = integerWithin(decoded.dict.get('total_size'), 1, Number.MAX_SAFE_INTEGER);
      const data = payload.subarray(decoded.end);
      if (totalSize === undefined || data.length === 0 || data.length > METADATA_PIECE_LENGTH)
        return undefined;
      return { type: 'data', piece, totalSize, data };
    }
    case 2:
      return { type: 'reject', piece };
    default:
      return undefined;
  }
}
