/** A UDP socket on a simulated machine. See datagrams.ts for transport between machines. */
import { type Address, isLoopback, isSpareAddress, type UdpSocket } from '@skep/host';
import type { SimProcess } from '../sim-process.ts';
import type { Datagrams } from './datagrams.ts';
import type { Machine, ReceivedDatagram, UdpBinding } from './machine.ts';

export interface UdpComponents {
  readonly machine: Machine;
  readonly process: SimProcess;
  readonly datagrams: Datagrams;
  machineAt(address: string): Machine | undefined;
}

const MAX_MESSAGE_BYTES = 65_507;
/** Max bytes buffered while the process is paused. Further datagrams are dropped, as in a real kernel. */
const RECEIVE_BUFFER_BYTES = 256 * 1024;

export class SimUdpSocket implements UdpSocket, UdpBinding {
  readonly host: string;
  readonly local: Address;
  readonly #components: UdpComponents;
  readonly #machine: Machine;
  readonly #process: SimProcess;
  readonly #onMessage: (message: Uint8Array, from: Address) => void;
  /** Source address that receivers see on loopback traffic. All other traffic uses `#source`. */
  readonly #loopbackSource: Address;
  readonly #source: Address;
  #isClosed = false;
  #waitingBytes = 0;

  /** Throws address-in-use or address-unavailable. */
  constructor(
    components: UdpComponents,
    local: Address,
    onMessage: (message: Uint8Array, from: Address) => void,
  ) {
    const { machine, process } = components;
    this.#components = components;
    this.#machine = machine;
    this.#process = process;
    this.#onMessage = onMessage;
    this.host = local.host;
    const port = machine.udp.bind(this, local.port);
    this.local = { host: local.host, port };
    this.#source = { host: isSpareAddress(local.host) ? local.host : machine.address, port };
    this.#loopbackSource = { host: isLoopback(local.host) ? local.host : '127.0.0.1', port };
  }

  send(message: Uint8Array, to: Address): void {
    if (this.#isClosed || this.#process.isDead || message.length > MAX_MESSAGE_BYTES) return;
    const machine = this.#machine;
    const { datagrams } = this.#components;
    const remote = this.#components.machineAt(to.host);
    if (remote === undefined) {
      if (isLoopback(to.host))
        datagrams.send(message, machine, this.#loopbackSource, machine, to.host, to.port);
      // A socket bound to a loopback address cannot reach other addresses.
    } else if (!isLoopback(this.local.host))
      datagrams.send(message, machine, this.#source, remote, to.host, to.port);
  }

  close(): void {
    if (this.#isClosed || this.#process.isDead) return;
    this.#isClosed = true;
    this.#machine.udp.release(this, this.local.port);
  }

  arrive(datagram: ReceivedDatagram): void {
    if (this.#process.state === 'paused') this.#buffer(datagram);
    else this.#deliver(datagram);
  }

  prefetch(step: number): number {
    if (step === 1) return this.#waitingBytes;
    return (this.#process.isDead ? 1 : 0) ^ this.#onMessage.length;
  }

  #buffer(datagram: ReceivedDatagram): void {
    const { length } = datagram.message;
    if (this.#waitingBytes + length > RECEIVE_BUFFER_BYTES) {
      datagram.recycle();
      return;
    }
    this.#waitingBytes += length;
    this.#process.enter(() => {
      this.#waitingBytes -= length;
      this.#deliver(datagram);
    });
  }

  /**
   * Calls the handler with a borrowed view, which is overwritten afterwards. An exception closes the socket.
   */
  #deliver(datagram: ReceivedDatagram): void {
    if (!this.#isClosed && !this.#process.isDead) {
      try {
        this.#onMessage(datagram.message, datagram.source);
      } catch (error) {
        this.#process.report(error);
        this.close();
      }
    }
    datagram.recycle();
  }
}
