/**
 * Codec for the peer wire protocol (BEP 3), the fast extension (BEP 6), extension message framing (BEP 10)
 * and hash messages (BEP 52).
 *
 * Decoding is incremental and stateless. The decoder validates a message's length from its first five bytes,
 * before it waits for the body. It consumes only the header of `piece` and unknown messages. The caller must
 * route or skip the bytes that follow.
 */

import {
  decodeHashBody,
  encodeHashBody,
  FIRST_HASH_ID,
  HASH_RANGE_BYTES,
  type HashMessage,
  hashTypes,
} from './hash-messages.ts';

/** The reason of a `WireError`. */
export type WireErrorCode = 'bad-handshake' | 'bad-length' | 'too-long' | 'bad-field';

/** The peer violated the protocol, and the connection must be closed. */
export class WireError extends Error {
  readonly code: WireErrorCode;
  constructor(code: WireErrorCode, message: string) {
    super(message);
    this.name = 'WireError';
    this.code = code;
  }
}

// ---------------------------------------------------------------- handshake

/** The length of a BitTorrent handshake, in bytes (BEP 3). */
export const HANDSHAKE_LENGTH = 68;
/** Offset in the handshake at which the infohash ends and the peer id starts. */
export const INFO_HASH_END = 48;
const protocol = new TextEncoder().encode('\x13BitTorrent protocol');

/** The first message of each side of a connection (BEP 3). */
export interface Handshake {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** 20 bytes. */
  readonly peerId: Uint8Array;
  readonly supports: HandshakeFlags;
}

/** The reserved handshake bits for extensions (BEP 10), the fast extension (BEP 6) and the DHT (BEP 5). */
export interface HandshakeFlags {
  readonly extensions: boolean;
  readonly fast: boolean;
  readonly dht: boolean;
}

/** Returns the 68 bytes of a handshake (BEP 3). */
export function encodeHandshake(handshake: Handshake): Uint8Array {
  const bytes = new Uint8Array(HANDSHAKE_LENGTH);
  bytes.set(protocol, 0);
  if (handshake.supports.extensions) bytes[25] = 0x10;
  if (handshake.supports.fast) bytes[27]! |= 0x04;
  if (handshake.supports.dht) bytes[27]! |= 0x01;
  bytes.set(handshake.infoHash, 28);
  bytes.set(handshake.peerId, 48);
  return bytes;
}

/** Whether the caller of a hybrid torrent's v1 infohash also knows the v2 one. `view` holds a handshake's start. */
export const offersV2 = (view: Uint8Array): boolean => (view[27]! & 0x10) !== 0;

/**
 * Decodes a handshake from the start of `view` and copies its fields. Returns undefined if it is incomplete.
 * Throws WireError at the first byte that does not match the protocol name.
 */
export function decodeHandshake(view: Uint8Array): Handshake | undefined {
  const known = Math.min(view.length, protocol.length);
  for (let i = 0; i < known; i++) {
    if (view[i] !== protocol[i]) {
      throw new WireError(
        'bad-handshake',
        'The peer does not speak the BitTorrent protocol, or requires encryption.',
      );
    }
  }
  if (view.length < HANDSHAKE_LENGTH) return undefined;
  return {
    infoHash: view.slice(28, INFO_HASH_END),
    peerId: view.slice(INFO_HASH_END, HANDSHAKE_LENGTH),
    supports: {
      extensions: (view[25]! & 0x10) !== 0,
      fast: (view[27]! & 0x04) !== 0,
      dht: (view[27]! & 0x01) !== 0,
    },
  };
}

// ---------------------------------------------------------------- messages

/** A byte range within one piece. */
export interface Block {
  readonly index: number;
  readonly begin: number;
  readonly length: number;
}

/** A message between two peers, after the handshake (BEP 3, 6, 10 and 52). */
export type PeerMessage =
  | {
      readonly type:
        | 'keep-alive'
        | 'choke'
        | 'unchoke'
        | 'interested'
        | 'not-interested'
        | 'have-all'
        | 'have-none';
    }
  | { readonly type: 'have' | 'suggest' | 'allowed-fast'; readonly index: number }
  /** `bits` is a view into the input. */
  | { readonly type: 'bitfield'; readonly bits: Uint8Array }
  | ({ readonly type: 'request' | 'cancel' | 'reject' } & Block)
  /** `length` bytes of payload follow and were not consumed. */
  | ({ readonly type: 'piece' } & Block)
  | { readonly type: 'port'; readonly port: number }
  /** `id` 0 is the extension handshake; `payload` is a view into the input. */
  | { readonly type: 'extended'; readonly id: number; readonly payload: Uint8Array }
  | HashMessage
  /** `length` bytes of body follow and were not consumed; skip them. */
  | { readonly type: 'unknown'; readonly id: number; readonly length: number };

