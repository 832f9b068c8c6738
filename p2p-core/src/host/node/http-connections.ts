/**
 * Limits the connections of an HTTP server so that one client cannot lock others out.
 *
 * At the limit, a new connection evicts one whose client is not reading its response. If there is none, it
 * evicts the oldest idle connection of the lane with the most idle connections. A lane is a known caller, or
 * else an address. A connection is idle while the server waits for a complete request.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopback } from '../address.ts';
import { FairQueue } from './fair-queue.ts';
import { PacedInput } from './paced-input.ts';
import { UnfinishedRequests } from './unfinished-requests.ts';
import { UnreadResponses } from './unread-responses.ts';

const MAX_CONNECTIONS = 4_096;
/** Loopback has no such limit, because a flood would then lock out the other programs of this computer. */
const MAX_PER_REMOTE_ADDRESS = 256;
const THIS_MACHINE = 'this machine';
/** Maximum pending requests per connection. Few clients use pipelining at all. */
const MAX_PIPELINED = 8;
/** Maximum connections that use pipelining. Each can hold the memory of `MAX_PIPELINED` requests. */
const MAX_PIPELINING_CONNECTIONS = 16;
/** Node limits headers to 16 KiB, but skips empty lines, spaces and leading zeros without counting them. */
const MAX_OVERHEAD_BYTES = 32 * 1_024;
/** The fraction of time for parsing large requests. */
const PARSING_SHARE = 1 / 2;

export class HttpConnections {
  readonly #maxConnections: number;
  /** All TCP sockets, keyed by `keyOf`. */
  readonly #all = new Map<string, Socket>();
  readonly #countByClient = new Map<string, number>();
  /**
   * Number of pending requests per socket. For HTTPS, the key is the TLS socket instead of the TCP socket.
   */
  readonly #pending = new WeakMap<Socket, number>();
  /** The bytes that each socket has sent since its last request or body data. */
  readonly #overhead = new WeakMap<Socket, number>();
  /** Sockets with more than one pending request. */
  readonly #pipelining = new Set<Socket>();
  /** Idle connections, keyed by the lane of their last request and then by `keyOf`, oldest first. */
  readonly #waiting = new Map<string, Map<string, Socket>>();
  /** The lane of each idle connection, keyed by `keyOf`. */
  readonly #laneOfIdle = new Map<string, string>();

  readonly #inputs = new WeakMap<Socket, PacedInput>();
  readonly #parsing = new FairQueue(PARSING_SHARE);
  readonly #unfinished = new UnfinishedRequests();
  readonly #unread = new UnreadResponses();

  constructor(maxConnections = MAX_CONNECTIONS) {
    this.#maxConnections = maxConnections;
  }

