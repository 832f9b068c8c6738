/** NodeHost's implementation of Network. */
import { createSocket, type Socket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { addressFamily, formatAddress, isLoopback } from '../address.ts';
import type {
  Address,
  ConnectOptions,
  Network,
  TcpConnection,
  TcpHandler,
  TcpListener,
  UdpSocket,
} from '../host.ts';
import { HostError } from '../host.ts';
import { hostErrorFrom } from './errors.ts';
import { isMulticast, joinGroup, sendFromEach } from './multicast.ts';
import { refusePublicLookup } from './offline.ts';
import { connectTcp, listenTcp, plainAddress, type TcpContext } from './tcp.ts';

/** Enough for the bursts of a DHT node; the system may grant less. */
const UDP_BUFFER_BYTES = 2 ** 20;

type OnMessage = (message: Uint8Array, from: Address) => void;

export class NodeNetwork implements Network {
  readonly #context: TcpContext;
  constructor(context: TcpContext) {
    this.#context = context;
  }

  connectTcp(remote: Address, handler: TcpHandler, options?: ConnectOptions): TcpConnection {
    return connectTcp(this.#context, remote, handler, options);
  }

  listenTcp(local: Address, accept: (connection: TcpConnection) => TcpHandler): Promise<TcpListener> {
    return listenTcp(this.#context, local, accept);
  }

  async bindUdp(local: Address, onMessage: OnMessage): Promise<UdpSocket> {
    return (await this.#bind(local, onMessage)).bound;
  }

  async joinMulticast(group: Address, host: string, onMessage: OnMessage): Promise<UdpSocket> {
    const onlyLoopback = this.#context.blockList !== undefined || isLoopback(host);
    const local = { host: addressFamily(group.host) === 6 ? '::' : '0.0.0.0', port: group.port };
    // Filter by sender, because the socket also receives traffic from interfaces on which other programs
    // joined the group.
    const filter: OnMessage = (message, from) => {
      if (!onlyLoopback || isLoopback(from.host)) onMessage(message, from);
    };
    const { socket, bound } = await this.#bind(local, filter, true);
    const scope = { group: group.host, host, onlyLoopback };
    if (!joinGroup(socket, scope)) {
      bound.close();
      throw new HostError('address-unavailable', `No network interface of ${host} has multicast.`);
    }
    return { ...bound, send: (message, to) => sendFromEach(socket, scope, () => bound.send(message, to)) };
  }

  async #bind(
    local: Address,
    onMessage: OnMessage,
    isShared = false,
  ): Promise<{ socket: Socket; bound: UdpSocket }> {
    const family = addressFamily(local.host);
    if (family === undefined)
      throw new HostError('address-unavailable', `${local.host} is not an IP literal; resolve names first`);
    const socket = createSocket({
      type: family === 4 ? 'udp4' : 'udp6',
      ipv6Only: family === 6,
      reuseAddr: isShared,
      recvBufferSize: UDP_BUFFER_BYTES,
      sendBlockList: this.#context.blockList,
      // Addresses are IP literals. A synchronous lookup lets `send` transmit immediately.
      lookup: (host, _options, callback) => callback(null, host, family),
    });
    await new Promise<void>((resolve, reject) => {
      const fail = (error: unknown): void => {
        socket.close();
        reject(hostErrorFrom(error, `binding ${formatAddress(local)}`));
      };
      socket.once('error', fail);
      socket.bind({ address: local.host, port: local.port, exclusive: true }, () => {
        socket.off('error', fail);
        resolve();
      });
    });
    // Treat send errors, such as a closed port or a missing route, as packet loss.
    socket.on('error', () => {});
    socket.on('message', (message, from) =>
      this.#context.guard(() =>
        // Convert the Buffer to a plain Uint8Array. Handlers call `message.slice()` to keep a copy, but
        // `slice` on a Buffer shares memory.
        onMessage(
          new Uint8Array(message.buffer, message.byteOffset, message.length),
          plainAddress(from.address, from.port),
        ),
      ),
    );
    const address = socket.address();
    let closed = false;
    const close = (): void => {
      if (closed) return;
      closed = true;
      this.#context.open.delete(entry);
      socket.close();
    };
    const entry = { destroy: close };
    this.#context.open.add(entry);
    const bound: UdpSocket = {
      local: plainAddress(address.address, address.port),
      send: (message, to) => {
        if (closed || addressFamily(to.host) !== family || !(to.port > 0 && to.port < 65536)) return;
        // Offline, only `joinMulticast` may send to groups, because it keeps the packets on this computer.
        if (!isShared && this.#context.blockList !== undefined && isMulticast(to.host)) return;
        socket.send(Buffer.from(message), to.port, to.host, () => {});
      },
      close,
    };
    return { socket, bound };
  }

  async resolve(name: string): Promise<readonly string[]> {
    if (this.#context.blockList !== undefined) refusePublicLookup(name);
    try {
      const found = await lookup(name, { all: true, order: 'ipv4first' });
      if (found.length > 0) return found.map(({ address }) => plainAddress(address, 0).host);
    } catch (error) {
      throw new HostError('name-not-found', hostErrorFrom(error, `looking up ${name}`).message, {
        cause: error,
      });
    }
    throw new HostError('name-not-found', `${name} has no address`);
  }
}