/** The largest messages that a peer may send. Decoding throws `WireError` for a longer one. */
export interface WireLimits {
  /** Only an upper bound. The caller checks the exact size once it knows the piece count. */
  readonly maxBitfieldBytes: number;
  readonly maxExtendedBytes: number;
  readonly maxBlockBytes: number;
  readonly maxUnknownBytes: number;
}

/** Each limit is below the 2 MiB that a Host buffers per connection. */
export const defaultWireLimits: WireLimits = {
  // The largest info dictionary has 500,000 pieces.
  maxBitfieldBytes: 1 << 16,
  maxExtendedBytes: 1 << 18,
  maxBlockBytes: 1 << 17,
  maxUnknownBytes: 1 << 20,
};

const CHOKE = 0;
const HAVE = 4;
const BITFIELD = 5;
const REQUEST = 6;
const PIECE = 7;
const CANCEL = 8;
const PORT = 9;
const SUGGEST = 13;
const HAVE_ALL = 14;
const HAVE_NONE = 15;
const REJECT = 16;
const ALLOWED_FAST = 17;
const EXTENDED = 20;
const HASH_REQUEST = FIRST_HASH_ID;
const HASHES = 22;
const HASH_REJECT = 23;

const bareTypes = ['choke', 'unchoke', 'interested', 'not-interested'] as const;
const bareIds = new Map<string, number>([
  ...bareTypes.map((type, id) => [type, id] as const),
  ['have-all', HAVE_ALL],
  ['have-none', HAVE_NONE],
]);
/** Body length by message id, without the id byte. -1 means variable. */
const fixedBody = new Int8Array(256).fill(-1);
for (const id of [CHOKE, 1, 2, 3, HAVE_ALL, HAVE_NONE]) fixedBody[id] = 0;
for (const id of [HAVE, SUGGEST, ALLOWED_FAST]) fixedBody[id] = 4;
for (const id of [REQUEST, CANCEL, REJECT]) fixedBody[id] = 12;
for (const id of [HASH_REQUEST, HASH_REJECT]) fixedBody[id] = HASH_RANGE_BYTES;
fixedBody[PORT] = 2;

const keepAlive: PeerMessage = { type: 'keep-alive' };
const bare: readonly PeerMessage[] = bareTypes.map((type) => ({ type }));
const all: PeerMessage = { type: 'have-all' };
const none: PeerMessage = { type: 'have-none' };

/** The read position in a view. Callers reuse it to avoid an allocation per message. */
export interface WireCursor {
  /** Start of the next message. `decodeMessage` advances it. */
  offset: number;
}

/**
 * Decodes the message at `cursor.offset` and advances the cursor. For `piece` and `unknown`, it advances only
 * past the header. If bytes are missing, returns undefined without moving the cursor. Throws WireError.
 */
export function decodeMessage(
  view: Uint8Array,
  cursor: WireCursor,
  limits: WireLimits = defaultWireLimits,
): PeerMessage | undefined {
  const at = cursor.offset;
  if (view.length - at < 4) return undefined;
  const length = readUint32(view, at);
  if (length === 0) {
    cursor.offset = at + 4;
    return keepAlive;
  }
  if (view.length - at < 5) return undefined;
  const id = view[at + 4]!;
  const bodyLength = length - 1;
  checkLength(id, bodyLength, limits);

  const body = at + 5;
  if (id === PIECE) {
    if (view.length - body < 8) return undefined;
    cursor.offset = body + 8;
    return {
      type: 'piece',
      index: readUint32(view, body),
      begin: readUint32(view, body + 4),
      length: bodyLength - 8,
    };
  }
  if (fixedBody[id] === -1 && id !== BITFIELD && id !== EXTENDED && id !== HASHES) {
    cursor.offset = body;
    return { type: 'unknown', id, length: bodyLength };
  }
  if (view.length - body < bodyLength) return undefined;
  cursor.offset = body + bodyLength;
  switch (id) {
    case HAVE:
      return { type: 'have', index: readUint32(view, body) };
    case BITFIELD:
      return { type: 'bitfield', bits: view.subarray(body, body + bodyLength) };
    case REQUEST:
    case CANCEL:
    case REJECT:
      return {
        type: id === REQUEST ? 'request' : id === CANCEL ? 'cancel' : 'reject',
        index: readUint32(view, body),
        begin: readUint32(view, body + 4),
        length: readUint32(view, body + 8),
      };
    case PORT:
      return { type: 'port', port: (view[body]! << 8) | view[body + 1]! };
    case SUGGEST:
      return { type: 'suggest', index: readUint32(view, body) };
    case ALLOWED_FAST:
      return { type: 'allowed-fast', index: readUint32(view, body) };
    case HAVE_ALL:
      return all;
    case HAVE_NONE:
      return none;
    case EXTENDED:
      return { type: 'extended', id: view[body]!, payload: view.subarray(body + 1, body + bodyLength) };
    case HASH_REQUEST:
    case HASHES:
    case HASH_REJECT:
      return decodeHashBody(id, view.subarray(body, body + bodyLength));
    default:
      return bare[id];
  }
}

