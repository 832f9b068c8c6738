/** The messages of KRPC, the protocol of the mainline DHT (BEP 5, "KRPC Protocol"), and their encoding. */

import { isSharable, reachOf } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import {
  BencodeError,
  BencodeReader,
  type BencodeValue,
  bytesOf,
  type DecodeLimits,
  integerOf,
  listOf,
  textOf,
} from '../../wire/bencode.ts';
import { BUCKET_SIZE, type Contact, nodeInfoLength, readContacts } from './contact.ts';
import { Bencoded, DatagramWriter, type Writable } from './datagram-writer.ts';
import { type Family, unpackEndpoint } from './endpoint.ts';
import { ID_LENGTH } from './node-id.ts';

interface QueryFields {
  readonly kind: 'query';
  readonly transactionId: Uint8Array;
  /** The sender's node id, 20 bytes. */
  readonly id: Uint8Array;
  /** The sender answers no queries and must not be added to routing tables (BEP 43). */
  readonly readOnly: boolean;
  /** The families of the nodes to list (BEP 32). The default is the family of the datagram. */
  readonly want?: readonly Family[];
}

export interface PingQuery extends QueryFields {
  readonly method: 'ping';
}

/** Asks for the nodes near a target. `sample_infohashes` also asks for stored infohashes (BEP 51). */
export interface TargetQuery extends QueryFields {
  readonly method: 'find_node' | 'sample_infohashes';
  /** 20 bytes. */
  readonly target: Uint8Array;
}

/** The fields of a stored item (BEP 44). An immutable item has only a value. */
export interface KrpcItem {
  /** Bencoded. */
  readonly value?: Uint8Array;
  readonly publicKey?: Uint8Array;
  readonly salt?: Uint8Array;
  readonly seq?: number;
  readonly signature?: Uint8Array;
}

export interface GetQuery extends QueryFields {
  readonly method: 'get';
  /** 20 bytes. */
  readonly target: Uint8Array;
  /** The sender has this version of a mutable item, and needs only a later one. */
  readonly seq?: number;
}

export interface PutQuery extends QueryFields {
  readonly method: 'put';
  readonly token: Uint8Array;
  readonly item: KrpcItem;
  /** Replace a stored item only if it has this sequence number. */
  readonly cas?: number;
}

export interface GetPeersQuery extends QueryFields {
  readonly method: 'get_peers';
  /** Asks for Bloom filters of the seeds and the leeches (BEP 33). */
  readonly scrape?: true;
  /** The sender wants no seeds (BEP 33). */
  readonly noSeed?: true;
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
}

export interface AnnouncePeerQuery extends QueryFields {
  readonly method: 'announce_peer';
  readonly infoHash: Uint8Array;
  readonly token: Uint8Array;
  /** 1 to 65535, or 0 with `impliedPort`. */
  readonly port: number;
  /** The peer listens on the source port of this datagram. */
  readonly impliedPort: boolean;
  /** The peer has the whole torrent (BEP 33). */
  readonly seed?: true;
}

/** A query without a transaction id. */
export type QueryBody = KrpcQuery extends infer Q
  ? Q extends KrpcQuery
    ? Omit<Q, 'transactionId'>
    : never
  : never;

export type KrpcQuery = PingQuery | TargetQuery | GetPeersQuery | AnnouncePeerQuery | GetQuery | PutQuery;

export interface KrpcResponse {
  readonly kind: 'response';
  readonly transactionId: Uint8Array;
  readonly id: Uint8Array;
  /** Compact node info, 26 bytes per node: id, IPv4 address and port. */
  readonly nodes?: Uint8Array;
  /** Compact IPv6 node info, 38 bytes per node (BEP 32). */
  readonly nodes6?: Uint8Array;
  /** Compact peers, each 6 or 18 bytes. */
  readonly values?: readonly Uint8Array[];
  readonly token?: Uint8Array;
  readonly sample?: KrpcSample;
  /** The compact address from which the query came (BEP 42). */
  readonly ip?: Uint8Array;
  readonly item?: KrpcItem;
  /** Bloom filters of 256 bytes each (BEP 33). */
  readonly filters?: { readonly seeds: Uint8Array; readonly leeches: Uint8Array };
}

/** The fields `samples`, `num` and `interval` of BEP 51. */
export interface KrpcSample {
  /** 20 bytes per infohash. */
  readonly infoHashes: Uint8Array;
  /** Number of infohashes that the node stores. */
  readonly stored?: number;
  /** Time until the node offers a different sample. */
  readonly intervalSeconds?: number;
}

export interface KrpcError {
  readonly kind: 'error';
  readonly transactionId: Uint8Array;
  readonly code: number;
  readonly message: string;
}

