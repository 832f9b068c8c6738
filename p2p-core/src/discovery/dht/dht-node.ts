/**
 * The protocol logic of one DHT node: handles datagrams and runs lookups. dht.ts binds the socket and decides
 * when to join, refresh and search.
 */

import type { Address, Clock, Host, UdpSocket } from '../../host/host.ts';
import { ipOf, NOT_IPV4 } from './endpoint.ts';
import { type KrpcResponse, NODE_INFO_LENGTH, type QueryBody } from './krpc.ts';
import { decodeKrpc } from './krpc-decoder.ts';
import { type Candidate, Lookup } from './lookup.ts';
import { PeerStore, type PeerStoreOptions } from './peer-store.ts';
import { RateLimiter, type RateLimits } from './rate-limiter.ts';
import { Responder } from './responder.ts';
import { BUCKET_SIZE, RoutingTable } from './routing-table.ts';
import { type ResponseHandler, Rpc, type RpcOwner } from './rpc.ts';
import { type LookupTask, RunningLookup } from './running-lookup.ts';
import { readSurveyAnswer, type SurveyAnswer, type SurveyQuery } from './survey.ts';
import { Tokens } from './tokens.ts';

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
}

export interface DhtNodeOptions {
  readonly nodeId: Uint8Array;
  readonly readOnly: boolean;
  readonly rateLimits: RateLimits;
  readonly peerStore?: PeerStoreOptions;
}

/** Max concurrent verification pings. It limits the traffic that queries from unknown nodes can trigger. */
const MAX_VERIFICATIONS = 32;

/** Scratch buffer for the first nodes of a lookup. */
const startNodes = new Uint8Array(2 * BUCKET_SIZE * NODE_INFO_LENGTH);

export class DhtNode implements RpcOwner {
  readonly table: RoutingTable;
  readonly peers: PeerStore;
  readonly traffic: DhtTraffic = { messagesIn: 0, messagesOut: 0, bytesIn: 0, bytesOut: 0, dropped: 0 };
  readonly #socket: Pick<UdpSocket, 'send'>;
  readonly #isReadOnly: boolean;
  readonly #responder: Responder;
  readonly #limiter: RateLimiter;
  readonly #rpc: Rpc;
  readonly #clock: Clock;
  /** Called when the routing table may have grown. Set only while a caller waits for the first node. */
  onNode: (() => void) | undefined = undefined;
  readonly #verifications = new Verifications();
  readonly #pingQuery: QueryBody;
  #isClosed = false;

  constructor(components: DhtNodeComponents, options: DhtNodeOptions) {
    const { host } = components;
    this.#socket = components.socket;
    this.#clock = host.clock;
    this.#isReadOnly = options.readOnly;
    this.table = new RoutingTable(options.nodeId, host.clock.now());
    this.peers = new PeerStore(host, options.peerStore);
    this.#responder = new Responder({ table: this.table, peers: this.peers, tokens: new Tokens(host) });
    this.#limiter = new RateLimiter(host, options.rateLimits);
    this.#rpc = new Rpc({ clock: host.clock, random: host.random, owner: this });
    this.#pingQuery = { ...this.#queryFields(), method: 'ping' };
  }

  get outstanding(): number {
    return this.#rpc.outstanding;
  }

  /** Handles an untrusted datagram. */
  receive(datagram: Uint8Array, from: Address): void {
    if (this.#isClosed) return;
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
    const isAnswerable = !this.#isReadOnly && from.port !== 0 && ipOf(from.host) !== NOT_IPV4;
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

  /** Pings a node and calls `onDone` once, asynchronously, with the result. */
  pingWithResult(address: Address, onDone: (answered: boolean) => void): void {
    const handler: ResponseHandler<undefined> = {
      onResponse: () => onDone(true),
      onFailure: () => onDone(false),
    };
    if (this.#rpc.query(address, this.#pingQuery, handler, undefined)) return;
    this.#clock.setTimer(0, () => onDone(false));
  }

  /**
   * Announces to a node that sent us a token, and calls `onDone` once. Retries once if the response is slow,
   * because the next announcement may be 15 minutes away.
   */
  announceTo(node: Candidate, infoHash: Uint8Array, port: number, onDone: (accepted: boolean) => void): void {
    const token = node.token!;
    const body = {
      ...this.#queryFields(),
      method: 'announce_peer',
      infoHash,
      port,
      impliedPort: false,
      token,
    } as const;
    this.#queryWithRetry(node.address, body, (response) => onDone(response !== undefined));
  }

  /** Queries one node and calls `onDone` once, asynchronously. The answer is undefined if the query failed. */
  survey(address: Address, query: SurveyQuery, onDone: (answer: SurveyAnswer | undefined) => void): void {
    this.#queryWithRetry(address, { ...this.#queryFields(), ...query }, (response) => {
      if (response !== undefined) onDone(readSurveyAnswer(response));
      else this.#clock.setTimer(0, () => onDone(undefined));
    });
  }

  /** Sends a query, and repeats it once if the response is slow. Calls `onDone` at once if it cannot send. */
  #queryWithRetry(address: Address, body: QueryBody, onDone: (response?: KrpcResponse) => void): void {
    let pending = 0;
    let isSettled = false;
    const settle = (response?: KrpcResponse): void => {
      pending--;
      if (isSettled || (response === undefined && pending > 0)) return;
      isSettled = true;
      onDone(response);
    };
    const attempt = (retries: number): void => {
      pending++;
      const handler: ResponseHandler<undefined> = {
        onResponse: settle,
        onSlow: () => {
          if (retries > 0 && !isSettled) attempt(retries - 1);
        },
        onFailure: () => settle(),
      };
      const isSent = this.#rpc.query(address, body, handler, undefined);
      if (!isSent) settle();
    };
    attempt(1);
  }

  /** Starts a lookup and returns a function that cancels it. */
  lookup(task: LookupTask): () => void {
    const { target, seeds, maxQueries, keepsTokens } = task;
    const lookup = new Lookup(target, { ownId: this.table.ownId, maxQueries, keepsTokens });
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

  onAnswered(id: Uint8Array, from: Address, nowMs: number): void {
    const questionable = this.table.recordResponse(id, from, nowMs);
    if (questionable !== undefined) this.ping(questionable);
    this.onNode?.();
  }

  onUnanswered(address: Address): void {
    const toPing = this.table.failed(address);
    if (toPing !== undefined) this.ping(toPing);
  }

  #queryFields(): { kind: 'query'; id: Uint8Array; readOnly: boolean } {
    return { kind: 'query', id: this.table.ownId, readOnly: this.#isReadOnly };
  }

  #lookupQuery({ method, target }: LookupTask): QueryBody {
    return method === 'find_node'
      ? { ...this.#queryFields(), method, target }
      : { ...this.#queryFields(), method, infoHash: target };
  }

  /** The source address of a query is easy to forge, so a new node must answer a ping to enter the table. */
  #recordSender(id: Uint8Array, from: Address, nowMs: number): void {
    if (this.table.recordQuery(id, from, nowMs)) return;
    if (this.table.wants(id, from, nowMs)) this.ping(from);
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
