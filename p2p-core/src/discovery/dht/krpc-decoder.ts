/**
 * Decodes KRPC datagrams in one pass, without recursion and without building dictionaries.
 *
 * The decoder rejects trailing bytes, and required fields with the wrong type or length. Like other clients, it
 * accepts leading zeros and unsorted or unknown keys, and ignores invalid optional fields.
 */
import type { Family } from './endpoint.ts';
import {
  FILTER_LENGTH,
  isId,
  KRPC_METHOD_UNKNOWN,
  KRPC_PROTOCOL_ERROR,
  type KrpcItem,
  type KrpcMessage,
  type KrpcMethod,
  MAX_TOKEN_LENGTH,
  MAX_TRANSACTION_ID_LENGTH,
  MAX_VALUES,
  METHODS,
  NODE_INFO_LENGTH,
  NODE_INFO6_LENGTH,
  type RejectedQuery,
} from './krpc.ts';
import { ID_LENGTH } from './node-id.ts';

/** Enough for 64 bits. Such values lose precision, so Skep rejects sequence numbers above 2^53. */
const MAX_DIGITS = 20;

const CHAR_D = 0x64;
const CHAR_E = 0x65;
const CHAR_I = 0x69;
const CHAR_L = 0x6c;
const CHAR_COLON = 0x3a;
const CHAR_MINUS = 0x2d;
const CHAR_0 = 0x30;
const CHAR_9 = 0x39;

/**
 * The fields of all message kinds. Every field is initialized, because V8 is faster when all objects have the
 * same properties.
 */
class Fields {
  t: Uint8Array | undefined;
  /** Character code of the message type: q, r or e. */
  y: number | undefined;
  q: KrpcMethod | 'unknown' | undefined;
  readOnly = false;
  hasBody = false;
  id: Uint8Array | undefined;
  target: Uint8Array | undefined;
  infoHash: Uint8Array | undefined;
  token: Uint8Array | undefined;
  port: number | undefined;
  impliedPort = false;
  nodes: Uint8Array | undefined;
  nodes6: Uint8Array | undefined;
  values: Uint8Array[] | undefined;
  samples: Uint8Array | undefined;
  num: number | undefined;
  interval: number | undefined;
  ip: Uint8Array | undefined;
  want: Family[] | undefined;
  seed: true | undefined;
  noSeed: true | undefined;
  scrape: true | undefined;
  seedFilter: Uint8Array | undefined;
  leechFilter: Uint8Array | undefined;
  value: Uint8Array | undefined;
  publicKey: Uint8Array | undefined;
  salt: Uint8Array | undefined;
  signature: Uint8Array | undefined;
  seq: number | undefined;
  cas: number | undefined;
  errorCode: number | undefined;
  errorMessage: Uint8Array | undefined;
}

/**
 * Only `decodeKrpc` catches this error. It is reused, so that malformed input does not cost a stack trace.
 */
const MALFORMED = new Error('malformed KRPC datagram');

// Decoding is synchronous, so module-level state is safe. It saves an allocation per datagram.
let input: Uint8Array = new Uint8Array(0);
let at = 0;
// Position of the last dictionary key. Keys are compared in place, because creating views is slow.
let keyAt = 0;
let keyLength = 0;

/**
 * Decodes a datagram. Returns a RejectedQuery for a query that needs an error response, and undefined for
 * other invalid input. Byte fields are valid until the next call or until `datagram` changes. Never throws.
 */
export function decodeKrpc(datagram: Uint8Array): KrpcMessage | RejectedQuery | undefined {
  if (datagram.length < 16 || datagram[0] !== CHAR_D) return undefined;
  input = datagram;
  at = 1;
  try {
    const fields = readMessage();
    return at === input.length ? interpret(fields) : undefined;
  } catch (error) {
    if (error !== MALFORMED) throw error;
    return undefined;
  }
}