/** An invalid query that should be answered with an error. */
export interface RejectedQuery {
  readonly kind: 'rejected';
  readonly transactionId: Uint8Array;
  readonly code: number;
  readonly reason: string;
}

export type KrpcMessage = KrpcQuery | KrpcResponse | KrpcError;

/** Error codes of BEP 5, "Errors". */
export const KRPC_PROTOCOL_ERROR = 203;
const KRPC_METHOD_UNKNOWN = 204;

/** Bytes of a Bloom filter (BEP 33). */
export const FILTER_LENGTH = 256;

/** We send other nodes' transaction ids and tokens back to them. These limits keep our messages small. */
const MAX_TRANSACTION_ID_LENGTH = 32;
const MAX_TOKEN_LENGTH = 64;
const MAX_VALUES = 256;
const MAX_ERROR_LENGTH = 200;
/** Fits our largest message, a response with 8 nodes of each family and an item of 1,000 bytes. */
const MAX_MESSAGE_LENGTH = 2048;

/** The `v` field, which identifies the client: two letters and a version (BEP 5). */
const CLIENT_VERSION = 'SK01';

/** Decodes the first 8 nodes of one family that a response lists. */
export function listedContacts(response: KrpcResponse, family: Family): Contact[] {
  const nodes = family === 4 ? response.nodes : response.nodes6;
  return nodes === undefined ? [] : readContacts(nodes, family, BUCKET_SIZE);
}

/** Removes the nodes and the peers that are nearer to us than the sender. A stranger could otherwise make us call local programs. */
export function withoutNearer(response: KrpcResponse, sender: string): KrpcResponse {
  const isNear = reachOf(sender) < 2;
  // The first test spares a large simulation the text of each address.
  const isAllowed = (bytes: Uint8Array, at: number, family: Family) =>
    (isNear && family === 4 && bytes[at] !== 127) ||
    isSharable(unpackEndpoint(bytes, at, family).host, sender);
  const allowedNodes = (nodes: Uint8Array, family: Family) => {
    const step = nodeInfoLength(family);
    let kept = nodes;
    for (let at = (Math.floor(nodes.length / step) - 1) * step; at >= 0; at -= step)
      if (!isAllowed(nodes, at + ID_LENGTH, family))
        kept = concatBytes([kept.subarray(0, at), kept.subarray(at + step)]);
    return kept;
  };
  const { nodes, nodes6, values } = response;
  return {
    ...response,
    nodes: nodes && allowedNodes(nodes, 4),
    nodes6: nodes6 && allowedNodes(nodes6, 6),
    values: values?.filter((value) => isAllowed(value, 0, value.length === 6 ? 4 : 6)),
  };
}

// ---------------------------------------------------------------- encoding

const writer = new DatagramWriter(MAX_MESSAGE_LENGTH);

/**
 * Encodes a message into a shared buffer. Send or copy the result before the next call; Host sockets make
 * their own copy. Throws RangeError if the message exceeds 2,048 bytes.
 */
export function encodeKrpc(message: KrpcMessage): Uint8Array {
  const t = message.transactionId;
  if (message.kind === 'query') return encodeQuery(message, t);
  if (message.kind === 'error')
    return writer.write({ e: [message.code, message.message], t, v: CLIENT_VERSION, y: 'e' });
  return writer.write({ ip: message.ip, r: valuesOf(message), t, v: CLIENT_VERSION, y: 'r' });
}

/** Like `encodeKrpc`, but takes the transaction id separately. */
export function encodeQuery(query: QueryBody, t: Uint8Array): Uint8Array {
  return writer.write({
    a: argumentsOf(query),
    q: query.method,
    ro: flag(query.readOnly),
    t,
    v: CLIENT_VERSION,
    y: 'q',
  });
}

const flag = (isSet: boolean | undefined) => (isSet ? 1 : undefined);

function argumentsOf(query: QueryBody): Writable {
  const { id } = query;
  const want = query.want?.map((family) => `n${family}`);
  switch (query.method) {
    case 'ping':
      return { id };
    case 'find_node':
    case 'sample_infohashes':
      return { id, target: query.target, want };
    case 'get':
      return { id, seq: query.seq, target: query.target, want };
    case 'get_peers':
      return { id, info_hash: query.infoHash, noseed: flag(query.noSeed), scrape: flag(query.scrape), want };
    case 'announce_peer': {
      const { impliedPort, infoHash, port, seed, token } = query;
      return { id, implied_port: flag(impliedPort), info_hash: infoHash, port, seed: flag(seed), token };
    }
    case 'put': {
      const { cas, item, token } = query;
      return { cas, id, salt: item.salt?.length ? item.salt : undefined, token, ...itemFields(item) };
    }
  }
}

