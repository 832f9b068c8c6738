/** TCP connections and listeners on top of node:net. */
import { type BlockList, connect, createServer, type Server, Socket } from 'node:net';
import { addressFamily, formatAddress, formatIp, parseIp } from '../../address.ts';
import type { HeldMemory } from '../../held-memory.ts';
import type {
  Address,
  ConnectOptions,
  Content,
  OutgoingBlock,
  PieceBuffer,
  TcpConnection,
  TcpHandler,
  TcpListener,
} from '../../host.ts';
import { HostError } from '../../host.ts';
import type { ReadBuffers } from '../buffers.ts';
import type { Guard } from '../clock.ts';
import { NodeContent } from '../disk/content.ts';
import { hostErrorFrom } from '../errors.ts';
import { HEADROOM, Inbox, READ_BYTES } from './inbox.ts';
import { HIGH_WATER_BYTES, Outbox } from './outbox.ts';
import type { Reader, ReadTurns } from './read-turns.ts';

const CONNECT_TIMEOUT_MS = 10_000;
/** Idle timeout after `close`, for peers that neither read nor close their side. */
const LINGER_IDLE_MS = 30_000;

/**
 * All sockets of a thread share one read buffer, which stays in the CPU cache. This is safe because each read
 * is processed synchronously. Windows fills buffers asynchronously, so each socket needs its own there.
 */
const sharedReadBuffer = process.platform === 'win32' ? undefined : newReadBuffer();

function newReadBuffer(): Uint8Array {
  return new Uint8Array(HEADROOM + READ_BYTES);
}

/** State shared by the sockets of one Host. */
export interface TcpContext {
  readonly buffers: ReadBuffers;
  readonly memory: HeldMemory;
  readonly readTurns: ReadTurns;
  readonly guard: Guard;
  readonly report: (error: unknown) => void;
  /** Open sockets and listeners, which the Host destroys when it closes. */
  readonly open: Set<{ destroy(): void }>;
  /** See `NodeHostOptions.outgoingHost`. */
  readonly outgoingHostFor: (remoteHost: string) => string | undefined;
  /** Addresses blocked for both incoming and outgoing connections. */
  readonly blockList: BlockList | undefined;
}

/** Exposes Node's internal `_handle` for `adopt`. */
type SocketWithHandle = Socket & { _handle?: { useUserBuffer?: unknown } | null };

class NodeTcpConnection implements TcpConnection, Reader {
  readonly remote: Address;
  readonly highWaterBytes = HIGH_WATER_BYTES;
  #local: Address;
  readonly #context: TcpContext;
  readonly #handler: TcpHandler;
  readonly #inbox: Inbox;
  readonly #outbox: Outbox;
  readonly #socket: Socket;
  readonly #readBuffer = sharedReadBuffer ?? newReadBuffer();
  #closing = false;
  #destroyed = false;
  #inputHeld = false;
  /** The leftovers wait for the next turn. The socket stays paused until then. */
  #isResuming = false;
  #error: HostError | undefined;
  #uncork: (() => void) | undefined;

