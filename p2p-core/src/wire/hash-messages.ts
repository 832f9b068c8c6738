/** The bodies of the messages that carry nodes of a file's Merkle tree (BEP 52). */
import { NODE_BYTES } from '@skep/host';

/** Names `count` neighbouring nodes of a tree, and the nodes that prove them. */
export interface HashRange {
  /** The root of the file's tree, 32 bytes. */
  readonly root: Uint8Array;
  /** The height of the nodes above the leaves. */
  readonly base: number;
  readonly index: number;
  readonly count: number;
  /** The proof reaches this many layers above `base`. */
  readonly proofLayers: number;
}

/** `hashes` holds the nodes, followed by the proof from the bottom up. It is a view into the input. */
export type HashMessage =
  | { readonly type: 'hash-request' | 'hash-reject'; readonly range: HashRange }
  | { readonly type: 'hashes'; readonly range: HashRange; readonly hashes: Uint8Array };

/** The types of the message ids from `FIRST_HASH_ID` up. */
export const hashTypes = ['hash-request', 'hashes', 'hash-reject'] as const;
export const FIRST_HASH_ID = 21;
export const HASH_RANGE_BYTES = NODE_BYTES + 16;

/** `body` must have at least `HASH_RANGE_BYTES`. */
export function decodeHashBody(id: number, body: Uint8Array): HashMessage {
  const numbers = new DataView(body.buffer, body.byteOffset + NODE_BYTES);
  const range = {
    root: new Uint8Array(body.subarray(0, NODE_BYTES)),
    base: numbers.getUint32(0),
    index: numbers.getUint32(4),
    count: numbers.getUint32(8),
    proofLayers: numbers.getUint32(12),
  };
  const type = hashTypes[id - FIRST_HASH_ID]!;
  return type === 'hashes' ? { type, range, hashes: body.subarray(HASH_RANGE_BYTES) } : { type, range };
}

export function encodeHashBody(message: HashMessage): Uint8Array {
  const { root, base, index, count, proofLayers } = message.range;
  const hashes = message.type === 'hashes' ? message.hashes : [];
  const body = new Uint8Array(HASH_RANGE_BYTES + hashes.length);
  const numbers = new DataView(body.buffer, NODE_BYTES);
  body.set(root);
  for (const [at, value] of [base, index, count, proofLayers].entries()) numbers.setUint32(4 * at, value);
  body.set(hashes, HASH_RANGE_BYTES);
  return body;
}
