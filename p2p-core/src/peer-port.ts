/** A node's port: one number for TCP and UDP. Several protocols share the UDP socket. */
import {
  type Address,
  type Host,
  HostError,
  type TcpConnection,
  type TcpHandler,
  type TcpListener,
  type UdpHandler,
  type UdpSocket,
} from './host/host.ts';
import { withNetwork } from './host/transport.ts';

/** Max attempts to find a port that is free for both TCP and UDP. */
const PORT_TRIES = 20;

export class PeerPort {
  /** The Host for the DHT. Binding `local` on it returns a view of the shared socket. */
  readonly dhtHost: Host;
  /** The address that `open` has bound. */
  local!: Address;
  readonly #host: Host;
  #listener: TcpListener | undefined;
  #socket: UdpSocket | undefined;
  #onDhtMessage: UdpHandler | undefined;

  constructor(host: Host) {
    this.#host = host;
    this.dhtHost = withNetwork(host, {
      bindUdp: async (local, onMessage, options) => {
        const socket = this.#socket;
        if (socket === undefined || local.host !== this.local.host || local.port !== this.local.port)
          return host.net.bindUdp(local, onMessage, options);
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
    for (let tries = 1; ; tries++) {
      this.#listener = await net.listenTcp(wanted, accept);
      this.local = this.#listener.local;
      if (!hasDht) return;
      try {
        this.#socket = await net.bindUdp(this.local, (message, from) => this.#onDhtMessage?.(message, from));
        return;
      } catch (error) {
        await this.#listener.close();
        const isTaken = error instanceof HostError && error.code === 'address-in-use';
        if (!isTaken || wanted.port !== 0 || tries === PORT_TRIES) throw error;
      }
    }
  }

  /** Stops accepting connections. The UDP socket stays open. */
  async stopListening(): Promise<void> {
    await this.#listener?.close();
  }

  close(): void {
    this.#socket?.close();
  }
}