function readMessage(): Fields {
  const fields = new Fields();
  while (input[at] !== CHAR_E) {
    readKey();
    const type = input[at];
    if (keyLength === 1) {
      const letter = input[keyAt];
      if (letter === 0x74 && isDigit(type)) fields.t = readShort(transactionIds);
      else if (letter === 0x79 && isDigit(type)) fields.y = readLetter();
      else if (letter === 0x71 && isDigit(type)) fields.q = readMethod();
      else if ((letter === 0x61 || letter === 0x72) && type === CHAR_D) readBody(fields);
      else if (letter === 0x65 && type === CHAR_L) readErrorList(fields);
      else skipValue();
    } else if (isKey('ro') && type === CHAR_I) {
      fields.readOnly = readInteger() === 1;
    } else if (isKey('ip') && isDigit(type)) fields.ip = readShort(ips);
    else skipValue();
  }
  at++;
  return fields;
}

/** Reads the arguments of a query (`a`) or the values of a response (`r`). */
function readBody(fields: Fields): void {
  fields.hasBody = true;
  at++;
  while (input[at] !== CHAR_E) {
    readKey();
    const type = input[at];
    if (isKey('v')) {
      const start = at;
      skipValue();
      fields.value = input.subarray(start, at);
    } else if (isDigit(type)) {
      if (isKey('id')) fields.id = readShort(ids);
      else if (isKey('nodes')) fields.nodes = readString();
      else if (isKey('token')) fields.token = readShort(tokens);
      else if (isKey('target')) fields.target = readShort(targets);
      else if (isKey('info_hash')) fields.infoHash = readShort(infoHashes);
      else if (isKey('nodes6')) fields.nodes6 = readString();
      else if (isKey('samples')) fields.samples = readString();
      else if (isKey('k')) fields.publicKey = readString();
      else if (isKey('salt')) fields.salt = readString();
      else if (isKey('sig')) fields.signature = readString();
      else if (isKey('BFsd')) fields.seedFilter = readString();
      else if (isKey('BFpe')) fields.leechFilter = readString();
      else skipString();
    } else if (type === CHAR_I) {
      const value = readInteger();
      if (isKey('port')) fields.port = value;
      else if (isKey('implied_port')) fields.impliedPort = value !== 0;
      else if (isKey('num')) fields.num = value;
      else if (isKey('interval')) fields.interval = value;
      else if (isKey('seq')) fields.seq = value;
      else if (isKey('cas')) fields.cas = value;
      else if (isKey('seed')) fields.seed = value !== 0 || undefined;
      else if (isKey('noseed')) fields.noSeed = value !== 0 || undefined;
      else if (isKey('scrape')) fields.scrape = value !== 0 || undefined;
    } else if (type === CHAR_L && isKey('values')) readValues(fields);
    else if (type === CHAR_L && isKey('want')) readWant(fields);
    else skipValue();
  }
  at++;
}

function readValues(fields: Fields): void {
  at++;
  const values: Uint8Array[] = [];
  while (input[at] !== CHAR_E) {
    if (isDigit(input[at])) {
      const value = readString();
      if ((value.length === 6 || value.length === 18) && values.length < MAX_VALUES) values.push(value);
    } else skipValue();
  }
  at++;
  fields.values = values;
}

function readWant(fields: Fields): void {
  at++;
  const want = new Set<Family>();
  while (input[at] !== CHAR_E) {
    if (isDigit(input[at])) {
      readKey();
      if (isKey('n4')) want.add(4);
      else if (isKey('n6')) want.add(6);
    } else skipValue();
  }
  at++;
  fields.want = want.size > 0 ? [...want] : undefined;
}

function readErrorList(fields: Fields): void {
  at++;
  if (input[at] === CHAR_I) fields.errorCode = readInteger();
  if (isDigit(input[at])) fields.errorMessage = readString();
  while (input[at] !== CHAR_E) skipValue();
  at++;
}

