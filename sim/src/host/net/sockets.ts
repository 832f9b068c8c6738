/** Implements `Network` for a simulated machine: sockets and name resolution. */
import {
  type Address,
  addressFamily,
  type ConnectOptions,
  HostError,
  isLoopback,
  type Network,
  type TcpConnection,
  type TcpHandler,
  type TcpListener,
  type UdpSocket,
} from '@skep/host';
import type { Datagrams } from './datagrams.ts';
import type { Machine } from './machine.ts';
import { foreignAddress } from './machine.ts';
import type { ListenerBinding, TcpComponents } from './tcp.ts';
import { TcpEndpoint } from './tcp.ts';
import { SimUdpSocket } from './udp.ts';

const NAME_LOOKUP_MS = 20;

/** The parts of the world that sockets use. */
export interface NetworkWorld {
  machineAt(address: string): Machine | undefined;
  addressesOf(name: string): readonly string[] | undefined;
  readonly datagrams: Datagrams;
}

export class SimNetwork implements Network {
  readonly #components: TcpComponents;
  readonly #networkWorld: NetworkWorld;

  constructor(components: TcpComponents, networkWorld: NetworkWorld) {
    this.#components = components;
    this.#networkWorld = networkWorld;
  }

  connectTcp(remote: Address, handler: TcpHandler, options?: ConnectOptions): TcpConnection {
    return this.connect(remote, handler, options?.timeoutMs, options?.localHost);
  }

  /** Like `connectTcp`, but returns the concrete endpoint type for use inside the simulator. */
  connect(remote: Address, handler: TcpHandler, timeoutMs?: number, localHost?: string): TcpEndpoint {
    const { machine, process } = this.#components;
    const host = localHost ?? (isLoopback(remote.host) ? remote.host : machine.address);
    // A dead process must not use up ports, because that would affect the next process on the machine.
    const local = { host, port: process.isDead ? 0 : machine.listeners.ephemeral(host) };
    const endpoint = new TcpEndpoint(this.#components, {
      local,
      remote: { host: remote.host, port: remote.port },
      remoteMachine: this.#machineAt(remote.host),
    });
    if (process.isDead) return endpoint;
    const canReach = isLoopback(host) ? isLoopback(remote.host) : machine.claim(host);
    if (canReach) endpoint.connect(handler, timeoutMs);
    else endpoint.failToConnect(handler, foreignAddress(host));
    return endpoint;
  }

  listenTcp(local: Address, accept: (connection: TcpConnection) => TcpHandler): Promise<TcpListener> {
    return this.listen(local, accept);
  }

  /** Like `listenTcp`, but passes the concrete endpoint type to `accept`. */
  listen(local: Address, accept: (connection: TcpEndpoint) => TcpHandler): Promise<TcpListener> {
    const { machine, process } = this.#components;
    return process.promise((resolve, reject) => {
      process.later(0, () => {
        const binding: ListenerBinding = {
          host: local.host,
          accept: (endpoint) => endpoint.accepted(() => accept(endpoint)),
          makeEndpoint: (peer) => this.#makeEndpoint(peer),
        };
        try {
          const port = machine.listeners.bind(binding, local.port);
          resolve(this.#listenerOf(binding, port));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  bindUdp(local: Address, onMessage: (message: Uint8Array, from: Address) => void): Promise<UdpSocket> {
    const { process } = this.#components;
    return process.promise((resolve, reject) => {
      process.later(0, () => {
        try {
          const { machine } = this.#components;
          const { datagrams, machineAt } = this.#networkWorld;
          resolve(new SimUdpSocket({ machine, process, datagrams, machineAt }, local, onMessage));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  joinMulticast(): Promise<UdpSocket> {
    const { process } = this.#components;
    const error = new HostError('address-unavailable', 'The simulated network does not support multicast.');
    return process.promise((_, reject) => process.later(0, () => reject(error)));
  }

  resolve(name: string): Promise<readonly string[]> {
    const { process } = this.#components;
    return process.promise((resolve, reject) => {
      const isLiteral = addressFamily(name) !== undefined;
      process.later(isLiteral ? 0 : NAME_LOOKUP_MS, () => {
        const addresses = isLiteral ? [name] : this.#networkWorld.addressesOf(name);
        if (addresses !== undefined && addresses.length > 0) resolve(addresses);
        else reject(new HostError('name-not-found', `Cannot resolve ${name}. Check the name.`));
      });
    });
  }

  #makeEndpoint(peer: TcpEndpoint): TcpEndpoint {
    const { local, remote } = peer;
    return new TcpEndpoint(this.#components, {
      local: { host: remote.host, port: remote.port },
      remote: local,
      remoteMachine: this.#machineAt(local.host),
    });
  }

  #listenerOf(binding: ListenerBinding, port: number): TcpListener {
    const { machine, process } = this.#components;
    return {
      local: { host: binding.host, port },
      close: () => {
        if (!process.isDead) machine.listeners.release(binding, port);
        return process.promise((resolve) => process.later(0, () => resolve(undefined)));
      },
    };
  }

  #machineAt(host: string): Machine | undefined {
    return isLoopback(host) ? this.#components.machine : this.#networkWorld.machineAt(host);
  }
}
