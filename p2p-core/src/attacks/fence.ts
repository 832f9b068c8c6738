/** Keeps an attacker inside its cluster, even if a tracker or a magnet names other peers. */
import {
  type Address,
  type Clock,
  type ConnectOptions,
  formatAddress,
  type Host,
  HostError,
  type Network,
  type TcpConnection,
  type TcpHandler,
  type TcpListener,
  type UdpSocket,
} from '@skep/host';
import { override } from './override.ts';

export class Fence implements Network {
  readonly #net: Network;
  readonly #clock: Clock;
  #addresses = new Set<string>();
  #hosts = new Set<string>();

  constructor({ net, clock }: Host) {
    this.#net = net;
    this.#clock = clock;
  }

  /** Replaces the listen addresses that sockets may reach. */
  allow(members: readonly Address[]): void {
    this.#addresses = new Set(members.map(formatAddress));
    this.#hosts = new Set(members.map(({ host }) => host));
  }

  connectTcp(remote: Address, handler: TcpHandler, options?: ConnectOptions): TcpConnection {
    if (this.#addresses.has(formatAddress(remote))) return this.#net.connectTcp(remote, handler, options);
    this.#clock.setTimer(0, () => handler.onClose(outside(formatAddress(remote))));
    return { ...unconnected, remote };
  }

  listenTcp(local: Address, accept: (connection: TcpConnection) => TcpHandler): Promise<TcpListener> {
    return this.#net.listenTcp(local, (connection) =>
      this.#hosts.has(connection.remote.host) ? accept(connection) : refuse(connection),
    );
  }

  async bindUdp(local: Address, onMessage: (message: Uint8Array, from: Address) => void): Promise<UdpSocket> {
    const socket = await this.#net.bindUdp(local, onMessage);
    return override(socket, {
      send: (message, to) => {
        if (this.#hosts.has(to.host)) socket.send(message, to);
      },
    });
  }

  joinMulticast(group: Address): Promise<UdpSocket> {
    return Promise.reject(outside(group.host));
  }

  resolve(name: string): Promise<readonly string[]> {
    return this.#net.resolve(name);
  }
}

/** Returns a handler that drops an incoming connection. */
export function refuse(connection: TcpConnection): TcpHandler {
  return { onOpen: () => connection.destroy(), onBytes: ({ length }) => length, onClose() {} };
}

const outside = (name: string) => new HostError('blocked', `${name} is outside the attacker's cluster.`);

const unconnected: Omit<TcpConnection, 'remote'> = {
  local: { host: '0.0.0.0', port: 0 },
  queuedBytes: 0,
  highWaterBytes: 0,
  send() {},
  sendBlocks() {},
  receivePayload() {},
  holdInput() {},
  close() {},
  destroy() {},
};
