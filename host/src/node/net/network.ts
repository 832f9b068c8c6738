/** NodeHost's implementation of Network. */
import { createSocket, type Socket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { addressFamily, formatAddress, isLoopback } from '../../address.ts';
import type {
  Address,
  ConnectOptions,
  Network,
  TcpConnection,
  TcpHandler,
  TcpListener,
  UdpSocket,
} from '../../host.ts';
import { HostError } from '../../host.ts';
import type { Route } from '../../uplink.ts';
import { hostErrorFrom } from '../errors.ts';
import { defaultRoute } from './default-route.ts';
import { isMulticast, joinGroup, sendFromEach } from './multicast.ts';
import { isPublic, refusePublicLookup } from './offline.ts';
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
    return this.#wrap(await this.#open(local, onMessage));
  }

  async joinMulticast(group: Address, host: string, onMessage: OnMessage): Promise<UdpSocket> {
    const onlyLoopback = this.#context.blockList !== undefined || isLoopback(host);
    const local = { host: addressFamily(group.host) === 6 ? '::' : '0.0.0.0', port: group.port };
    // Filter by sender, because the socket also receives traffic from interfaces on which other programs
    // joined the group.
    const filter: OnMessage = (message, from) => {
      if (!onlyLoopback || isLoopback(from.host)) onMessage(message, from);
    };
    const socket = await this.#open(local, filter, { reuseAddr: true });
    const bound = this.#wrap(socket, { isGroup: true });
    const scope = { group: group.host, host, onlyLoopback };
    if (!joinGroup(socket, scope)) {
      bound.close();
      throw new HostError('address-unavailable', `No network interface of ${host} has multicast.`);
    }
    return { ...bound, send: (message, to) => sendFromEach(socket, scope, () => bound.send(message, to)) };
  }

  /** Opens a socket that passes its messages to `onMessage`. */
  async #open(local: Address, onMessage: OnMessage, { reuseAddr = false } = {}): Promise<Socket> {
    const family = addressFamily(local.host);
    if (family === undefined)
      throw new HostError('address-unavailable', `${local.host} is not an IP literal; resolve names first`);
    const socket = createSocket({
      type: family === 4 ? 'udp4' : 'udp6',
      // A socket on `::` also serves IPv4, except in a multicast group, where each family has its own socket.
      ipv6Only: family === 6 && (local.host !== '::' || reuseAddr),
      reuseAddr,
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
    return socket;
  }

  #wrap(socket: Socket, { isGroup = false } = {}): UdpSocket {
    const address = socket.address();
    const family = address.family === 'IPv4' ? 4 : 6;
    let closed = false;
    const close = (): void => {
      if (closed) return;
      closed = true;
      this.#context.open.delete(entry);
      socket.close();
    };
    const entry = { destroy: close };
    this.#context.open.add(entry);
    return {
      local: plainAddress(address.address, address.port),
      send: (message, to) => {
        const toFamily = addressFamily(to.host);
        const isMapped = toFamily === 4 && address.address === '::' && !isGroup;
        if (closed || (toFamily !== family && !isMapped) || !(to.port > 0 && to.port < 65536)) return;
        // Offline, only `joinMulticast` may send to groups, because it keeps the packets on this computer.
        if (!isGroup && this.#context.blockList !== undefined && isMulticast(to.host)) return;
        socket.send(Buffer.from(message), to.port, isMapped ? `::ffff:${to.host}` : to.host);
      },
      close,
    };
  }

  isBlocked(ip: string): boolean {
    return this.#context.blockList !== undefined && isPublic(ip);
  }

  async defaultRoute(): Promise<Route | undefined> {
    return this.#context.blockList === undefined ? defaultRoute() : undefined;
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
