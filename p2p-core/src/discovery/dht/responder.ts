/**
 * Builds the responses to the queries of BEP 5, 32, 33, 44 and 51. Each response is one datagram. Only
 * queries get a response, so an attacker cannot start an endless exchange between two nodes.
 */
import type { Address, Compute } from '@skep/host';
import { BUCKET_SIZE, nodeInfoLength, writeContacts } from './contact.ts';
import { compactEndpoint, type Family, hostKeyOf, isLocal } from './endpoint.ts';
import type { Guests } from './guests.ts';
import {
  encodeKrpc,
  KRPC_PROTOCOL_ERROR,
  type KrpcQuery,
  type KrpcResponse,
  type RejectedQuery,
} from './krpc.ts';
import { readId } from './node-id.ts';
import type { RoutingTable } from './routing-table.ts';
import type { Refusal } from './storage/item.ts';
import type { ItemStore } from './storage/item-store.ts';
import type { PeerStore } from './storage/peer-store.ts';
import type { Tokens } from './storage/tokens.ts';

export interface ResponderComponents {
  readonly compute: Compute;
  readonly tokens: Tokens;
  readonly peers: PeerStore;
  readonly items: ItemStore;
  /** Returns undefined if the node does not serve this family. */
  readonly tableOf: (family: Family) => RoutingTable | undefined;
}

/** Allocating these for each response is slow. A response is encoded at once, so all responders share them. */
const nodeBuffers = {
  4: new Uint8Array(BUCKET_SIZE * nodeInfoLength(4)),
  6: new Uint8Array(BUCKET_SIZE * nodeInfoLength(6)),
};

type Draft = { -readonly [Field in keyof KrpcResponse]: KrpcResponse[Field] };

const badToken: Refusal = { code: KRPC_PROTOCOL_ERROR, reason: 'Bad Token: ask for a new one' };

export class Responder {
  readonly #components: ResponderComponents;
  readonly #family: Family;

  constructor(components: ResponderComponents, family: Family) {
    this.#components = components;
    this.#family = family;
  }

  /** The datagram to send back, valid until the next message is encoded. `guests` is set if the sender is a guest. */
  answer(query: KrpcQuery | RejectedQuery, from: Address, nowMs: number, guests?: Guests): Uint8Array {
    const { transactionId } = query;
    const response: Draft = {
      kind: 'response',
      transactionId,
      id: this.#components.tableOf(this.#family)!.ownId,
      // A local address is of no use for choosing an id (BEP 42).
      ip: isLocal(hostKeyOf(from.host)) ? undefined : compactEndpoint(from),
    };
    const refusal = query.kind === 'rejected' ? query : this.#fill(response, query, from, nowMs, guests);
    if (refusal === undefined) return encodeKrpc(response);
    return encodeKrpc({ kind: 'error', transactionId, code: refusal.code, message: refusal.reason });
  }

  #fill(
    response: Draft,
    query: KrpcQuery,
    from: Address,
    nowMs: number,
    guests?: Guests,
  ): Refusal | undefined {
    const { compute, tokens, peers, items } = this.#components;
    switch (query.method) {
      case 'ping':
        break;
      case 'find_node':
        this.#listNodes(response, query.target, query.want, guests);
        break;
      case 'sample_infohashes':
        this.#listNodes(response, query.target, query.want, guests);
        // The interval is 0 because every query gets the next part of the store.
        response.sample = {
          infoHashes: peers.nextInfoHashes(),
          stored: peers.infoHashCount,
          intervalSeconds: 0,
        };
        break;
      case 'get_peers': {
        this.#listNodes(response, query.infoHash, query.want, guests);
        // Filters and peers together may not fit into one IP packet.
        if (query.scrape) response.filters = peers.scrape(query.infoHash, nowMs, compute);
        else {
          const stored = peers.sample(query.infoHash, nowMs, undefined, query.noSeed);
          const values = guests?.publishAddresses(stored) ?? stored;
          if (values.length > 0) response.values = values.map(compactEndpoint);
        }
        response.token = tokens.issue(from.host, nowMs);
        break;
      }
      case 'announce_peer': {
        if (!tokens.verify(query.token, from.host, nowMs)) return badToken;
        const port = query.impliedPort ? from.port : query.port;
        peers.announce(query.infoHash, { host: from.host, port }, nowMs, query.seed);
        break;
      }
      case 'get': {
        this.#listNodes(response, query.target, query.want, guests);
        response.token = tokens.issue(from.host, nowMs);
        const item = items.get(query.target, nowMs);
        const isKnown = item?.seq !== undefined && query.seq !== undefined && item.seq <= query.seq;
        response.item = isKnown ? { seq: item.seq } : item;
        break;
      }
      case 'put':
        if (!tokens.verify(query.token, from.host, nowMs)) return badToken;
        return items.put(query.item, query.cas, hostKeyOf(from.host), nowMs);
    }
    return undefined;
  }

  #listNodes(
    response: Draft,
    target: Uint8Array,
    want: readonly Family[] | undefined,
    guests?: Guests,
  ): void {
    if (want?.includes(4) ?? this.#family === 4) response.nodes = this.#closest(target, 4, guests);
    if (want?.includes(6) ?? this.#family === 6) response.nodes6 = this.#closest(target, 6, guests);
  }

  #closest(target: Uint8Array, family: Family, guests?: Guests): Uint8Array | undefined {
    const closest = this.#components.tableOf(family)?.closest(readId(target), BUCKET_SIZE);
    return closest && writeContacts(guests?.publishContacts(closest) ?? closest, family, nodeBuffers[family]);
  }
}
