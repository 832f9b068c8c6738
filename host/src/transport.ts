/**
 * Byte streams below the data path: encryption around TCP, or another transport such as uTP.
 *
 * A transport only moves bytes. `withTransport` adds `sendBlocks` and `receivePayload` on top of it, so payload
 * still never passes through protocol code. Plain TCP does not use this file.
 */
import { concatBytes } from './bytes.ts';
import type {
  Address,
  ConnectOptions,
  Content,
  Host,
  HostError,
  Network,
  OutgoingBlock,
  PieceBuffer,
  TcpConnection,
  TcpHandler,
  TcpListener,
} from './host.ts';

/**
 * A reliable, ordered stream with the guarantees of `TcpConnection`. Every TCP connection is a ByteStream.
 */
export type ByteStream = Omit<TcpConnection, 'sendBlocks' | 'receivePayload'>;

/** The callbacks that receive the data and the events of a `ByteStream`. */
export type StreamHandler = Required<Omit<TcpHandler, 'onPayload' | 'onReadError'>>;

/** Opens byte streams, with the guarantees of `connectTcp` and `listenTcp`. */
export interface Transport {
  connect(remote: Address, handler: StreamHandler, options?: ConnectOptions): ByteStream;
  listen(local: Address, accept: (stream: ByteStream) => StreamHandler): Promise<TcpListener>;
}

/** Returns a Host in which `changes` replace some methods of the network. */
export function withNetwork(host: Host, changes: Partial<Network>): Host {
  const { clock, random, net, http, files, databases, payload, compute } = host;
  return {
    clock,
    random,
    http,
    files,
    databases,
    payload,
    compute,
    net: {
      connectTcp: (...args) => net.connectTcp(...args),
      listenTcp: (...args) => net.listenTcp(...args),
      bindUdp: (...args) => net.bindUdp(...args),
      joinMulticast: (...args) => net.joinMulticast(...args),
      resolve: (name) => net.resolve(name),
      ...changes,
    },
  };
}

/** Returns a Host whose `connectTcp` and `listenTcp` use `transport`. UDP and HTTP do not change. */
export function withTransport(host: Host, transport: Transport): Host {
  return withNetwork(host, {
    connectTcp: (remote, handler, options) =>
      new StreamConnection(
        host,
        (self) => transport.connect(remote, self, options),
        () => handler,
      ),
    listenTcp: (local, accept) =>
      transport.listen(local, (stream) => new StreamConnection(host, () => stream, accept)),
  });
}

/** Adds the data path to one open stream. Pass the stream's events to the result. */
export function overStream(
  host: Host,
  stream: ByteStream,
  handler: TcpHandler,
): TcpConnection & StreamHandler {
  return new StreamConnection(
    host,
    () => stream,
    () => handler,
  );
}

const READ_BYTES = 256 * 2 ** 10;

/** Adjacent blocks that are read from disk together. */
interface BlockRun {
  readonly content: Content;
  readonly blocks: OutgoingBlock[];
  readonly offset: number;
  length: number;
}

class StreamConnection implements TcpConnection, StreamHandler {
  /** Bytes that the stream has not taken yet. */
  queuedBytes = 0;
  readonly #host: Host;
  readonly #stream: ByteStream;
  readonly #handler: TcpHandler;
  readonly #queue: (Uint8Array | BlockRun)[] = [];
  readonly #stopping = new AbortController();
  #state: 'open' | 'closing' | 'destroyed' = 'open';
  #isReading = false;
  #needsDrain = false;
  #isHeld = false;
  #isInHandler = false;
  #incoming: { readonly target: PieceBuffer | undefined; offset: number; leftBytes: number } | undefined;

  constructor(
    host: Host,
    open: (handler: StreamHandler) => ByteStream,
    accept: (connection: TcpConnection) => TcpHandler,
  ) {
    this.#host = host;
    this.#stream = open(this);
    this.#handler = accept(this);
  }

  get remote(): Address {
    return this.#stream.remote;
  }

  get local(): Address {
    return this.#stream.local;
  }

  get highWaterBytes(): number {
    return this.#stream.highWaterBytes;
  }

