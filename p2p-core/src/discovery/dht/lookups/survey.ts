/** The queries that a crawler sends to single nodes, and their decoded answers (BEP 5 and BEP 51). */
import type { Address } from '@skep/host';
import type { Contact } from '../contact.ts';
import type { Family } from '../endpoint.ts';
import { type KrpcResponse, listedContacts } from '../krpc.ts';
import { ID_LENGTH, writeId } from '../node-id.ts';

/** Another node of the DHT. */
export interface DhtContact {
  /** 20 bytes. */
  readonly id: Uint8Array;
  readonly address: Address;
}

/**
 * A question to one DHT node: the nodes that it knows near `target` (20 bytes), or also its infohashes (BEP 51).
 */
export interface SurveyQuery {
  readonly method: 'find_node' | 'sample_infohashes';
  readonly target: Uint8Array;
}

/** A node's answer. Nothing in it is verified. */
export interface SurveyAnswer {
  /** At most 8 nodes near the target. */
  readonly nodes: readonly DhtContact[];
  /** At most 64 infohashes. Empty if the node sent no sample. */
  readonly infoHashes: readonly Uint8Array[];
  /** Number of infohashes that the node stores. */
  readonly stored: number;
  /** Time to wait before asking this node for another sample. */
  readonly intervalMs: number;
}

/** A larger sample does not fit into an Ethernet frame. */
const MAX_INFO_HASHES = 64;
/** The longest interval that BEP 51 allows. It also applies if a node states none. */
const MAX_INTERVAL_SECONDS = 21_600;

/** Copies an untrusted response and limits its values. */
export function readSurveyAnswer(response: KrpcResponse, family: Family): SurveyAnswer {
  const { sample } = response;
  const packed = sample?.infoHashes ?? new Uint8Array(0);
  const length = Math.min(packed.length / ID_LENGTH, MAX_INFO_HASHES);
  return {
    nodes: listedContacts(response, family).map(toDhtContact),
    infoHashes: Array.from({ length }, (_, index) => copyId(packed, index * ID_LENGTH)),
    stored: Math.max(sample?.stored ?? 0, length),
    intervalMs: 1_000 * Math.max(0, Math.min(sample?.intervalSeconds ?? Infinity, MAX_INTERVAL_SECONDS)),
  };
}

export const toDhtContact = ({ id, address }: Contact): DhtContact => ({ id: writeId(id), address });

function copyId(bytes: Uint8Array, at: number): Uint8Array {
  return new Uint8Array(bytes.subarray(at, at + ID_LENGTH));
}
