/** All uTP connections (BEP 29) of one UDP socket. */
import {
  type Address,
  type ByteStream,
  type ConnectOptions,
  HeldMemory,
  type Host,
  HostError,
  type StreamHandler,
  type TcpListener,
  type Transport,
  type UdpSocket,
} from '@skep/host';
import { memoryBudget } from '@skep/host/memory-budget';
import { type ConnectionOptions, type SocketContext, UtpConnection } from './connection.ts';
import {
  decodePacket,
  distance,
  encodePacket,
  noBytes,
  type Packet,
  RESET,
  STATE,
  SYN,
  timestampOf,
} from './packet.ts';

/** Above this number, a new SYN replaces the oldest one. */
const MAX_HALF_OPEN = 4_096;
const HALF_OPEN_MS = 20_000;
const DEFAULT_CONNECT_TIMEOUT_MS = 10_000;
const MAX_RECEIVE_BUFFER_BYTES = 2 ** 20;
const MIN_RECEIVE_BUFFER_BYTES = 16 * 2 ** 10;

/** A SYN that we have answered. Its source address may be forged. */
interface HalfOpen {
  readonly synSeq: number;
  readonly firstSeq: number;
  readonly expiresMs: number;
}

const keyOf = ({ host, port }: Address, receiveId: number) => `${receiveId & 0xffff} ${port} ${host}`;

export class UtpSocket implements Transport {
  readonly #host: Host;
  readonly #context: SocketContext;
  /** Above this number of connections, the socket refuses callers. */
  readonly #maxConnections: number;
  readonly #connections = new Map<string, UtpConnection>();
  readonly #halfOpen = new Map<string, HalfOpen>();
  #accept: ((stream: ByteStream) => StreamHandler) | undefined;

  /** Pass the messages of `socket` to `receive`. */
  constructor(host: Host, socket: UdpSocket, budget = memoryBudget()) {
    this.#host = host;
    // Connections in the handshake and closing ones need room too.
    this.#maxConnections = 2 * budget.peers;
    this.#context = {
      clock: host.clock,
      socket,
      memory: new HeldMemory(budget.utpBytes),
      receiveBufferBytes: () => {
        // Half of the memory is for receiving, and the connections share it equally.
        const share = Math.floor(budget.utpBytes / 2 / this.#connections.size);
        return Math.max(MIN_RECEIVE_BUFFER_BYTES, Math.min(share, MAX_RECEIVE_BUFFER_BYTES));
      },
    };
  }

  /** Accepts connections at the address of the UDP socket. Without a listener, the socket refuses callers. */
  async listen(_local: Address, accept: (stream: ByteStream) => StreamHandler): Promise<TcpListener> {
    this.#accept = accept;
    const close = async () => {
      this.#accept = undefined;
    };
    return { local: this.#context.socket.local, close };
  }

  /** Connects from the address of the UDP socket. A closed UDP port causes `timeout`, not `refused`. */
  connect(remote: Address, handler: StreamHandler, options?: ConnectOptions): ByteStream {
    const timeoutMs = options?.timeoutMs ?? DEFAULT_CONNECT_TIMEOUT_MS;
    let id = this.#randomNumber();
    while (this.#connections.has(keyOf(remote, id)) || this.#halfOpen.has(keyOf(remote, id))) id++;
    const sendId = (id + 1) & 0xffff;
    const firstSeq = this.#randomNumber();
    return this.#add(keyOf(remote, id), { remote, sendId, firstSeq, start: { timeoutMs, handler } });
  }

  /** Returns false if `message` is not a uTP packet. */
  receive(message: Uint8Array, from: Address): boolean {
    const packet = decodePacket(message);
    if (packet === undefined) return false;
    if (packet.type === SYN) this.#onSyn(packet, from);
    else {
      const connection = this.#find(packet, from) ?? this.#confirm(packet, from);
      if (connection !== undefined) connection.receive(packet);
      else if (packet.type !== RESET && packet.type !== STATE) this.#answer(RESET, packet, 0, from);
    }
    return true;
  }

  /** Resets all connections. The caller closes the UDP socket. */
  close(): void {
    this.#accept = undefined;
    for (const connection of this.#connections.values())
      connection.destroy(new HostError('closed', 'the uTP socket is closed'));
  }

  #find({ type, connectionId }: Packet, from: Address): UtpConnection | undefined {
    const connection = this.#connections.get(keyOf(from, connectionId));
    if (connection !== undefined || type !== RESET) return connection;
    // A peer that has forgotten the connection can only repeat the id of our packet.
    return [connectionId - 1, connectionId + 1]
      .map((id) => this.#connections.get(keyOf(from, id)))
      .find((candidate) => candidate?.sendId === connectionId);
  }

  #onSyn(syn: Packet, from: Address): void {
    const key = keyOf(from, syn.connectionId + 1);
    if (this.#connections.has(key)) return;
    if (!this.#hasRoom) {
      this.#answer(RESET, syn, 0, from);
      return;
    }
    const nowMs = this.#host.clock.now();
    const known = this.#halfOpen.get(key);
    const firstSeq = known?.synSeq === syn.seq ? known.firstSeq : this.#randomNumber();
    this.#halfOpen.set(key, { synSeq: syn.seq, firstSeq, expiresMs: nowMs + HALF_OPEN_MS });
    if (this.#halfOpen.size > MAX_HALF_OPEN) this.#halfOpen.delete(this.#halfOpen.keys().next().value!);
    this.#answer(STATE, syn, firstSeq, from);
  }

  /** Opens a connection if the packet proves that its sender got our answer. Each SYN allows one guess. */
  #confirm(packet: Packet, from: Address): UtpConnection | undefined {
    const key = keyOf(from, packet.connectionId);
    const known = this.#halfOpen.get(key);
    this.#halfOpen.delete(key);
    if (known === undefined || packet.type === RESET || !this.#hasRoom) return undefined;
    const { synSeq, firstSeq, expiresMs } = known;
    if (distance(packet.ack, firstSeq) !== 1 || this.#host.clock.now() > expiresMs) return undefined;
    const sendId = (packet.connectionId - 1) & 0xffff;
    return this.#add(key, { remote: from, sendId, firstSeq, start: { synSeq, accept: this.#accept! } });
  }

  get #hasRoom(): boolean {
    return this.#accept !== undefined && this.#connections.size < this.#maxConnections;
  }

  #add(key: string, options: Omit<ConnectionOptions, 'onGone'>): UtpConnection {
    const connection = new UtpConnection(this.#context, {
      ...options,
      onGone: () => this.#connections.delete(key),
    });
    this.#connections.set(key, connection);
    return connection;
  }

  /** Sends a bare header, once. It is never larger than the packet, so a forger gains nothing. */
  #answer(type: number, packet: Packet, seq: number, to: Address): void {
    const timestamp = timestampOf(this.#host.clock.now());
    const answer = encodePacket({
      type,
      connectionId: packet.connectionId,
      timestamp,
      timestampDifference: (timestamp - packet.timestamp) >>> 0,
      windowBytes: this.#context.receiveBufferBytes(),
      seq,
      ack: packet.seq,
      selectiveAck: noBytes,
      payload: noBytes,
    });
    this.#context.socket.send(answer, to);
  }

  /** Returns 16 bits that a forger cannot predict. */
  #randomNumber(): number {
    const [high, low] = this.#host.random.bytes(2);
    return (high! << 8) | low!;
  }
}
