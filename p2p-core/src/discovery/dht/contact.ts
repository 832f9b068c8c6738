/** A contact is a node's id with its address. Messages list contacts as "compact node info" (BEP 5 and BEP 32). */
import { type Address, parseIp } from '@skep/host';
import {
  endpointLength,
  type Family,
  hostKeyAt,
  isSendable,
  packEndpoint,
  unpackEndpoint,
} from './endpoint.ts';
import { ID_LENGTH, type NodeId, readId, writeId } from './node-id.ts';

/** Nodes per bucket and per response (Kademlia's k). */
export const BUCKET_SIZE = 8;

export interface Contact {
  readonly id: NodeId;
  readonly address: Address;
  /** The result of `hostKeyOf` for the address. */
  readonly hostKey: number;
}

/** Bytes of one contact in compact node info. */
export const nodeInfoLength = (family: Family): number => ID_LENGTH + endpointLength(family);

/** Decodes the first `limit` contacts of compact node info. Skips addresses that are not unicast destinations. */
export function readContacts(nodes: Uint8Array, family: Family, limit = Infinity): Contact[] {
  const contacts: Contact[] = [];
  const step = nodeInfoLength(family);
  const end = Math.min(nodes.length, limit * step);
  for (let at = 0; at + step <= end; at += step) {
    const ipAt = at + ID_LENGTH;
    if (!isSendable(nodes, ipAt, family)) continue;
    const address = unpackEndpoint(nodes, ipAt, family);
    contacts.push({ id: readId(nodes, at), address, hostKey: hostKeyAt(nodes, ipAt, family) });
  }
  return contacts;
}

/** Encodes contacts of one family as compact node info. The result is a view of `buffer`, if there is one. */
export function writeContacts(contacts: readonly Contact[], family: Family, buffer?: Uint8Array): Uint8Array {
  const step = nodeInfoLength(family);
  const length = contacts.length * step;
  const nodes = buffer?.subarray(0, length) ?? new Uint8Array(length);
  contacts.forEach(({ id, address, hostKey }, index) => {
    writeId(id, nodes, index * step);
    // An IPv4 address is its own host key, which saves parsing it.
    packEndpoint(
      family === 4 ? hostKey : parseIp(address.host)!,
      address.port,
      nodes,
      index * step + ID_LENGTH,
    );
  });
  return nodes;
}