  send(bytes: Uint8Array): void {
    if (this.#state !== 'open') return;
    this.#queue.push(bytes);
    this.queuedBytes += bytes.length;
    this.#flush();
  }

  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void {
    if (this.#state !== 'open') return;
    for (const { offset, length } of blocks) checkRange(offset, length, content.length);
    let run: BlockRun | undefined;
    for (const block of blocks) {
      if (run === undefined || run.offset + run.length !== block.offset || run.length >= READ_BYTES) {
        run = { content, blocks: [], offset: block.offset, length: 0 };
        this.#queue.push(run);
      }
      run.blocks.push(block);
      run.length += block.length;
      this.queuedBytes += block.header.length + block.length;
    }
    this.#flush();
  }

  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    if (!this.#isInHandler || this.#incoming !== undefined)
      throw new Error('Call receivePayload only from inside onBytes, and only once');
    checkRange(targetOffset, length, target?.length ?? Infinity);
    this.#incoming = { target, offset: targetOffset, leftBytes: length };
  }

  holdInput(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#stream.holdInput(isHeld);
  }

  close(): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#flush();
  }

  destroy(error?: HostError): void {
    this.#stop();
    this.#stream.destroy(error);
  }

  onOpen(): void {
    this.#handler.onOpen?.();
  }

  onBytes(view: Uint8Array): number {
    let at = 0;
    while (this.#state !== 'destroyed' && !this.#isHeld) {
      const incoming = this.#incoming;
      if (incoming === undefined) {
        if (at === view.length) break;
        this.#isInHandler = true;
        at += this.#handler.onBytes(view.subarray(at));
        this.#isInHandler = false;
        if (this.#incoming === undefined) break;
        continue;
      }
      const part = view.subarray(at, at + incoming.leftBytes);
      if (incoming.target !== undefined && part.length > 0)
        this.#host.payload.fillPiece(incoming.target, incoming.offset, part);
      at += part.length;
      incoming.offset += part.length;
      incoming.leftBytes -= part.length;
      if (incoming.leftBytes > 0) break;
      this.#incoming = undefined;
      this.#handler.onPayload?.();
    }
    return at;
  }

  onDrain(): void {
    this.#flush();
  }

  onEnd(): void {
    if (this.#handler.onEnd === undefined) this.close();
    else this.#handler.onEnd();
  }

  onClose(error?: HostError): void {
    this.#stop();
    this.#handler.onClose(error);
  }

  #stop(): void {
    this.#state = 'destroyed';
    this.#stopping.abort();
    this.#queue.length = 0;
    this.queuedBytes = 0;
  }

  #flush(): void {
    this.#needsDrain ||= this.queuedBytes >= this.highWaterBytes;
    // When closing, ignore back-pressure so that `close` is reached. Only `close` starts the timeout for a
    // peer that does not read.
    const isClosing = this.#state === 'closing';
    while (!this.#isReading && (isClosing || this.#stream.queuedBytes <= this.highWaterBytes)) {
      const next = this.#queue.shift();
      if (next === undefined) break;
      if (next instanceof Uint8Array) {
        this.queuedBytes -= next.length;
        this.#stream.send(next);
      } else this.#read(next);
    }
    if (isClosing && !this.#isReading) this.#stream.close();
    if (this.#needsDrain && this.queuedBytes < this.highWaterBytes / 2) {
      this.#needsDrain = false;
      this.#later(() => this.#handler.onDrain?.());
    }
  }

  #read({ content, blocks, offset, length }: BlockRun): void {
    this.#isReading = true;
    content.read(offset, length, this.#stopping.signal).then(
      (bytes) => {
        if (this.#state === 'destroyed') return;
        const parts = blocks.flatMap((block) => {
          const start = block.offset - offset;
          return [block.header, bytes.subarray(start, start + block.length)];
        });
        this.#queue.unshift(concatBytes(parts));
        this.#isReading = false;
        this.#flush();
      },
      (error: HostError) =>
        this.#later(() => {
          this.#handler.onReadError?.(error);
          this.destroy(error);
        }),
    );
  }

  /** Calls the handler from a timer, so that its calls never nest and the Host reports its exceptions. */
  #later(callback: () => void): void {
    this.#host.clock.setTimer(0, () => {
      try {
        if (this.#state !== 'destroyed') callback();
      } catch (error) {
        this.destroy();
        throw error;
      }
    });
  }
}

function checkRange(offset: number, length: number, size: number): void {
  if (!(Number.isSafeInteger(length) && offset >= 0 && length >= 0 && offset + length <= size))
    throw new RangeError(`${length} bytes at ${offset} do not fit into ${size}`);
}
