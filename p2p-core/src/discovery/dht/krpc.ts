/**
 * Message types and encoder for KRPC, the protocol of the mainline DHT (BEP 5, "KRPC Protocol").
 *
 * Messages are small and have a fixed shape, and a busy node handles tens of thousands per second. KRPC
 * therefore has its own codec that builds no dictionaries. Tests compare it with wire/bencode.ts.
 */
import type { Family } from './endpoint.ts';
import { ID_LENGTH } from './node-id.ts';

export type KrpcMethod = KrpcQuery['method'];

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
export const KRPC_GENERIC_ERROR = 201;
export const KRPC_PROTOCOL_ERROR = 203;
export const KRPC_METHOD_UNKNOWN = 204;

/** Compact node info: 20 bytes of id, 6 of address (BEP 5, "Contact Encoding"). */
export const NODE_INFO_LENGTH = 26;
export const NODE_INFO6_LENGTH = 38;

export const nodeInfoLength = (family: Family): number =>
  family === 4 ? NODE_INFO_LENGTH : NODE_INFO6_LENGTH;

export const nodesOf = (response: KrpcResponse, family: Family): Uint8Array | undefined =>
  family === 4 ? response.nodes : response.nodes6;

/** Bytes of a Bloom filter (BEP 33). */
export const FILTER_LENGTH = 256;

/** We send other nodes' transaction ids and tokens back to them. These limits keep our messages small. */
export const MAX_TRANSACTION_ID_LENGTH = 32;
export const MAX_TOKEN_LENGTH = 64;
export const MAX_VALUES = 256;

/** The `v` field, which identifies the client: two letters and a version (BEP 5). */
const CLIENT_VERSION = 'SK01';
// Concatenated once, so that V8 does not have to flatten a new string for each message.
const QUERY_END = `1:v4:${CLIENT_VERSION}1:y1:qe`;
const RESPONSE_END = `1:v4:${CLIENT_VERSION}1:y1:re`;
const ERROR_END = `1:v4:${CLIENT_VERSION}1:y1:ee`;
const METHOD_FIELDS: Readonly<Record<KrpcMethod, string>> = {
  get_peers: 'e1:q9:get_peers',
  find_node: 'e1:q9:find_node',
  ping: 'e1:q4:ping',
  announce_peer: 'e1:q13:announce_peer',
  sample_infohashes: 'e1:q17:sample_infohashes',
  get: 'e1:q3:get',
  put: 'e1:q3:put',
};

/** The most frequent methods come first. */
export const METHODS = Object.keys(METHOD_FIELDS) as readonly KrpcMethod[];

/** Fits our largest message, a response with 8 nodes of each family and an item of 1,000 bytes. */
const SCRATCH_LENGTH = 2048;
const scratch = new Uint8Array(SCRATCH_LENGTH);
let length = 0;

/** Cached views of `scratch`, indexed by length. Creating a view costs as much as encoding a ping. */
const views: (Uint8Array | undefined)[] = new Array(SCRATCH_LENGTH + 1).fill(undefined);

function ascii(text: string): void {
  for (let index = 0; index < text.length; index++) scratch[length++] = text.charCodeAt(index);
}

/** Writes a byte string. `assertFits` has already checked its length. */
function byteString(bytes: Uint8Array): void {
  const size = bytes.length;
  if (size >= 1_000) scratch[length++] = 0x30 + ((size / 1_000) | 0);
  if (size >= 100) scratch[length++] = 0x30 + (((size / 100) | 0) % 10);
  if (size >= 10) scratch[length++] = 0x30 + (((size / 10) | 0) % 10);
  scratch[length++] = 0x30 + (size % 10);
  scratch[length++] = 0x3a;
  if (bytes.length > 24) {
    scratch.set(bytes, length);
    length += bytes.length;
  } else {
    for (let index = 0; index < bytes.length; index++) scratch[length++] = bytes[index]!;
  }
}

/** Writes a key and its byte string, if there is one. */
function optionalBytes(key: string, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) return;
  ascii(key);
  byteString(bytes);
}

function writeSignature({ seq, signature }: KrpcItem): void {
  if (seq !== undefined) ascii(`3:seqi${seq}e`);
  optionalBytes('3:sig', signature);
}

function writeValue({ value }: KrpcItem): void {
  if (value === undefined) return;
  ascii('1:v');
  scratch.set(value, length);
  length += value.length;
}

function assertFits(message: KrpcResponse | KrpcError | QueryBody, transactionId: Uint8Array): void {
  let total = 200 + transactionId.length;
  if (message.kind === 'error') total += message.message.length;
  if (message.kind === 'query' && message.method === 'announce_peer') total += message.token.length;
  if (message.kind === 'query' && message.method === 'put')
    total += message.token.length + sizeOf(message.item);
  if (message.kind === 'response') {
    total += (message.nodes?.length ?? 0) + (message.nodes6?.length ?? 0) + (message.token?.length ?? 0);
    if (message.item !== undefined) total += sizeOf(message.item);
    if (message.filters !== undefined) total += 2 * FILTER_LENGTH;
    total += message.sample?.infoHashes.length ?? 0;
    if (message.values !== undefined) for (const value of message.values) total += value.length + 3;
  }
  if (total > SCRATCH_LENGTH)
    throw new RangeError(
      `This DHT message may need ${total} bytes, but the limit is ${SCRATCH_LENGTH}. Send less data.`,
    );
}