  constructor(
    context: TcpContext,
    remote: Address,
    local: Address,
    makeHandler: (connection: TcpConnection) => TcpHandler,
    makeSocket: (options: ReadOptions) => Socket,
  ) {
    this.#context = context;
    this.remote = remote;
    this.#local = local;
    this.#outbox = new Outbox(
      {
        write: (bytes, done) => this.#write(bytes, done),
        drained: () => this.#callHandler(() => this.#handler.onDrain?.()),
        readFailed: (error) => this.#readFailed(error),
        emptied: () => this.#endIfDone(),
      },
      context.buffers,
    );
    this.#socket = makeSocket({
      allowHalfOpen: true,
      onread: {
        buffer: this.#readBuffer.subarray(HEADROOM),
        callback: (length) => this.#read(length),
      },
    });
    try {
      this.#handler = makeHandler(this);
    } catch (error) {
      this.#socket.destroy();
      throw error;
    }
    this.#inbox = new Inbox(this.#handler, () => !this.#destroyed && !this.#inputHeld);
    this.#listen();
    context.open.add(this);
    context.readTurns.add(this);
  }

  get local(): Address {
    return this.#local;
  }

  get queuedBytes(): number {
    return this.#outbox.queuedBytes;
  }

  send(bytes: Uint8Array): void {
    if (!this.#closing && !this.#destroyed) this.#outbox.send(bytes);
    this.#countMemory();
  }

  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void {
    if (!(content instanceof NodeContent)) throw new TypeError('the content belongs to another Host');
    if (!this.#closing && !this.#destroyed) this.#outbox.sendBlocks(content, blocks);
    this.#countMemory();
  }

  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    this.#inbox.receivePayload(length, target, targetOffset);
  }

  holdInput(isHeld: boolean): void {
    if (this.#inputHeld === isHeld || this.#destroyed) return;
    this.#inputHeld = isHeld;
    if (isHeld) this.#socket.pause();
    else process.nextTick(() => this.#resumeInput());
  }

  close(): void {
    if (this.#closing || this.#destroyed) return;
    this.#closing = true;
    this.#socket.setTimeout(LINGER_IDLE_MS);
    this.#endIfDone();
  }

  destroy(error?: HostError): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    this.#error ??= error;
    this.#outbox.stop();
    this.#socket.destroy();
  }

  #read(length: number): boolean {
    this.#context.readTurns.run(this, () =>
      this.#callHandler(() => this.#inbox.feedRead(this.#readBuffer, length)),
    );
    this.#countMemory();
    return true;
  }

  #countMemory(): void {
    // The inbox is missing while `makeHandler` runs.
    const bytes = this.#outbox.heldBytes + (this.#inbox?.heldBytes ?? 0);
    this.#context.memory.set(this, this.#destroyed ? 0 : bytes);
  }

  pauseReading(): void {
    if (!this.#inputHeld && !this.#destroyed) this.#socket.pause();
  }

  resumeReading(): void {
    if (!this.#inputHeld && !this.#isResuming && !this.#destroyed) this.#socket.resume();
  }

  /**
   * Runs `callback`. Any exception destroys the connection. Exceptions other than HostError are also
   * reported.
   */
  #callHandler(callback: () => void): boolean {
    if (this.#destroyed) return true;
    try {
      callback();
    } catch (error) {
      if (!(error instanceof HostError)) this.#context.report(error);
      this.destroy(hostErrorFrom(error, `connection with ${formatAddress(this.remote)}`));
    }
    return true;
  }

  #listen(): void {
    const socket = this.#socket;
    socket.on('end', () => {
      if (this.#handler.onEnd === undefined) this.close();
      else this.#callHandler(() => this.#handler.onEnd?.());
    });
    socket.on('timeout', () => {
      // Before `close`, only the connect timeout can fire.
      if (!this.#closing)
        this.#error ??= new HostError('timeout', `${formatAddress(this.remote)} did not answer in time`);
      this.destroy();
    });
    socket.on('error', (error) => {
      this.#error ??= hostErrorFrom(error, `connection with ${formatAddress(this.remote)}`);
    });
    socket.on('close', () => {
      this.#destroyed = true;
      this.#outbox.stop();
      this.#inbox.close();
      this.#context.open.delete(this);
      this.#countMemory();
      this.#context.readTurns.remove(this);
      this.#context.guard(() => this.#handler.onClose(this.#error));
    });
  }

  /** Delivers the leftover bytes first, then resumes the socket. */
  #resumeInput(): void {
    this.#isResuming = this.#context.readTurns.isUsedUp;
    if (this.#inputHeld || this.#destroyed) return;
    if (this.#isResuming) return void setImmediate(() => this.#resumeInput());
    this.#context.readTurns.run(this, () => this.#callHandler(() => this.#inbox.offerAgain()));
    if (!this.#inputHeld) this.#socket.resume();
  }

  /** Records the local address and calls `onOpen` once the socket has connected. */
  opened(): void {
    const { localAddress, localPort } = this.#socket;
    if (localAddress !== undefined && localPort !== undefined)
      this.#local = plainAddress(localAddress, localPort);
    if (!this.#closing) this.#socket.setTimeout(0);
    this.#callHandler(() => this.#handler.onOpen?.());
  }

  /** Batches all writes of the current tick. */
  #write(bytes: Uint8Array, done: (lost: boolean) => void): void {
    if (this.#uncork === undefined) {
      this.#socket.cork();
      this.#uncork = () => {
        this.#uncork = undefined;
        this.#socket.uncork();
      };
      process.nextTick(this.#uncork);
    }
    this.#socket.write(bytes, (error) => {
      done(error !== null && error !== undefined);
      this.#countMemory();
    });
  }

  #endIfDone(): void {
    if (this.#closing && this.#outbox.queuedBytes === 0) this.#socket.end();
  }

  #readFailed(error: unknown): void {
    const failure = hostErrorFrom(error, 'reading a block to send');
    this.#callHandler(() => this.#handler.onReadError?.(failure));
    this.destroy(failure);
  }
}

interface ReadOptions {
  readonly allowHalfOpen: true;
  readonly onread: { readonly buffer: Uint8Array; readonly callback: (length: number) => boolean };
}

export function connectTcp(
  context: TcpContext,
  remote: Address,
  handler: TcpHandler,
  { timeoutMs = CONNECT_TIMEOUT_MS, localHost }: ConnectOptions = {},
): TcpConnection {
  const unspecified = { host: addressFamily(remote.host) === 6 ? '::' : '0.0.0.0', port: 0 };
  const connection: NodeTcpConnection = new NodeTcpConnection(
    context,
    remote,
    unspecified,
    () => handler,
    (options) => {
      if (addressFamily(remote.host) === undefined || !(remote.port > 0 && remote.port < 65536)) {
        // Report an invalid address through `onClose`, like any unreachable address.
        const socket = new Socket(options);
        const advice = 'resolve names first; ports are 1 to 65535';
        socket.destroy(
          new HostError('unreachable', `${formatAddress(remote)} is not a valid address: ${advice}`),
        );
        return socket;
      }
      const { blockList } = context;
      const outgoingHost = context.outgoingHostFor(remote.host);
      const isOfFamily =
        outgoingHost !== undefined && addressFamily(outgoingHost) === addressFamily(remote.host);
      const socket = connect(
        {
          ...options,
          host: remote.host,
          port: remote.port,
          noDelay: true,
          blockList,
          localAddress: localHost ?? (isOfFamily ? outgoingHost : undefined),
        },
        () => connection.opened(),
      );
      if (Number.isFinite(timeoutMs)) socket.setTimeout(Math.max(1, Math.ceil(timeoutMs)));
      return socket;
    },
  );
  return connection;
}

export async function listenTcp(
  context: TcpContext,
  local: Address,
  accept: (connection: TcpConnection) => TcpHandler,
): Promise<TcpListener> {
  const { blockList } = context;
  const server = createServer({ noDelay: true, pauseOnConnect: true, allowHalfOpen: true, blockList });
  await listening(server, local);
  const address = server.address();
  if (address === null || typeof address === 'string')
    throw new HostError('io', 'the listener has no address');
  server.on('error', context.report);
  server.on('connection', (socket: Socket) => {
    const { remoteAddress, remotePort, localAddress, localPort } = socket;
    // The peer has already disconnected.
    if (remoteAddress === undefined || remotePort === undefined) return void socket.destroy();
    context.guard(() => {
      const connection = new NodeTcpConnection(
        context,
        plainAddress(remoteAddress, remotePort),
        plainAddress(localAddress ?? address.address, localPort ?? address.port),
        accept,
        (options) => adopt(socket, options),
      );
      process.nextTick(() => connection.opened());
    });
  });
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    context.open.delete(entry);
    closed ??= new Promise((resolve) => {
      server.close(() => resolve());
    });
    return closed;
  };
  const entry = { destroy: () => void close() };
  context.open.add(entry);
  return { local: plainAddress(address.address, address.port), close };
}