function interpret(fields: Fields): KrpcMessage | RejectedQuery | undefined {
  const transactionId = fields.t;
  if (
    transactionId === undefined ||
    transactionId.length === 0 ||
    transactionId.length > MAX_TRANSACTION_ID_LENGTH ||
    fields.y === undefined
  )
    return undefined;
  switch (fields.y) {
    case 0x71:
      return interpretQuery(fields, transactionId);
    case 0x72:
      return interpretResponse(fields, transactionId);
    case CHAR_E:
      return {
        kind: 'error',
        transactionId,
        code: fields.errorCode ?? 0,
        message: latin1(fields.errorMessage?.subarray(0, 200)),
      };
    default:
      return undefined;
  }
}

function interpretQuery(fields: Fields, transactionId: Uint8Array): KrpcMessage | RejectedQuery | undefined {
  const { id, q, readOnly, target, infoHash, token, port, impliedPort, want } = fields;
  if (q === undefined || !fields.hasBody) return undefined;
  if (!isId(id)) return reject(transactionId, 'id must have 20 bytes');
  if (q === 'ping') return { kind: 'query', method: 'ping', transactionId, id, readOnly };
  if (q === 'find_node' || q === 'sample_infohashes' || q === 'get') {
    if (!isId(target)) return reject(transactionId, 'target must have 20 bytes');
    if (q === 'get')
      return { kind: 'query', method: q, transactionId, id, readOnly, want, target, seq: fields.seq };
    return { kind: 'query', method: q, transactionId, id, readOnly, want, target };
  }
  if (q === 'put') {
    if (token === undefined) return reject(transactionId, 'put needs the token of a get response');
    return {
      kind: 'query',
      method: q,
      transactionId,
      id,
      readOnly,
      token,
      // An empty salt is the same as none (BEP 44).
      item: { ...itemOf(fields), salt: fields.salt?.length ? fields.salt : undefined },
      cas: fields.cas,
    };
  }
  if (q === 'get_peers') {
    if (!isId(infoHash)) return reject(transactionId, 'info_hash must have 20 bytes');
    const { scrape, noSeed } = fields;
    return {
      kind: 'query',
      method: 'get_peers',
      transactionId,
      id,
      readOnly,
      want,
      infoHash,
      scrape,
      noSeed,
    };
  }
  if (q === 'announce_peer') {
    if (!isId(infoHash)) return reject(transactionId, 'info_hash must have 20 bytes');
    if (token === undefined || token.length > MAX_TOKEN_LENGTH)
      return reject(transactionId, 'announce_peer needs the token of a get_peers response');
    if (!impliedPort && !(port !== undefined && port >= 1 && port <= 65535))
      return reject(transactionId, 'port must be 1 to 65535');
    const ownPort = impliedPort ? 0 : port!;
    return {
      kind: 'query',
      method: 'announce_peer',
      transactionId,
      id,
      readOnly,
      infoHash,
      token,
      port: ownPort,
      impliedPort,
      seed: fields.seed,
    };
  }
  return { kind: 'rejected', transactionId, code: KRPC_METHOD_UNKNOWN, reason: 'Method Unknown' };
}

function interpretResponse(fields: Fields, transactionId: Uint8Array): KrpcMessage | undefined {
  const { id, nodes, nodes6, values, token, samples, ip, seedFilter: seeds, leechFilter: leeches } = fields;
  if (!isId(id)) return undefined;
  return {
    kind: 'response',
    transactionId,
    id,
    nodes: nodes && nodes.length % NODE_INFO_LENGTH === 0 ? nodes : undefined,
    nodes6: nodes6 && nodes6.length % NODE_INFO6_LENGTH === 0 ? nodes6 : undefined,
    values,
    token: token && token.length <= MAX_TOKEN_LENGTH ? token : undefined,
    sample:
      samples && samples.length % ID_LENGTH === 0
        ? { infoHashes: samples, stored: fields.num, intervalSeconds: fields.interval }
        : undefined,
    ip: ip?.length === 6 || ip?.length === 18 ? ip : undefined,
    item: fields.value === undefined && fields.seq === undefined ? undefined : itemOf(fields),
    filters:
      seeds?.length === FILTER_LENGTH && leeches?.length === FILTER_LENGTH ? { seeds, leeches } : undefined,
  };
}