  /** Destroys the socket if there is no room for it. */
  add(socket: Socket): void {
    const client = clientOf(socket);
    const count = this.#countByClient.get(client) ?? 0;
    // Refusing costs much less than parsing a request and evicting another connection.
    if (client !== THIS_MACHINE && count >= MAX_PER_REMOTE_ADDRESS) return void socket.destroy();
    const { remoteAddress, remotePort, localAddress } = socket;
    const ends = { remoteAddress, remotePort, localAddress };
    const key = keyOf(ends);
    // A client may reset a connection and reuse its port before the old socket reports the reset.
    this.#all.get(key)?.destroy();
    if (this.#all.size >= this.#maxConnections && !this.#unread.evictOne()) {
      const unneeded = this.#evictionCandidate();
      if (unneeded === undefined) return void socket.destroy();
      this.#forget(unneeded);
      unneeded.destroy();
    }
    this.#all.set(key, socket);
    this.#markIdle(socket);
    this.#countByClient.set(client, count + 1);
    socket.on('close', () => {
      const left = this.#countByClient.get(client)! - 1;
      if (left === 0) this.#countByClient.delete(client);
      else this.#countByClient.set(client, left);
      if (this.#all.get(key) !== socket) return;
      this.#all.delete(key);
      this.#forget(ends);
    });
  }

  /** Limits the input of Node's HTTP parser. Call this after the server has added its own listeners. */
  parseInParts(socket: Socket): void {
    // This listener also makes the data go through `push`. Without it, Node's parser reads the socket directly.
    socket.on('data', ({ length }: Uint8Array) => {
      if (this.#addOverhead(socket, length) > MAX_OVERHEAD_BYTES) socket.destroy();
    });
    this.#inputs.set(socket, new PacedInput(socket, this.#parsing, clientOf(socket)));
  }

  /**
   * Tracks a request until its response closes. Returns false if the caller must ignore the request, because
   * the connection is closed or has exceeded the pipelining limit. Bodies take turns by `lane`.
   */
  serve(request: IncomingMessage, response: ServerResponse, lane = clientOf(request.socket)): boolean {
    const { socket } = request;
    const pending = (this.#pending.get(socket) ?? 0) + 1;
    if (socket.destroyed || pending > MAX_PIPELINED || (pending > 1 && !this.#admitPipelining(socket))) {
      socket.destroy();
      return false;
    }
    this.#pending.set(socket, pending);
    this.#overhead.delete(socket);
    this.#inputs.get(socket)?.startRequest(lane);
    const push = request.push.bind(request);
    request.push = (chunk: Uint8Array | null) => {
      // Body data counts twice, to pay for the framing of its chunks.
      this.#addOverhead(socket, -2 * (chunk?.length ?? 0));
      return push(chunk);
    };
    this.#unread.add(response, socket, lane === clientOf(socket) ? lane : undefined);
    let isClosed = false;
    const markBusy = (): void => {
      if (!isClosed && !socket.destroyed) this.#forget(socket);
    };
    if (hasBody(request)) this.#unfinished.add(request.on('end', markBusy), lane);
    else markBusy();
    response.on('close', () => {
      isClosed = true;
      this.#unread.remove(response);
      if (socket.destroyed) return;
      this.#pending.set(socket, this.#pending.get(socket)! - 1);
      this.#markIdle(socket, lane);
    });
    return true;
  }

  /** Call this when a response has to wait for its client. It may close that client's older connections. */
  noteBlocked(response: ServerResponse): void {
    this.#unread.limitStranger(response);
  }

  destroy(): void {
    // Unlike `server.closeAllConnections`, this includes sockets that are still in the TLS handshake.
    for (const socket of this.#all.values()) socket.destroy();
  }

  #addOverhead(socket: Socket, bytes: number): number {
    const total = Math.max(0, (this.#overhead.get(socket) ?? 0) + bytes);
    this.#overhead.set(socket, total);
    return total;
  }

  #admitPipelining(socket: Socket): boolean {
    for (const other of this.#pipelining)
      if (other.destroyed || this.#pending.get(other)! <= 1) this.#pipelining.delete(other);
    if (this.#pipelining.size < MAX_PIPELINING_CONNECTIONS) this.#pipelining.add(socket);
    return this.#pipelining.has(socket);
  }

  #markIdle(socket: Socket, lane = clientOf(socket)): void {
    this.#forget(socket);
    const ofLane = this.#waiting.get(lane) ?? new Map<string, Socket>();
    this.#waiting.set(lane, ofLane.set(keyOf(socket), socket));
    this.#laneOfIdle.set(keyOf(socket), lane);
  }

  /** Removes a connection from the idle list. Accepts either a TLS socket or its underlying TCP socket. */
  #forget(socket: Ends): void {
    const key = keyOf(socket);
    const lane = this.#laneOfIdle.get(key);
    if (lane === undefined) return;
    this.#laneOfIdle.delete(key);
    const ofLane = this.#waiting.get(lane)!;
    ofLane.delete(key);
    if (ofLane.size === 0) this.#waiting.delete(lane);
  }

  #evictionCandidate(): Socket | undefined {
    let largest: Map<string, Socket> | undefined;
    for (const ofLane of this.#waiting.values()) if (ofLane.size > (largest?.size ?? 0)) largest = ofLane;
    return largest?.values().next().value;
  }
}

type Ends = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress'>;

/** Unique among the open connections of one server. */
function keyOf({ remoteAddress, remotePort, localAddress }: Ends): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** All loopback addresses count as one client, because any local program can use any of them. */
export function clientOf({ remoteAddress = '' }: Ends): string {
  return isLoopback(remoteAddress) ? THIS_MACHINE : remoteAddress;
}

export function hasBody({ method, headers }: IncomingMessage): boolean {
  const { 'content-length': length = '0', 'transfer-encoding': coding } = headers;
  return method !== 'GET' && method !== 'HEAD' && (Number(length) !== 0 || coding !== undefined);
}