function valuesOf({ id, nodes, nodes6, token, values, sample, item, filters }: KrpcResponse): Writable {
  const common = { id, nodes, nodes6, token, values };
  if (!sample && !item && !filters) return common;
  return {
    ...common,
    ...(sample && { interval: sample.intervalSeconds, num: sample.stored, samples: sample.infoHashes }),
    ...(item && itemFields(item)),
    ...(filters && { BFpe: filters.leeches, BFsd: filters.seeds }),
  };
}

function itemFields({ publicKey, seq, signature, value }: KrpcItem) {
  return { k: publicKey, seq, sig: signature, v: value && new Bencoded(value) };
}

// ---------------------------------------------------------------- decoding

/** Other clients accept leading zeros too. The size of a datagram limits the depth. */
const limits: DecodeLimits = { tolerant: true, maxDepth: Infinity };

/**
 * The known fields of a query's arguments or a response's values, with unchecked types. An object with fixed
 * properties is much faster than a dictionary. `v` stays bencoded, because hashes cover it as sent (BEP 44).
 */
type Body = ReturnType<typeof emptyBody>;

function emptyBody() {
  const none = undefined as BencodeValue | undefined;
  // biome-ignore format: the fields of BEP 5, 32, 33, 44 and 51 have one line each
  return {
    id: none, target: none, info_hash: none, token: none, port: none, implied_port: none, nodes: none, values: none,
    want: none, nodes6: none,
    seed: none, noseed: none, scrape: none, BFsd: none, BFpe: none,
    v: none, k: none, salt: none, sig: none, seq: none, cas: none,
    samples: none, num: none, interval: none,
  };
}

interface Message {
  transactionId?: Uint8Array;
  type?: string;
  method?: string;
  readOnly?: boolean;
  ip?: BencodeValue;
  error?: BencodeValue[];
  body?: Body;
}

/**
 * Decodes a datagram. Returns a RejectedQuery for a query that needs an error response, and undefined for
 * other invalid input. Like other clients, it ignores unknown keys and invalid optional fields. Byte fields are
 * views of `datagram`. Never throws.
 */
export function decodeKrpc(datagram: Uint8Array): KrpcMessage | RejectedQuery | undefined {
  const reader = new BencodeReader(datagram, limits);
  let message: Message;
  try {
    message = readMessage(reader);
  } catch (error) {
    if (error instanceof BencodeError) return undefined;
    throw error;
  }
  const { transactionId, type, body } = message;
  if (reader.end < datagram.length) return undefined;
  if (!transactionId?.length || transactionId.length > MAX_TRANSACTION_ID_LENGTH) return undefined;
  if (type === 'e') return readError(transactionId, message.error ?? []);
  if (type === 'q') return body && readQuery(transactionId, message, body);
  return type === 'r' ? body && readResponse(transactionId, message, body) : undefined;
}

function readMessage(reader: BencodeReader): Message {
  const message: Message = {};
  if (!reader.enterDictionary()) return message;
  for (let key = reader.nextKey(); key !== undefined; key = reader.nextKey()) {
    if (key === 't') message.transactionId = bytesOf(reader.readValue());
    else if (key === 'y') message.type = reader.readLatin1();
    else if (key === 'q') message.method = reader.readLatin1();
    else if (key === 'ro') message.readOnly = reader.readValue() === 1;
    else if (key === 'ip') message.ip = reader.readValue();
    else if (key === 'e') message.error = listOf(reader.readValue());
    else if ((key === 'a' || key === 'r') && reader.enterDictionary()) message.body = readBody(reader);
    else reader.readValue();
  }
  return message;
}

function readBody(reader: BencodeReader): Body {
  const body = emptyBody();
  for (let key = reader.nextKey(); key !== undefined; key = reader.nextKey()) {
    const value = key === 'v' ? reader.readBencoded() : reader.readValue();
    if (Object.hasOwn(body, key)) body[key as keyof Body] = value;
  }
  return body;
}

function readError(transactionId: Uint8Array, [code, text]: BencodeValue[]): KrpcError {
  const message = String.fromCharCode(...(bytesOf(text)?.subarray(0, MAX_ERROR_LENGTH) ?? []));
  return { kind: 'error', transactionId, code: integerOf(code) ?? 0, message };
}

