/**
 * The protocol logic of a DHT node in one address family: handles datagrams and runs lookups. dht.ts binds the socket and decides
 * when to join, refresh and search.
 */

import type { Address, Clock, Host, UdpSocket } from '../../host/host.ts';
import { AddressVote, bindId, isBoundTo } from './bound-id.ts';
import { type Family, familyOf, hostKeyOf, NO_HOST } from './endpoint.ts';
import type { ItemStore } from './item-store.ts';
import { type KrpcError, type KrpcResponse, NODE_INFO6_LENGTH, type QueryBody } from './krpc.ts';
import { decodeKrpc } from './krpc-decoder.ts';
import { Lookup } from './lookup.ts';
import { randomNodeId } from './node-id.ts';
import { PeerStore, type PeerStoreOptions } from './peer-store.ts';
import { RateLimiter, type RateLimits } from './rate-limiter.ts';
import { Responder } from './responder.ts';
import { BUCKET_SIZE, RoutingTable } from './routing-table.ts';
import { type ResponseHandler, Rpc, type RpcOwner } from './rpc.ts';
import { type LookupTask, RunningLookup } from './running-lookup.ts';
import { type DhtContact, readContacts } from './survey.ts';
import { Tokens } from './tokens.ts';
import { WalkResults } from './walk-results.ts';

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
}

/** Max concurrent verification pings. It limits the traffic that queries from unknown nodes can trigger. */
const MAX_VERIFICATIONS = 32;

