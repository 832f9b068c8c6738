/**
 * A simulated machine holds the state that outlives a process: address, disk, clock skew and links. It also
 * holds the kernel's socket tables, which are cleared when the process exits.
 */
import { type Address, HostError, isLoopback, isSpareAddress, type RandomStream } from '@skep/host';
import type { SimDisk } from '../disk/disk.ts';
import type { TracedMachine } from '../trace.ts';
import type { FabricNode } from './fabric.ts';
import { Link, type LinkClock } from './links.ts';
import type { Nat } from './nat.ts';

const FIRST_EPHEMERAL_PORT = 32_768;
const EPHEMERAL_PORTS = 28_232;
const wildcards = new Set(['0.0.0.0', '::']);

/** A TCP listener or UDP socket that is bound to an address. */
export interface Bound {
  readonly host: string;
}

/** The port bindings of one machine for one protocol. */
export class PortTable<T extends Bound> {
  readonly #machine: Pick<Machine, 'claim'>;
  readonly #byPort = new Map<number, T[]>();
  #nextEphemeral = 0;
  /** Caches the last lookup, because most machines receive nearly all traffic on one socket. */
  #lastFound: T | undefined;
  #lastHost = '';
  #lastPort = 0;

  constructor(machine: Pick<Machine, 'claim'>) {
    this.#machine = machine;
  }

  /**
   * Binds a port and returns it. Port 0 selects a free one. Throws `address-in-use` or `address-unavailable`.
   */
  bind(bound: T, port: number): number {
    const { host } = bound;
    if (!wildcards.has(host) && !this.#machine.claim(host)) throw foreignAddress(host);
    if (!Number.isInteger(port) || port < 0 || port > 65_535)
      throw new HostError('address-unavailable', `${port} is not a valid port. Use 0 to 65535.`);
    const chosen = port === 0 ? this.ephemeral(host) : port;
    if (!this.#isFree(host, chosen))
      throw new HostError(
        'address-in-use',
        `Port ${chosen} on ${host} is in use. Choose another, or 0 for any free port.`,
      );
    this.#lastFound = undefined;
    const others = this.#byPort.get(chosen);
    if (others === undefined) this.#byPort.set(chosen, [bound]);
    else others.push(bound);
    return chosen;
  }

  /** Returns a free port from the ephemeral range. */
  ephemeral(host: string): number {
    for (let tries = 0; tries < EPHEMERAL_PORTS; tries++) {
      const port = FIRST_EPHEMERAL_PORT + (this.#nextEphemeral++ % EPHEMERAL_PORTS);
      if (this.#isFree(host, port)) return port;
    }
    throw new HostError('address-in-use', 'All ephemeral ports are in use. Close some sockets.');
  }

  release(bound: T, port: number): void {
    this.#lastFound = undefined;
    const left = this.#byPort.get(port)?.filter((other) => other !== bound) ?? [];
    if (left.length === 0) this.#byPort.delete(port);
    else this.#byPort.set(port, left);
  }

  at(host: string, port: number): T | undefined {
    if (this.#lastFound !== undefined && this.#lastPort === port && this.#lastHost === host)
      return this.#lastFound;
    const bound = this.#byPort.get(port)?.find((each) => each.host === host || wildcards.has(each.host));
    this.#lastFound = bound;
    this.#lastHost = host;
    this.#lastPort = port;
    return bound;
  }

  /** The last result of `at`, used for prefetching. */
  get lastFound(): T | undefined {
    return this.#lastFound;
  }

  clear(): void {
    this.#lastFound = undefined;
    this.#byPort.clear();
  }

  #isFree(host: string, port: number): boolean {
    const others = this.#byPort.get(port);
    if (others === undefined) return true;
    return !wildcards.has(host) && others.every((other) => other.host !== host && !wildcards.has(other.host));
  }
}

export interface ReceivedDatagram {
  readonly message: Uint8Array;
  readonly source: Address;
  recycle(): void;
}

export interface UdpBinding extends Bound {
  /** Takes ownership of the datagram and recycles it after delivery. */
  arrive(datagram: ReceivedDatagram): void;
  /** Prefetches the data that `arrive` needs. See `SimEvent.prefetch`. */
  prefetch(step: number): number;
}

export class Machine implements FabricNode, TracedMachine {
  readonly ordinal: number;
  readonly address: string;
  readonly disk: SimDisk;
  readonly random: RandomStream;
  readonly region: number;
  /** The NAT in front of this machine, if any. */
  nat: Nat | undefined;
  /** Each entry is a `ListenerBinding` of tcp.ts. */
  readonly listeners: PortTable<Bound>;
  readonly udp: PortTable<UdpBinding>;
  readonly connections = new Set<{ abandon(resetPeer: boolean): void }>();
  /** The world's clock and event queue. */
  readonly clock: LinkClock;
  readonly up: Link;
  readonly down: Link;
  /** Offset added to this machine's wall-clock time. */
  clockSkewMs = 0;
  /** A powered-off machine drops all packets. A powered-on machine without a process refuses connections. */
  isOn = true;
  readonly #owners: Map<string, Machine>;

  constructor(options: {
    ordinal: number;
    address: string;
    /** The machine at each address. All machines of a world share this map. */
    owners: Map<string, Machine>;
    clock: LinkClock;
    diskOf: (machine: Machine) => SimDisk;
    random: RandomStream;
    region: number;
    nat: Nat | undefined;
    upBytesPerSecond?: number | undefined;
    downBytesPerSecond?: number | undefined;
  }) {
    this.ordinal = options.ordinal;
    this.address = options.address;
    this.#owners = options.owners;
    this.disk = options.diskOf(this);
    this.random = options.random;
    this.region = options.region;
    this.nat = options.nat;
    this.clock = options.clock;
    this.up = new Link(options.clock, options.upBytesPerSecond);
    this.down = new Link(options.clock, options.downBytesPerSecond);
    this.listeners = new PortTable(this);
    this.udp = new PortTable(this);
  }

  /** Whether the machine may use this address. A spare address belongs to the first machine that uses it. */
  claim(host: string): boolean {
    if (isLoopback(host)) return true;
    if (!this.#owners.has(host) && isSpareAddress(host)) this.#owners.set(host, this);
    return this.#owners.get(host) === this;
  }

  get upBytesPerSecond(): number {
    return this.up.bytesPerSecond;
  }

  set upBytesPerSecond(rate: number) {
    this.up.bytesPerSecond = rate;
  }

  get downBytesPerSecond(): number {
    return this.down.bytesPerSecond;
  }

  set downBytesPerSecond(rate: number) {
    this.down.bytesPerSecond = rate;
  }
}

/** The error for an address that `Machine.claim` refuses. */
export function foreignAddress(host: string): HostError {
  return new HostError(
    'address-unavailable',
    `${host} is not an address of this machine. Use a local address.`,
  );
}
