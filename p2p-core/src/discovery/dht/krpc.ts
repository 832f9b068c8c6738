/**
 * Message types and encoder for KRPC, the protocol of the mainline DHT (BEP 5, "KRPC Protocol").
 *
 * Messages are small and have a fixed shape, and a busy node handles tens of thousands per second. KRPC
 * therefore has its own codec that builds no dictionaries. Tests compare it with wire/bencode.ts.
 */
import { ID_LENGTH } from './node-id.ts';

export type KrpcMethod = KrpcQuery['method'];

interface QueryFields {
  readonly kind: 'query';
  readonly transactionId: Uint8Array;
  /** The sender's node id, 20 bytes. */
  readonly id: Uint8Array;
  /** The sender answers no queries and must not be added to routing tables (BEP 43). */
  readonly readOnly: boolean;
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

export interface GetPeersQuery extends QueryFields {
  readonly method: 'get_peers';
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
}

/** A query without a transaction id. */
export type QueryBody = KrpcQuery extends infer Q
  ? Q extends KrpcQuery
    ? Omit<Q, 'transactionId'>
    : never
  : never;

export type KrpcQuery = PingQuery | TargetQuery | GetPeersQuery | AnnouncePeerQuery;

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

/** Fits our largest message, a response with 8 nodes and either 50 peers or 20 infohashes. */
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

function assertFits(message: KrpcResponse | KrpcError | QueryBody, transactionId: Uint8Array): void {
  let total = 200 + transactionId.length;
  if (message.kind === 'error') total += message.message.length;
  if (message.kind === 'query' && message.method === 'announce_peer') total += message.token.length;
  if (message.kind === 'response') {
    total += (message.nodes?.length ?? 0) + (message.nodes6?.length ?? 0) + (message.token?.length ?? 0);
    total += message.sample?.infoHashes.length ?? 0;
    if (message.values !== undefined) for (const value of message.values) total += value.length + 3;
  }
  if (total > SCRATCH_LENGTH)
    throw new RangeError(
      `This DHT message may need ${total} bytes, but the limit is ${SCRATCH_LENGTH}. Send less data.`,
    );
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
  ascii('d1:ad2:id');
  byteString(query.id);
  switch (query.method) {
    case 'ping':
      ascii('e1:q4:ping');
      break;
    case 'find_node':
      ascii('6:target');
      byteString(query.target);
      ascii('e1:q9:find_node');
      break;
    case 'sample_infohashes':
      ascii('6:target');
      byteString(query.target);
      ascii('e1:q17:sample_infohashes');
      break;
    case 'get_peers':
      ascii('9:info_hash');
      byteString(query.infoHash);
      ascii('e1:q9:get_peers');
      break;
    case 'announce_peer':
      ascii(query.impliedPort ? '12:implied_porti1e9:info_hash' : '9:info_hash');
      byteString(query.infoHash);
      ascii(`4:porti${query.port}e5:token`);
      byteString(query.token);
      ascii('e1:q13:announce_peer');
      break;
  }
  if (query.readOnly) ascii('2:roi1e');
  ascii('1:t');
  byteString(transactionId);
  ascii(QUERY_END);
}

function writeResponse(response: KrpcResponse): void {
  ascii('d1:rd2:id');
  byteString(response.id);
  // Bencode sorts keys, so the fields of a sample are not next to each other.
  const { sample } = response;
  if (sample?.intervalSeconds !== undefined) ascii(`8:intervali${sample.intervalSeconds}e`);
  if (response.nodes !== undefined) {
    ascii('5:nodes');
    byteString(response.nodes);
  }
  if (response.nodes6 !== undefined) {
    ascii('6:nodes6');
    byteString(response.nodes6);
  }
  if (sample !== undefined) {
    if (sample.stored !== undefined) ascii(`3:numi${sample.stored}e`);
    ascii('7:samples');
    byteString(sample.infoHashes);
  }
  if (response.token !== undefined) {
    ascii('5:token');
    byteString(response.token);
  }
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
