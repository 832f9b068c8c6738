/** Applies bandwidth limits, delay, loss, duplication and reordering to UDP. */
import type { Address, UdpSocket } from '../host.ts';
import { datagramWireBytes, type Flow, type Link } from './link.ts';
import type { Shape } from './shape.ts';

/** Capacity of a link queue, equal to Linux's default send buffer. Excess datagrams are dropped. */
const QUEUE_BYTES = 212_992;
/** A slow link queues only this much time. Otherwise one burst could silence a ring member until it is replaced. */
const QUEUE_SECONDS = 2.5;
/** Even the slowest link queues a full-sized datagram. */
const MIN_QUEUE_BYTES = 1_500;
/** A reordered datagram waits for the path's delay a second time, and at least this long. */
const MIN_REORDER_DELAY_MS = 5;
/** Maximum bytes in flight per socket. Excess datagrams are dropped. */
const LINE_BYTES = 8 * 2 ** 20;

export class ShapedUdp implements UdpSocket {
  readonly #shape: Shape;
  readonly #onMessage: (message: Uint8Array, from: Address) => void;
  readonly #up: DatagramQueue;
  readonly #down: DatagramQueue;
  #inner: UdpSocket | undefined;
  #lineBytes = 0;
  #isClosed = false;

  constructor(shape: Shape, onMessage: (message: Uint8Array, from: Address) => void) {
    this.#shape = shape;
    this.#onMessage = onMessage;
    this.#up = new DatagramQueue(shape.up, (message, to, atMs) => this.#leave(message, to, atMs));
    this.#down = new DatagramQueue(shape.down, (message, from) => {
      if (!this.#isClosed) shape.callGuarded(() => onMessage(message, from));
    });
  }

  bound(inner: UdpSocket): void {
    this.#inner = inner;
  }

  get local(): Address {
    return this.#inner!.local;
  }

  send(message: Uint8Array, to: Address): void {
    if (this.#isClosed) return;
    const path = this.#shape.pathOf(to.host);
    if (path.isPlain && !this.#shape.up.isLimited) return void this.#inner!.send(message, to);
    if (this.#shape.up.isLimited) this.#up.push(message.slice(), to);
    else if (!path.isCutOut) this.#leave(message.slice(), to, this.#shape.clock.now());
  }

  close(): void {
    this.#isClosed = true;
    this.#up.drop();
    this.#down.drop();
    this.#inner?.close();
  }

  /** Handles an incoming datagram. `message` is valid only during the call. */
  arrived(message: Uint8Array, from: Address): void {
    if (this.#isClosed || this.#shape.pathOf(from.host).isCutIn) return;
    if (this.#shape.down.isLimited) this.#down.push(message.slice(), from);
    else this.#onMessage(message, from);
  }

  /** Applies the path's conditions to a datagram that has crossed the link. */
  #leave(message: Uint8Array, to: Address, atMs: number): void {
    const path = this.#shape.pathOf(to.host);
    if (path.isCutOut || this.#shape.draw(path.lossRate)) return;
    const copies = this.#shape.draw(path.duplicateRate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      let delayMs = this.#shape.drawDelayMs(path);
      if (this.#shape.draw(path.reorderRate)) delayMs += Math.max(MIN_REORDER_DELAY_MS, path.delayMs);
      this.#travel(message, to, atMs + delayMs - this.#shape.clock.now());
    }
  }

  #travel(message: Uint8Array, to: Address, waitMs: number): void {
    if (waitMs <= 0) return void this.#inner?.send(message, to);
    if (this.#lineBytes + message.length > LINE_BYTES) return;
    this.#lineBytes += message.length;
    this.#shape.clock.setTimer(waitMs, () => {
      this.#lineBytes -= message.length;
      if (!this.#shape.pathOf(to.host).isCutOut) this.#inner?.send(message, to);
    });
  }
}

interface Datagram {
  readonly message: Uint8Array;
  readonly address: Address;
  readonly wireBytes: number;
  /** The bytes that have not started to cross the link. */
  leftBytes: number;
}

/** Datagrams that wait for a link. A full queue drops new ones. */
class DatagramQueue implements Flow {
  readonly isOwn = true;
  readonly #link: Link;
  readonly #crossed: (message: Uint8Array, address: Address, atMs: number) => void;
  /** Oldest first. */
  #waiting: Datagram[] = [];
  /** The datagrams that end in the current chunk. Undefined between chunks. */
  #crossing: Datagram[] | undefined;
  #bytes = 0;

  constructor(link: Link, crossed: (message: Uint8Array, address: Address, atMs: number) => void) {
    this.#link = link;
    this.#crossed = crossed;
  }

  push(message: Uint8Array, address: Address): void {
    const wireBytes = datagramWireBytes(message.length);
    const timelyBytes = Math.max(MIN_QUEUE_BYTES, this.#link.bytesPerSecond * QUEUE_SECONDS);
    if (this.#bytes + wireBytes > Math.min(QUEUE_BYTES, timelyBytes)) return;
    this.#waiting.push({ message, address, wireBytes, leftBytes: wireBytes });
    this.#bytes += wireBytes;
    if (this.#crossing === undefined) this.#link.enter(this);
  }

  drop(): void {
    this.#link.leave(this);
    this.#waiting = [];
    this.#crossing = undefined;
    this.#bytes = 0;
  }

  begin(maxBytes: number): number {
    const crossing: Datagram[] = [];
    let bytes = 0;
    while (bytes < maxBytes && this.#waiting.length > 0) {
      const datagram = this.#waiting[0]!;
      const part = Math.min(datagram.leftBytes, maxBytes - bytes);
      bytes += part;
      datagram.leftBytes -= part;
      if (datagram.leftBytes === 0) crossing.push(this.#waiting.shift()!);
    }
    if (bytes > 0) this.#crossing = crossing;
    return bytes;
  }

  crossed(atMs: number): void {
    for (const { message, address, wireBytes } of this.#crossing ?? []) {
      // A receiver may close the socket.
      if (this.#crossing === undefined) return;
      this.#bytes -= wireBytes;
      this.#crossed(message, address, atMs);
    }
    this.#crossing = undefined;
    if (this.#waiting.length > 0) this.#link.enter(this);
  }
}