/**
 * Moves an accepted socket's handle to a new socket with the `onread` option, which node:net offers only for
 * outgoing connections. Reads are then four times as large and allocate nothing. Falls back to copying if
 * this Node version lacks the required internals.
 */
function adopt(accepted: SocketWithHandle, options: ReadOptions): Socket {
  const handle = accepted._handle;
  if (typeof handle?.useUserBuffer !== 'function') return copyReads(accepted, options);
  accepted._handle = null;
  accepted.destroy();
  return new Socket({ ...options, handle } as unknown as ConstructorParameters<typeof Socket>[0]);
}

function copyReads(socket: Socket, { onread: { buffer, callback } }: ReadOptions): Socket {
  socket.on('data', (chunk: Uint8Array) => {
    for (let at = 0; at < chunk.length; at += buffer.length) {
      const part = chunk.subarray(at, at + buffer.length);
      buffer.set(part);
      callback(part.length);
    }
  });
  return socket.resume();
}

/** Starts `server` at `local`; rejects with HostError. */
export function listening(server: Server, local: Address): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void =>
      reject(hostErrorFrom(error, `listening at ${formatAddress(local)}`));
    server.once('error', fail);
    try {
      server.listen({ host: local.host, port: local.port, exclusive: true }, () => {
        server.off('error', fail);
        resolve();
      });
    } catch (error) {
      fail(error);
    }
  });
}

/** Returns the canonical form of an address: unwraps IPv4-mapped addresses and removes the scope. */
export function plainAddress(host: string, port: number): Address {
  // The system's IPv4 addresses are already canonical.
  if (!host.includes(':')) return { host, port };
  const bytes = parseIp(host.replace(/%.*$/, ''));
  return { host: bytes === undefined ? host : formatIp(bytes), port };
}
