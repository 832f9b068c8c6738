/**
 * Carries datagrams between machines, through NATs, links and paths. Datagram events and their buffers are
 * pooled, because allocating a typed array costs more than copying a message.
 */
import type { Address } from '@skep/host';
import type { EventQueue } from '../event-queue.ts';
import { SimEvent } from '../event-queue.ts';
import type { Trace } from '../trace.ts';
import type { Machine } from './machine.ts';
import type { Paths } from './paths.ts';

const HEADER_BYTES = 28;
const POISON = 0xdb;
/** Pool limits. Datagrams beyond them are left to the garbage collector. */
const MAX_POOLED_LENGTH = 2_048;
const MAX_POOLED_PER_LENGTH = 8_192;

export interface DatagramComponents {
  readonly queue: EventQueue;
  readonly paths: Paths;
  readonly trace: Trace;
  readonly now: () => number;
}

export class Datagrams {
  readonly components: DatagramComponents;
  /** Unused datagrams, indexed by message length. */
  readonly #pool: Datagram[][] = [];

  constructor(components: DatagramComponents) {
    this.components = components;
  }

  /** Sends a copy of the message. The network may drop, duplicate or reorder it. */
  send(message: Uint8Array, from: Machine, source: Address, to: Machine, host: string, port: number): void {
    const { paths, now } = this.components;
    if (from === to) {
      this.#launch(message, now(), from, source, to, host, port);
      return;
    }
    const publicPort = from.nat?.outbound('udp', source.port, { ordinal: to.ordinal, port }, now());
    const seenAs = publicPort === undefined ? source : { host: source.host, port: publicPort };
    if (paths.losesDatagram(from, to)) return;
    const { up } = from;
    if (!up.isUnlimited && !up.acceptsDatagram) return;
    const copies = paths.duplicatesDatagram(from, to) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const departureMs = up.isUnlimited ? now() : up.passSmall(now(), message.length + HEADER_BYTES);
      this.#launch(message, departureMs, from, seenAs, to, host, port);
    }
  }

  /** Returns a datagram to the pool. Overwrites its buffer to expose handlers that keep the borrowed view. */
  recycle(datagram: Datagram): void {
    const { message } = datagram;
    message.fill(POISON);
    if (message.length > MAX_POOLED_LENGTH) return;
    const free = this.#poolOf(message.length);
    if (free.length < MAX_POOLED_PER_LENGTH) free.push(datagram);
  }

  #launch(
    message: Uint8Array,
    departureMs: number,
    from: Machine,
    source: Address,
    to: Machine,
    host: string,
    port: number,
  ): void {
    const { queue, paths } = this.components;
    const { length } = message;
    const free = length <= MAX_POOLED_LENGTH ? this.#poolOf(length) : undefined;
    const datagram = free?.pop() ?? new Datagram(this, length);
    datagram.message.set(message);
    datagram.from = from;
    datagram.source = source;
    datagram.to = to;
    datagram.host = host;
    datagram.port = port;
    datagram.hasPassedDownlink = false;
    queue.schedule(departureMs + paths.datagramDelayMs(from, to), datagram);
  }

  #poolOf(length: number): Datagram[] {
    while (this.#pool.length <= length) this.#pool.push([]);
    return this.#pool[length]!;
  }
}

/** One copy of a message in flight. */
class Datagram extends SimEvent {
  readonly message: Uint8Array;
  source!: Address;
  from!: Machine;
  to!: Machine;
  host!: string;
  port!: number;
  hasPassedDownlink = false;
  readonly #datagrams: Datagrams;

  constructor(datagrams: Datagrams, length: number) {
    super();
    this.#datagrams = datagrams;
    this.message = new Uint8Array(length);
  }

  /** Fires on reaching the receiver's downlink. Fires again after crossing it, if it is rate-limited. */
  fire(): void {
    const { from, to } = this;
    if (from !== to && !this.hasPassedDownlink) {
      const { queue, paths, now } = this.#datagrams.components;
      const nowMs = now();
      const port = to.nat
        ? to.nat.inbound('udp', this.port, { ordinal: from.ordinal, port: this.source.port }, nowMs)
        : this.port;
      if (paths.isCut(from, to) || port === undefined || (!to.down.isUnlimited && !to.down.acceptsDatagram)) {
        this.#datagrams.recycle(this);
        return;
      }
      this.port = port;
      if (!to.down.isUnlimited) {
        this.hasPassedDownlink = true;
        queue.schedule(to.down.passSmall(nowMs, this.message.length + HEADER_BYTES), this);
        return;
      }
    }
    this.#arrive();
  }

  override prefetch(step: number): number {
    const { from, to, source, message } = this;
    if (step === 1) return from.ordinal ^ to.ordinal ^ source.port ^ message.length;
    const socket = to.udp.lastFound;
    return step === 2 || socket === undefined ? message[0]! : socket.prefetch(step - 2);
  }

  recycle(): void {
    this.#datagrams.recycle(this);
  }

  #arrive(): void {
    const { from, to, message } = this;
    const socket = to.isOn ? to.udp.at(this.host, this.port) : undefined;
    if (socket === undefined) {
      this.recycle();
      return;
    }
    const { trace, now } = this.#datagrams.components;
    trace.add(now(), 'udp', from, to, message.length);
    socket.arrive(this);
  }
}