function checkLength(id: number, bodyLength: number, limits: WireLimits): void {
  const fixed = fixedBody[id]!;
  if (fixed >= 0) {
    if (bodyLength !== fixed) {
      throw new WireError(
        'bad-length',
        `Message ${id} must have ${fixed} bytes, but the peer announced ${bodyLength}.`,
      );
    }
    return;
  }
  const max = maxBodyBytes(id, limits);
  if (bodyLength < minBodyBytes(id))
    throw new WireError('bad-length', `Message ${id} is too short: ${bodyLength} bytes.`);
  if (bodyLength > max) {
    throw new WireError(
      'too-long',
      `Message ${id} announces ${bodyLength} bytes; at most ${max} are accepted.`,
    );
  }
}

function minBodyBytes(id: number): number {
  if (id === PIECE) return 9;
  if (id === HASHES) return HASH_RANGE_BYTES;
  return id === BITFIELD || id === EXTENDED ? 1 : 0;
}

function maxBodyBytes(id: number, limits: WireLimits): number {
  if (id === PIECE) return limits.maxBlockBytes + 8;
  if (id === BITFIELD) return limits.maxBitfieldBytes;
  return id === EXTENDED || id === HASHES ? limits.maxExtendedBytes : limits.maxUnknownBytes;
}

// ---------------------------------------------------------------- encoding

/** Input of `encodeMessage`. For `piece`, use `encodePieceHeader`. */
export type OutgoingMessage = Exclude<PeerMessage, { type: 'piece' | 'unknown' }>;

/** Returns a message with its length prefix. For blocks of content, use `encodePieceHeader`. */
export function encodeMessage(message: OutgoingMessage): Uint8Array {
  switch (message.type) {
    case 'keep-alive':
      return new Uint8Array(4);
    case 'have':
      return withIndex(HAVE, message.index);
    case 'suggest':
      return withIndex(SUGGEST, message.index);
    case 'allowed-fast':
      return withIndex(ALLOWED_FAST, message.index);
    case 'bitfield':
      return withBody(BITFIELD, message.bits);
    case 'request':
      return encodeBlocks('request', [message]);
    case 'cancel':
      return encodeBlocks('cancel', [message]);
    case 'reject':
      return encodeBlocks('reject', [message]);
    case 'port':
      return withBody(PORT, Uint8Array.of(message.port >>> 8, message.port & 0xff));
    case 'extended': {
      const body = new Uint8Array(1 + message.payload.length);
      body[0] = message.id;
      body.set(message.payload, 1);
      return withBody(EXTENDED, body);
    }
    case 'hash-request':
    case 'hashes':
    case 'hash-reject':
      return withBody(FIRST_HASH_ID + hashTypes.indexOf(message.type), encodeHashBody(message));
    default:
      return withBody(bareIds.get(message.type)!, empty);
  }
}

/** Encodes a batch of requests, cancels or rejects into one buffer, so that it needs only one send. */
export function encodeBlocks(type: 'request' | 'cancel' | 'reject', blocks: readonly Block[]): Uint8Array {
  const id = type === 'request' ? REQUEST : type === 'cancel' ? CANCEL : REJECT;
  const bytes = new Uint8Array(blocks.length * 17);
  let at = 0;
  for (const block of blocks) {
    bytes[at + 3] = 13;
    bytes[at + 4] = id;
    writeUint32(bytes, at + 5, block.index);
    writeUint32(bytes, at + 9, block.begin);
    writeUint32(bytes, at + 13, block.length);
    at += 17;
  }
  return bytes;
}

/** Encodes a `have` message for each of `indices.slice(from)` into one buffer. */
export function encodeHaves(indices: readonly number[], from = 0): Uint8Array {
  const bytes = new Uint8Array((indices.length - from) * 9);
  for (let at = 0, i = from; i < indices.length; i++, at += 9) {
    bytes[at + 3] = 5;
    bytes[at + 4] = HAVE;
    writeUint32(bytes, at + 5, indices[i]!);
  }
  return bytes;
}

/** Encodes the 13 bytes that precede a block's payload. */
export function encodePieceHeader(block: Block): Uint8Array {
  const bytes = new Uint8Array(13);
  writeUint32(bytes, 0, 9 + block.length);
  bytes[4] = PIECE;
  writeUint32(bytes, 5, block.index);
  writeUint32(bytes, 9, block.begin);
  return bytes;
}

const empty = new Uint8Array(0);

function withIndex(id: number, index: number): Uint8Array {
  const bytes = new Uint8Array(9);
  bytes[3] = 5;
  bytes[4] = id;
  writeUint32(bytes, 5, index);
  return bytes;
}

function withBody(id: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(5 + body.length);
  writeUint32(bytes, 0, 1 + body.length);
  bytes[4] = id;
  bytes.set(body, 5);
  return bytes;
}

function readUint32(view: Uint8Array, at: number): number {
  return ((view[at]! << 24) | (view[at + 1]! << 16) | (view[at + 2]! << 8) | view[at + 3]!) >>> 0;
}

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}