/** Only a `put` has a salt, so the caller adds it. */
function itemOf({ value, publicKey, seq, signature }: Fields): KrpcItem {
  return { value, publicKey, seq, signature };
}

function reject(transactionId: Uint8Array, reason: string): RejectedQuery {
  return { kind: 'rejected', transactionId, code: KRPC_PROTOCOL_ERROR, reason };
}

// ---------------------------------------------------------------- bencode

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= CHAR_0 && byte <= CHAR_9;
}

/** Reads a string's length prefix and checks that the string fits. Leaves `at` on its first byte. */
function readLength(): number {
  const start = at;
  let size = 0;
  let byte = input[at];
  while (isDigit(byte)) {
    size = size * 10 + byte! - CHAR_0;
    // No datagram is this long. The limit also prevents a loss of precision.
    if (size > 65_535) throw MALFORMED;
    byte = input[++at];
  }
  const digits = at - start;
  if (byte !== CHAR_COLON || digits === 0) throw MALFORMED;
  at++;
  if (at + size > input.length) throw MALFORMED;
  return size;
}

function readString(): Uint8Array {
  const size = readLength();
  at += size;
  return input.subarray(at - size, at);
}

/** Reusable buffers for one field, one per length. Copying 20 bytes is faster than creating a view. */
class ShortFields {
  readonly #byLength: (Uint8Array | undefined)[] = new Array(MAX_TOKEN_LENGTH + 1).fill(undefined);

  copy(from: number, size: number): Uint8Array {
    this.#byLength[size] ??= new Uint8Array(size);
    const field = this.#byLength[size];
    for (let index = 0; index < size; index++) field[index] = input[from + index]!;
    return field;
  }
}

const transactionIds = new ShortFields();
const ids = new ShortFields();
const targets = new ShortFields();
const infoHashes = new ShortFields();
const tokens = new ShortFields();
const ips = new ShortFields();

function readShort(fields: ShortFields): Uint8Array {
  const size = readLength();
  at += size;
  return size > MAX_TOKEN_LENGTH ? input.subarray(at - size, at) : fields.copy(at - size, size);
}

/** Returns the character code of a one-letter string, or undefined for any other length. */
function readLetter(): number | undefined {
  const size = readLength();
  at += size;
  return size === 1 ? input[at - 1] : undefined;
}

function readMethod(): KrpcMethod | 'unknown' {
  readKey();
  for (const method of METHODS) if (isKey(method)) return method;
  return 'unknown';
}

function skipString(): void {
  const size = readLength();
  at += size;
}

function readKey(): void {
  keyLength = readLength();
  keyAt = at;
  at += keyLength;
}

function isKey(text: string): boolean {
  if (keyLength !== text.length) return false;
  for (let index = 0; index < text.length; index++) {
    if (input[keyAt + index] !== text.charCodeAt(index)) return false;
  }
  return true;
}

function readInteger(): number {
  const negative = input[++at] === CHAR_MINUS;
  if (negative) at++;
  const start = at;
  let value = 0;
  while (isDigit(input[at])) value = value * 10 + input[at++]! - CHAR_0;
  const digits = at - start;
  if (digits === 0 || digits > MAX_DIGITS || input[at] !== CHAR_E) throw MALFORMED;
  at++;
  // Larger values have lost digits. Unlike a negation, the subtraction never gives -0.
  value = Math.min(value, Number.MAX_SAFE_INTEGER);
  return negative ? 0 - value : value;
}

/** Skips one value of any type and depth. Treats dictionaries as lists. */
function skipValue(): void {
  let depth = 0;
  do {
    const byte = input[at];
    if (isDigit(byte)) skipString();
    else if (byte === CHAR_I) readInteger();
    else if (byte === CHAR_L || byte === CHAR_D) {
      at++;
      depth++;
    } else if (byte === CHAR_E && depth > 0) {
      at++;
      depth--;
    } else throw MALFORMED;
  } while (depth > 0);
}

function latin1(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? '' : String.fromCharCode(...bytes);
}