function readQuery(
  transactionId: Uint8Array,
  message: Message,
  body: Body,
): KrpcQuery | RejectedQuery | undefined {
  const { method, readOnly = false } = message;
  if (method === undefined) return undefined;
  const reject = (reason: string, code = KRPC_PROTOCOL_ERROR): RejectedQuery => ({
    kind: 'rejected',
    transactionId,
    code,
    reason,
  });
  const id = sized(body.id, ID_LENGTH);
  if (id === undefined) return reject('id must have 20 bytes');
  const kind = 'query';
  switch (method) {
    case 'ping':
      return { kind, method, transactionId, id, readOnly };
    case 'find_node':
    case 'sample_infohashes':
    case 'get': {
      const target = sized(body.target, ID_LENGTH);
      if (target === undefined) return reject('target must have 20 bytes');
      const want = readWant(body);
      if (method !== 'get') return { kind, method, transactionId, id, readOnly, want, target };
      return { kind, method, transactionId, id, readOnly, want, target, seq: integerOf(body.seq) };
    }
    case 'get_peers': {
      const infoHash = sized(body.info_hash, ID_LENGTH);
      if (infoHash === undefined) return reject('info_hash must have 20 bytes');
      const scrape = readFlag(body.scrape);
      const noSeed = readFlag(body.noseed);
      return { kind, method, transactionId, id, readOnly, want: readWant(body), infoHash, scrape, noSeed };
    }
    case 'announce_peer': {
      const infoHash = sized(body.info_hash, ID_LENGTH);
      if (infoHash === undefined) return reject('info_hash must have 20 bytes');
      const token = readToken(body);
      if (token === undefined) return reject('announce_peer needs the token of a get_peers response');
      const impliedPort = readFlag(body.implied_port) ?? false;
      const port = impliedPort ? 0 : (integerOf(body.port) ?? 0);
      if (!impliedPort && (port < 1 || port > 65_535)) return reject('port must be 1 to 65535');
      const seed = readFlag(body.seed);
      return { kind, method, transactionId, id, readOnly, infoHash, token, port, impliedPort, seed };
    }
    case 'put': {
      const token = readToken(body);
      if (token === undefined) return reject('put needs the token of a get response');
      const salt = bytesOf(body.salt);
      // An empty salt is the same as none (BEP 44).
      const item = { ...readItemFields(body), salt: salt?.length ? salt : undefined };
      return { kind, method, transactionId, id, readOnly, token, item, cas: integerOf(body.cas) };
    }
    default:
      return reject('Method Unknown', KRPC_METHOD_UNKNOWN);
  }
}

function readResponse(transactionId: Uint8Array, message: Message, body: Body): KrpcResponse | undefined {
  const id = sized(body.id, ID_LENGTH);
  if (id === undefined) return undefined;
  const infoHashes = records(body.samples, ID_LENGTH);
  const seeds = sized(body.BFsd, FILTER_LENGTH);
  const leeches = sized(body.BFpe, FILTER_LENGTH);
  const { ip } = message;
  return {
    kind: 'response',
    transactionId,
    id,
    nodes: records(body.nodes, nodeInfoLength(4)),
    nodes6: records(body.nodes6, nodeInfoLength(6)),
    values: listOf(body.values)?.filter(isEndpoint).slice(0, MAX_VALUES),
    token: readToken(body),
    sample: infoHashes && {
      infoHashes,
      stored: integerOf(body.num),
      intervalSeconds: integerOf(body.interval),
    },
    ip: isEndpoint(ip) ? ip : undefined,
    item: body.v !== undefined || integerOf(body.seq) !== undefined ? readItemFields(body) : undefined,
    filters: seeds && leeches && { seeds, leeches },
  };
}

function readItemFields(body: Body): KrpcItem {
  return {
    value: bytesOf(body.v),
    publicKey: bytesOf(body.k),
    seq: integerOf(body.seq),
    signature: bytesOf(body.sig),
  };
}

function readWant(body: Body): Family[] | undefined {
  const names = listOf(body.want)?.map(textOf);
  const want = names && ([4, 6] as const).filter((family) => names.includes(`n${family}`));
  return want?.length ? want : undefined;
}

function readToken(body: Body): Uint8Array | undefined {
  const token = bytesOf(body.token);
  return token !== undefined && token.length <= MAX_TOKEN_LENGTH ? token : undefined;
}

const readFlag = (value: BencodeValue | undefined) => (integerOf(value) ? true : undefined);

/** A byte string of exactly `length` bytes. */
const sized = (value: BencodeValue | undefined, length: number) =>
  value instanceof Uint8Array && value.length === length ? value : undefined;

/** A byte string that consists of whole records of `length` bytes. */
const records = (value: BencodeValue | undefined, length: number) =>
  value instanceof Uint8Array && value.length % length === 0 ? value : undefined;

const isEndpoint = (value: BencodeValue | undefined): value is Uint8Array =>
  value instanceof Uint8Array && (value.length === 6 || value.length === 18);