/** An upper bound for the encoded fields of an item. */
function sizeOf({ value, salt }: KrpcItem): number {
  return 160 + (value?.length ?? 0) + (salt?.length ?? 0);
}

/**
 * Encodes a message into a shared buffer. Send or copy the result before the next call; Host sockets make
 * their own copy. Throws RangeError if the message may exceed 2,048 bytes.
 */
export function encodeKrpc(message: KrpcMessage): Uint8Array {
  if (message.kind === 'query') return encodeQuery(message, message.transactionId);
  assertFits(message, message.transactionId);
  length = 0;
  if (message.kind === 'response') writeResponse(message);
  else writeError(message);
  return written();
}

/** Like `encodeKrpc`, but takes the transaction id separately. */
export function encodeQuery(query: QueryBody, transactionId: Uint8Array): Uint8Array {
  assertFits(query, transactionId);
  length = 0;
  writeQuery(query, transactionId);
  return written();
}

function written(): Uint8Array {
  let view = views[length];
  if (view === undefined) {
    view = scratch.subarray(0, length);
    views[length] = view;
  }
  return view;
}

function writeQuery(query: QueryBody, transactionId: Uint8Array): void {
  ascii('d1:ad');
  if (query.method === 'put' && query.cas !== undefined) ascii(`3:casi${query.cas}e`);
  ascii('2:id');
  byteString(query.id);
  switch (query.method) {
    case 'get':
      if (query.seq !== undefined) ascii(`3:seqi${query.seq}e`);
      optionalBytes('6:target', query.target);
      break;
    case 'find_node':
    case 'sample_infohashes':
      optionalBytes('6:target', query.target);
      break;
    case 'get_peers':
      optionalBytes('9:info_hash', query.infoHash);
      if (query.noSeed) ascii('6:noseedi1e');
      if (query.scrape) ascii('6:scrapei1e');
      break;
    case 'announce_peer':
      if (query.impliedPort) ascii('12:implied_porti1e');
      optionalBytes('9:info_hash', query.infoHash);
      ascii(`4:porti${query.port}e`);
      if (query.seed) ascii('4:seedi1e');
      optionalBytes('5:token', query.token);
      break;
    case 'put':
      optionalBytes('1:k', query.item.publicKey);
      if (query.item.salt?.length) optionalBytes('4:salt', query.item.salt);
      writeSignature(query.item);
      optionalBytes('5:token', query.token);
      writeValue(query.item);
      break;
  }
  if (query.want !== undefined) ascii(`4:wantl${query.want.map((family) => `2:n${family}`).join('')}e`);
  ascii(METHOD_FIELDS[query.method]);
  if (query.readOnly) ascii('2:roi1e');
  ascii('1:t');
  byteString(transactionId);
  ascii(QUERY_END);
}

function writeResponse(response: KrpcResponse): void {
  const { sample, item, filters } = response;
  ascii('d');
  optionalBytes('2:ip', response.ip);
  ascii('1:rd');
  optionalBytes('4:BFpe', filters?.leeches);
  optionalBytes('4:BFsd', filters?.seeds);
  ascii('2:id');
  byteString(response.id);
  // Bencode sorts keys, so the fields of a sample or an item are not next to each other.
  if (sample?.intervalSeconds !== undefined) ascii(`8:intervali${sample.intervalSeconds}e`);
  optionalBytes('1:k', item?.publicKey);
  optionalBytes('5:nodes', response.nodes);
  optionalBytes('6:nodes6', response.nodes6);
  if (sample !== undefined) {
    if (sample.stored !== undefined) ascii(`3:numi${sample.stored}e`);
    ascii('7:samples');
    byteString(sample.infoHashes);
  }
  if (item !== undefined) writeSignature(item);
  optionalBytes('5:token', response.token);
  if (item !== undefined) writeValue(item);
  if (response.values !== undefined) {
    ascii('6:valuesl');
    for (const value of response.values) byteString(value);
    ascii('e');
  }
  ascii('e1:t');
  byteString(response.transactionId);
  ascii(RESPONSE_END);
}

/** Writes the message as Latin-1. Our own error messages are all ASCII. */
function writeError(error: KrpcError): void {
  ascii(`d1:eli${error.code}e${error.message.length}:`);
  ascii(error.message);
  ascii('e1:t');
  byteString(error.transactionId);
  ascii(ERROR_END);
}

export function isId(bytes: Uint8Array | undefined): bytes is Uint8Array {
  return bytes !== undefined && bytes.length === ID_LENGTH;
}
