/** A node's port: one number for TCP and UDP. The DHT and uTP share the UDP socket. */
import {
  type Address,
  type Host,
  HostError,
  type Network,
  type TcpConnection,
  type TcpHandler,
  type TcpListener,
  type UdpHandler,
  type UdpSocket,
  withNetwork,
  withTransport,
} from '@skep/host';
import { type MemoryBudget, memoryBudget } from '@skep/host/memory-budget';
import { UtpSocket } from './utp/socket.ts';

/**
 * - `tcp`, `utp`: uses only that kind of peer connection.
 * - `both`: accepts both kinds. It calls by TCP, which needs less CPU time, and by uTP (BEP 29) if that fails.
 */
export type TransportPolicy = 'tcp' | 'utp' | 'both';

/** Max attempts to find a port that is free for both TCP and UDP. */
const PORT_TRIES = 20;

export class PeerPort {
  /** The Host for the DHT. Binding `local` on it returns a view of the shared socket. */
  readonly dhtHost: Host;
  /** The address that `open` has bound. */
  local!: Address;
  /** The networks on which to call a peer, in the order of preference. `open` fills this list. */
  readonly networks: Network[] = [];
  readonly #host: Host;
  readonly #transport: TransportPolicy;
  readonly #budget: MemoryBudget;
  readonly #listeners: TcpListener[] = [];
  #utp: UtpSocket | undefined;
  #socket: UdpSocket | undefined;
  #onDhtMessage: UdpHandler | undefined;

  constructor(host: Host, transport: TransportPolicy, budget = memoryBudget()) {
    this.#budget = budget;
    this.#host = host;
    this.#transport = transport;
    this.dhtHost = withNetwork(host, {
      bindUdp: async (local, onMessage) => {
        const socket = this.#socket;
        if (socket === undefined || local.host !== this.local.host || local.port !== this.local.port)
          return host.net.bindUdp(local, onMessage);
        this.#onDhtMessage = onMessage;
        return {
          local: socket.local,
          send: (message, to) => this.#onDhtMessage === onMessage && socket.send(message, to),
          close: () => {
            this.#onDhtMessage = undefined;
          },
        };
      },
    });
  }

  /** Port 0 picks a free port. Rejects with HostError `address-in-use` if the port is taken. */
  async open(wanted: Address, hasDht: boolean, accept: (tcp: TcpConnection) => TcpHandler): Promise<void> {
    const { net } = this.#host;
    const onMessage: UdpHandler = (message, from) => {
      if (!this.#utp?.receive(message, from)) this.#onDhtMessage?.(message, from);
    };
    for (let tries = 1; ; tries++) {
      const tcp = this.#transport === 'utp' ? undefined : await net.listenTcp(wanted, accept);
      try {
        if (hasDht || this.#transport !== 'tcp')
          this.#socket = await net.bindUdp(tcp?.local ?? wanted, onMessage);
      } catch (error) {
        await tcp?.close();
        const isTaken = error instanceof HostError && error.code === 'address-in-use';
        if (!isTaken || wanted.port !== 0 || tries === PORT_TRIES) throw error;
        continue;
      }
      this.local = (tcp ?? this.#socket!).local;
      if (tcp !== undefined) this.#add(net, tcp);
      break;
    }
    if (this.#transport === 'tcp') return;
    this.#utp = new UtpSocket(this.#host, this.#socket!, this.#budget);
    const overUtp = withTransport(this.#host, this.#utp).net;
    this.#add(overUtp, await overUtp.listenTcp(this.local, accept));
  }

  /** The protocols that `open` has bound. Peers call by the first. */
  get protocols(): ['TCP'] | ['UDP'] | ['TCP', 'UDP'] {
    if (this.#transport === 'utp') return ['UDP'];
    return this.#socket === undefined ? ['TCP'] : ['TCP', 'UDP'];
  }

  /** Stops accepting connections. The UDP socket stays open. */
  async stopListening(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
  }

  close(): void {
    this.#utp?.close();
    this.#socket?.close();
  }

  #add(network: Network, listener: TcpListener): void {
    this.networks.push(network);
    this.#listeners.push(listener);
  }
}
