/**
 * The protocol logic of a DHT node in one address family: handles datagrams and runs lookups. dht.ts binds the socket and decides
 * when to join, refresh and search.
 */

import type { Address, Clock, Host, UdpSocket } from '@skep/host';
import { AddressVote, bindId, isBound, isBoundTo } from './bound-id.ts';
import { BUCKET_SIZE } from './contact.ts';
import { type Family, familyOf, hostKeyOf, isSameAddress, NO_HOST } from './endpoint.ts';
import type { Guests } from './guests.ts';
import { decodeKrpc, type KrpcError, type KrpcResponse, type QueryBody } from './krpc.ts';
import { Lookup } from './lookups/lookup.ts';
import { type LookupTask, type LookupWatcher, RunningLookup } from './lookups/running-lookup.ts';
import { WalkResults } from './lookups/walk-results.ts';
import { type NodeId, randomNodeId, readId } from './node-id.ts';
import { RateLimiter, type RateLimits } from './rate-limiter.ts';
import { removeUnordered } from './remove-unordered.ts';
import { Responder } from './responder.ts';
import { RoutingTable } from './routing-table.ts';
import { type ResponseHandler, Rpc, type RpcOwner } from './rpc.ts';
import type { ItemStore } from './storage/item-store.ts';
import { PeerStore, type PeerStoreOptions } from './storage/peer-store.ts';
import { Tokens } from './storage/tokens.ts';

export interface DhtTraffic {
  messagesIn: number;
  messagesOut: number;
  bytesIn: number;
  bytesOut: number;
  /** Invalid datagrams, unexpected responses, and queries that were ignored or rate-limited. */
  dropped: number;
}

export interface DhtNodeComponents {
  readonly host: Pick<Host, 'clock' | 'random' | 'compute'>;
  readonly socket: Pick<UdpSocket, 'send'>;
  readonly items: ItemStore;
  readonly guests?: Guests | undefined;
  /** Returns the routing table of any family that the node serves. */
  readonly tableOf: (family: Family) => RoutingTable | undefined;
  /** Called after the node has taken a new id that matches its external address. */
  readonly onNewId: () => void;
}

/** A query without the fields that the node adds. */
export type Question = QueryBody extends infer Q
  ? Q extends QueryBody
    ? Omit<Q, 'kind' | 'id' | 'readOnly'>
    : never
  : never;

export interface DhtNodeOptions {
  readonly family: Family;
  readonly nodeId: Uint8Array;
  /** Keep the id even if it does not match the external address. */
  readonly hasFixedId: boolean;
  readonly enforcesIds: boolean;
  readonly readOnly: boolean;
  readonly rateLimits: RateLimits;
  readonly peerStore?: PeerStoreOptions;
  readonly watchLookup?: LookupWatcher | undefined;
}

/** Max concurrent verification pings. It limits the traffic that queries from unknown nodes can trigger. */
const MAX_VERIFICATIONS = 32;

export class DhtNode implements RpcOwner {
  readonly family: Family;
  /** A new id replaces the table. */
  table: RoutingTable;
  readonly vote = new AddressVote();
  readonly peers: PeerStore;
  readonly walkResults: WalkResults;
  readonly traffic: DhtTraffic = { messagesIn: 0, messagesOut: 0, bytesIn: 0, bytesOut: 0, dropped: 0 };
  readonly #socket: Pick<UdpSocket, 'send'>;
  readonly #components: DhtNodeComponents;
  readonly #options: DhtNodeOptions;
  readonly #responder: Responder;
  readonly #limiter: RateLimiter;
  readonly #rpc: Rpc;
  readonly #clock: Clock;
  /** Called when the routing table may have grown. Set only while a caller waits for the first node. */
  onNode: (() => void) | undefined = undefined;
  /** Addresses with a pending ping that verifies that the node is alive. */
  readonly #verifications: Address[] = [];
  #isClosed = false;

