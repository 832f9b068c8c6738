/**
 * The connections of an HTTP server, of which there are only so many. When all are taken, a new one replaces one whose client
 * does not read its answer. If there is none, it replaces the one that has waited longest without a whole request, at the
 * address that has most of those. So a client that holds many connections open keeps nobody else out.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopback } from '../address.ts';
import { UnreadAnswers } from './unread-answers.ts';

const MAX_CONNECTIONS = 4_096;
/** Requests of one connection that may wait for their answers. Few clients send one before they have the last answer. */
const MAX_PIPELINED = 8;
const PART_BYTES = 1_024;

export class HttpConnections {
  readonly #maxConnections: number;
  /** By `keyOf`. */
  readonly #all = new Map<string, Socket>();
  /** How many requests of a connection wait for their answers. Under TLS it is another socket than in `#all`. */
  readonly #pending = new WeakMap<Socket, number>();
  /** Those without a whole request, by client, then by `keyOf`, the longest waiting first. */
  readonly #waiting = new Map<string, Map<string, Socket>>();

  readonly #unread = new UnreadAnswers();

  constructor(maxConnections = MAX_CONNECTIONS) {
    this.#maxConnections = maxConnections;
  }

  add(socket: Socket): void {
    const { remoteAddress, remotePort, localAddress } = socket;
    const ends = { remoteAddress, remotePort, localAddress };
    const key = keyOf(ends);
    // A client may reset a connection and reuse its port before the old socket reports the reset.
    this.#all.get(key)?.destroy();
    if (this.#all.size >= this.#maxConnections && !this.#unread.giveUpOne()) {
      const unneeded = this.#leastNeeded();
      if (unneeded === undefined) return void socket.destroy();
      this.#forget(unneeded);
      unneeded.destroy();
    }
    this.#all.set(key, socket);
    this.#waits(socket);
    socket.on('close', () => {
      if (this.#all.get(key) !== socket) return;
      this.#all.delete(key);
      this.#forget(ends);
    });
  }

  /**
   * Gives Node's parser the bytes of `socket` in small parts. Otherwise Node parses all that it has read, perhaps thousands
   * of requests, even if `serve` closes the connection at the first of them. Call it after the server's own listeners.
   */
  parseInParts(socket: Socket): void {
    // Without a listener, Node's parser reads from the system directly, and not through `push`.
    socket.on('data', () => {});
    const push = socket.push.bind(socket);
    socket.push = (chunk: unknown, encoding) => {
      if (!(chunk instanceof Uint8Array)) return push(chunk, encoding);
      let wantsMore = true;
      for (let at = 0; at < chunk.length && !socket.destroyed; at += PART_BYTES)
        wantsMore = push(chunk.subarray(at, at + PART_BYTES));
      return wantsMore;
    };
  }

  /**
   * A request begins on this connection. It is over once its response is closed. False if it must not be answered: the
   * connection sent too many at once, and is closed.
   */
  serve(request: IncomingMessage, response: ServerResponse): boolean {
    const { socket } = request;
    const pending = (this.#pending.get(socket) ?? 0) + 1;
    if (socket.destroyed || pending > MAX_PIPELINED) {
      socket.destroy();
      return false;
    }
    this.#pending.set(socket, pending);
    this.#unread.add(response, socket);
    let isOver = false;
    const isWhole = (): void => {
      if (!isOver && !socket.destroyed) this.#forget(socket);
    };
    if (hasBody(request)) request.on('end', isWhole);
    else isWhole();
    response.on('close', () => {
      isOver = true;
      this.#unread.remove(response);
      if (socket.destroyed) return;
      this.#pending.set(socket, this.#pending.get(socket)! - 1);
      this.#waits(socket);
    });
    return true;
  }

  destroy(): void {
    // Those in the middle of a TLS handshake are not the server's connections yet.
    for (const socket of this.#all.values()) socket.destroy();
  }

  #waits(socket: Socket): void {
    const client = clientOf(socket);
    const ofClient = this.#waiting.get(client) ?? new Map<string, Socket>();
    this.#waiting.set(client, ofClient.set(keyOf(socket), socket));
  }

  /** A socket under TLS has the same address as the one that it speaks through. */
  #forget(socket: Ends): void {
    const client = clientOf(socket);
    const ofClient = this.#waiting.get(client);
    ofClient?.delete(keyOf(socket));
    if (ofClient?.size === 0) this.#waiting.delete(client);
  }

  #leastNeeded(): Socket | undefined {
    let most: Map<string, Socket> | undefined;
    for (const ofClient of this.#waiting.values()) if (ofClient.size > (most?.size ?? 0)) most = ofClient;
    return most?.values().next().value;
  }
}

type Ends = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress'>;

/** Unique among the open connections of one server. */
function keyOf({ remoteAddress, remotePort, localAddress }: Ends): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** Each program of this machine has all addresses of 127.0.0.0/8. */
function clientOf({ remoteAddress = '' }: Ends): string {
  return isLoopback(remoteAddress) ? 'this machine' : remoteAddress;
}

export function hasBody({ method, headers }: IncomingMessage): boolean {
  const { 'content-length': length = '0', 'transfer-encoding': coding } = headers;
  return method !== 'GET' && method !== 'HEAD' && (Number(length) !== 0 || coding !== undefined);
}