/** Scratch buffer for the first nodes of a lookup. */
const startNodes = new Uint8Array(2 * BUCKET_SIZE * NODE_INFO6_LENGTH);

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
  readonly #verifications = new Verifications();
  #pingQuery: QueryBody;
  #isClosed = false;

  constructor(components: DhtNodeComponents, options: DhtNodeOptions) {
    const { host, items, tableOf } = components;
    this.#socket = components.socket;
    this.#clock = host.clock;
    this.#components = components;
    this.#options = options;
    this.family = options.family;
    this.table = new RoutingTable(options.nodeId, host.clock.now(), this.family);
    this.peers = new PeerStore(host, options.peerStore, this.family);
    this.walkResults = new WalkResults(host.clock);
    this.#responder = new Responder(
      { compute: host.compute, peers: this.peers, items, tableOf, tokens: new Tokens(host) },
      this.family,
    );
    this.#limiter = new RateLimiter(host, options.rateLimits);
    this.#rpc = new Rpc({ clock: host.clock, random: host.random, owner: this });
    this.#pingQuery = { ...this.#queryFields(), method: 'ping' };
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
    const answer = this.#responder.answer(message, from, nowMs);
    if (!this.#limiter.allowAnswer(from, answer.length, nowMs)) {
      this.traffic.dropped++;
      return;
    }
    this.send(answer, from);
    if (message.kind === 'query' && !message.readOnly) this.#recordSender(message.id, from, nowMs);
  }

  /** Pings a node and records the result in the routing table. */
  ping(address: Address): void {
    if (!this.#verifications.begin(address)) return;
    if (!this.#rpc.query(address, this.#pingQuery, this.#verifications, address))
      this.#verifications.end(address);
  }

  /** Pings a node and calls `onDone` once, asynchronously. The response is undefined after a failure. */
  pingWithResult(address: Address, onDone: (response?: KrpcResponse) => void): void {
    const handler: ResponseHandler<undefined> = { onResponse: onDone, onFailure: () => onDone() };
    if (!this.#rpc.query(address, this.#pingQuery, handler, undefined)) this.#clock.setTimer(0, onDone);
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
    const body = { ...this.#queryFields(), ...question };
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
      const handler: ResponseHandler<undefined> = {
        onResponse: (response) => settle(response),
        onSlow: () => {
          if (retries > 0 && !isSettled) attempt(retries - 1);
        },
        onFailure: (_, error) => settle(undefined, error),
      };
      const isSent = this.#rpc.query(address, body, handler, undefined);
      if (!isSent) this.#clock.setTimer(0, settle);
    };
    attempt(1);
  }

  /** Up to 16 nodes of the routing table, nearest to `target` first. */
  nearestContacts(target: Uint8Array): DhtContact[] {
    const length = this.table.writeClosest(target, 2 * BUCKET_SIZE, startNodes);
    return readContacts(startNodes.subarray(0, length), this.family);
  }

  /** Whether the node deals with a node that has this id and address. */
  accepts(id: Uint8Array, address: Address): boolean {
    return !this.#options.enforcesIds || isBoundTo(id, address.host);
  }

  /** Starts a lookup and returns a function that cancels it. The callbacks run asynchronously. */
  lookup(task: LookupTask): () => void {
    const { target, seeds, maxQueries, keepsTokens, avoids } = task;
    const { family, enforcesIds } = this.#options;
    const lookup = new Lookup(target, {
      ownId: this.table.ownId,
      family,
      enforcesIds,
      maxQueries,
      keepsTokens,
      avoids,
    });
    if (seeds !== undefined) lookup.addSeeds(seeds);
    lookup.addNodes(startNodes, this.table.writeQueryable(target, 2 * BUCKET_SIZE, startNodes));
    const running = new RunningLookup({ rpc: this.#rpc, lookup }, task, this.#lookupQuery(task));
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

  send(datagram: Uint8Array, to: Address): void {
    this.traffic.messagesOut++;
    this.traffic.bytesOut += datagram.length;
    this.#socket.send(datagram, to);
  }

  onAnswered({ id, ip }: KrpcResponse, from: Address, nowMs: number): void {
    if (ip !== undefined && this.vote.count(ip, from.host, nowMs)) this.#bindId(nowMs);
    if (!this.accepts(id, from)) return;
    const questionable = this.table.recordResponse(id, from, nowMs);
    if (questionable !== undefined) this.ping(questionable);
    this.onNode?.();
  }

  onUnanswered(address: Address): void {
    const toPing = this.table.failed(address);
    if (toPing !== undefined) this.ping(toPing);
  }

  #queryFields(): { kind: 'query'; id: Uint8Array; readOnly: boolean } {
    return { kind: 'query', id: this.table.ownId, readOnly: this.#options.readOnly };
  }

  #lookupQuery({ method, target, scrape }: LookupTask): QueryBody {
    if (method === 'get_peers') return { ...this.#queryFields(), method, infoHash: target, scrape };
    // The other family may have no bootstrap node of its own.
    const needsOthers =
      method === 'find_node' && this.#components.tableOf(this.family === 4 ? 6 : 4)?.hasAtLeast(1) === false;
    return { ...this.#queryFields(), method, target, want: needsOthers ? [4, 6] : undefined };
  }

  /** Takes a new id if the current one does not match the external address (BEP 42). */
  #bindId(nowMs: number): void {
    const host = this.vote.winner!;
    if (this.#options.hasFixedId || isBoundTo(this.table.ownId, host)) return;
    const known = readContacts(this.table.export(), this.family);
    this.table = new RoutingTable(
      bindId(randomNodeId(this.#components.host.random), host),
      nowMs,
      this.family,
    );
    for (const { id, address } of known) this.table.recordResponse(id, address, nowMs);
    this.#pingQuery = { ...this.#queryFields(), method: 'ping' };
    this.#components.onNewId();
  }

  /** The source address of a query is easy to forge, so a new node must answer a ping to enter the table. */
  #recordSender(id: Uint8Array, from: Address, nowMs: number): void {
    if (this.table.recordQuery(id, from, nowMs)) return;
    if (this.table.wants(id, from, nowMs) && this.accepts(id, from)) this.ping(from);
  }
}

/**
 * Addresses with a pending ping that verifies a node is alive. There are few, so an array is faster than a
 * Set.
 */
class Verifications implements ResponseHandler<Address> {
  readonly #addresses: Address[] = [];

  /** Returns false if the address already has a pending ping, or if the limit is reached. */
  begin(address: Address): boolean {
    const addresses = this.#addresses;
    if (addresses.length >= MAX_VERIFICATIONS) return false;
    for (const { host, port } of addresses) if (port === address.port && host === address.host) return false;
    addresses.push(address);
    return true;
  }

  end(address: Address): void {
    this.#addresses.splice(this.#addresses.indexOf(address), 1);
  }

  onResponse(_response: KrpcResponse, address: Address): void {
    this.end(address);
  }

  onFailure(address: Address): void {
    this.end(address);
  }
}