  constructor(components: DhtNodeComponents, options: DhtNodeOptions) {
    const { host, items, tableOf } = components;
    this.#socket = components.socket;
    this.#clock = host.clock;
    this.#components = components;
    this.#options = options;
    this.family = options.family;
    this.table = new RoutingTable(options.nodeId, host.clock.now());
    this.peers = new PeerStore(host, options.peerStore, this.family);
    this.walkResults = new WalkResults(host.clock);
    this.#responder = new Responder(
      { compute: host.compute, peers: this.peers, items, tableOf, tokens: new Tokens(host) },
      this.family,
    );
    this.#limiter = new RateLimiter(host, options.rateLimits);
    this.#rpc = new Rpc({ clock: host.clock, random: host.random, owner: this });
  }

  get outstanding(): number {
    return this.#rpc.outstanding;
  }

  /** Handles an untrusted datagram. */
  receive(datagram: Uint8Array, from: Address): void {
    if (this.#isClosed || familyOf(from.host) !== this.family) return;
    this.traffic.messagesIn++;
    this.traffic.bytesIn += datagram.length;
    const message = decodeKrpc(datagram);
    if (message === undefined) {
      this.traffic.dropped++;
      return;
    }
    const nowMs = this.#clock.now();
    if (message.kind === 'response' || message.kind === 'error') {
      if (!this.#rpc.receive(message, from, nowMs)) this.traffic.dropped++;
      return;
    }
    const isAnswerable = !this.#options.readOnly && from.port !== 0 && hostKeyOf(from.host) !== NO_HOST;
    if (!isAnswerable || !this.#limiter.allow(from, nowMs)) {
      this.traffic.dropped++;
      return;
    }
    const guests = this.mayAsk(from.host) ? undefined : this.#components.guests;
    const answer = this.#responder.answer(message, from, nowMs, guests);
    if (
      !this.#limiter.allowAnswer(from, answer.length, nowMs) ||
      guests?.allowAnswer(answer.length, nowMs) === false
    ) {
      this.traffic.dropped++;
      return;
    }
    this.send(answer, from);
    if (message.kind === 'query' && !message.readOnly && guests === undefined)
      this.#recordSender(readId(message.id), from, nowMs);
  }

  /** Pings a node and records the result in the routing table. */
  ping(address: Address): void {
    const pending = this.#verifications;
    if (pending.length >= MAX_VERIFICATIONS || pending.some((other) => isSameAddress(other, address))) return;
    const end = () => removeUnordered(pending, address);
    if (this.#rpc.query(address, this.#ping(), { onResponse: end, onFailure: end })) pending.push(address);
  }

  /** Pings a node and calls `onDone` once, asynchronously. The response is undefined after a failure. */
  pingWithResult(address: Address, onDone: (response?: KrpcResponse) => void): void {
    if (
      !this.#rpc.query(address, this.#ping(), {
        onResponse: onDone,
        onFailure: () => onDone(),
      })
    )
      this.#clock.setTimer(0, onDone);
  }

  /**
   * Sends a query, and repeats it once if the response is slow. Calls `onDone` once, asynchronously. The response
   * is valid only during that call. Without a response or an error, the query has timed out.
   */
  ask(
    address: Address,
    question: Question,
    onDone: (response?: KrpcResponse, error?: KrpcError) => void,
  ): void {
    const body = this.#queryOf(question);
    let pending = 0;
    let isSettled = false;
    const settle = (response?: KrpcResponse, error?: KrpcError): void => {
      pending--;
      if (isSettled || (response === undefined && error === undefined && pending > 0)) return;
      isSettled = true;
      onDone(response, error);
    };
    const attempt = (retries: number): void => {
      pending++;
      const handler: ResponseHandler = {
        onResponse: (response) => settle(response),
        onSlow: () => {
          if (retries > 0 && !isSettled) attempt(retries - 1);
        },
        onFailure: (error) => settle(undefined, error),
      };
      const isSent = this.#rpc.query(address, body, handler);
      if (!isSent) this.#clock.setTimer(0, settle);
    };
    attempt(1);
  }

  /** Whether the node deals with a node that has this id and address. */
  accepts(id: NodeId, address: Address): boolean {
    return !this.#options.enforcesIds || isBound(id, address.host);
  }

  /** Starts a lookup and returns a function that cancels it. The callbacks run asynchronously. */
  lookup(task: LookupTask): () => void {
    const { target, seeds, maxQueries, keepsTokens, avoids } = task;
    const { enforcesIds } = this.#options;
    const ownId = readId(this.table.ownId);
    const lookup = new Lookup(readId(target), { ownId, enforcesIds, maxQueries, keepsTokens, avoids });
    if (seeds !== undefined) lookup.addSeeds(seeds);
    const known = this.table.queryable(readId(target), 2 * BUCKET_SIZE);
    lookup.addNodes(known);
    const observer = this.#options.watchLookup?.(task, this.table.ownId, known);
    const running = new RunningLookup({ rpc: this.#rpc, lookup, observer }, task, this.#lookupQuery(task));
    // Start asynchronously, so that no callback runs before this method returns.
    const start = this.#clock.setTimer(0, () => running.advance());
    return () => {
      running.cancel();
      start.cancel();
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#rpc.close();
  }

  // -------------------------------------------------------------- RpcOwner

  mayAsk(host: string): boolean {
    return this.#components.guests?.has(host) !== true;
  }

  send(datagram: Uint8Array, to: Address): void {
    this.traffic.messagesOut++;
    this.traffic.bytesOut += datagram.length;
    this.#socket.send(datagram, to);
  }

  onAnswered(response: KrpcResponse, from: Address, nowMs: number): void {
    const { ip } = response;
    const id = readId(response.id);
    if (ip !== undefined && this.vote.count(ip, from.host, nowMs)) this.bindId(this.vote.winner!, nowMs);
    if (!this.accepts(id, from)) return;
    const questionable = this.table.recordResponse(id, from, nowMs);
    if (questionable !== undefined) this.ping(questionable);
    this.onNode?.();
  }

  onUnanswered(address: Address): void {
    const toPing = this.table.failed(address);
    if (toPing !== undefined) this.ping(toPing);
  }

  #ping(): QueryBody {
    return { kind: 'query', id: this.table.ownId, readOnly: this.#options.readOnly, method: 'ping' };
  }

  #queryOf(question: Question): QueryBody {
    return { kind: 'query', id: this.table.ownId, readOnly: this.#options.readOnly, ...question };
  }

  #lookupQuery({ method, target, scrape }: LookupTask): QueryBody {
    if (method === 'get_peers') return this.#queryOf({ method, infoHash: target, scrape });
    // The other family may have no bootstrap node of its own.
    const needsOthers =
      method === 'find_node' && this.#components.tableOf(this.family === 4 ? 6 : 4)?.hasAtLeast(1) === false;
    return this.#queryOf({ method, target, want: needsOthers ? [4, 6] : undefined });
  }

  /** Takes a new id if the current one does not match the external address (BEP 42). */
  bindId(host: string, nowMs: number): void {
    if (this.#options.hasFixedId || isBoundTo(this.table.ownId, host)) return;
    const known = this.table.contacts();
    this.table = new RoutingTable(bindId(randomNodeId(this.#components.host.random), host), nowMs);
    for (const { id, address } of known) this.table.recordResponse(id, address, nowMs);
    this.#components.onNewId();
  }

  /** The source address of a query is easy to forge, so a new node must answer a ping to enter the table. */
  #recordSender(id: NodeId, from: Address, nowMs: number): void {
    if (this.table.recordQuery(id, from, nowMs)) return;
    if (this.table.wants(id, from, nowMs) && this.accepts(id, from)) this.ping(from);
  }
}
