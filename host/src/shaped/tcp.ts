/**
 * A shaped TCP connection, placed between the handler and a connection of the inner Host. Data passes
 * straight through while no condition applies. Conditions can change at any time.
 */
import type { HeldMemory } from '../held-memory.ts';
import type {
  Address,
  Content,
  OutgoingBlock,
  PieceBuffer,
  TcpConnection,
  TcpHandler,
  Timer,
} from '../host.ts';
import { HostError } from '../host.ts';
import type { Path, Shape } from './shape.ts';
import { ShapedContent } from './storage.ts';
import { StreamReceiver } from './stream-receiver.ts';
import { StreamSender } from './stream-sender.ts';

const HIGH_WATER_BYTES = 2 ** 20;
/**
 * Interval for polling the inner connection's queue. Polling is needed because that connection calls
 * `onDrain` only if it exceeded its own high-water mark.
 */
const DRAIN_POLL_MS = 5;
/** Linux's default backlog of a listener. */
const MAX_BACKLOG = 128;
const unconnected: TcpHandler = { onBytes: () => 0, onClose: () => undefined };

/** Why input is held back. */
type Hold = 'link' | 'cut' | 'handler' | 'unaccepted' | 'closed';

/** State shared by the connections of one Host. */
export interface TcpContext {
  readonly shape: Shape;
  /** Connections to notify when the conditions change. */
  readonly open: Set<ShapedTcp>;
  /** Connections that arrived during a cut and have not been accepted yet. */
  readonly backlog: Set<ShapedTcp>;
  /** Limits the data that has not reached the inner Host, which therefore cannot count it. */
  readonly memory: HeldMemory;
}

export class ShapedTcp implements TcpConnection, TcpHandler {
  readonly remote: Address;
  readonly #context: TcpContext;
  readonly #sender: StreamSender;
  readonly #receiver: StreamReceiver;
  readonly #holds = new Set<Hold>();
  readonly #unconnected: Address;
  #path: Path;
  #inner: TcpConnection | undefined;
  #handler: TcpHandler = unconnected;
  #isOpen = false;
  #isClosing = false;
  #isDestroyed = false;
  /** The handler's `onClose` has been called or scheduled. The inner connection may still be open. */
  #isClosed = false;
  /** Set when the inner connection has closed. */
  #innerEnd: { readonly error: HostError | undefined } | undefined;
  /** Whether outgoing data goes straight to the inner connection. */
  #isPassThrough = false;
  #aboveHighWater = false;
  #drainTimer: Timer | undefined;
  /** The postponed accept callback of a connection that arrived during a cut. */
  #accept: ((connection: TcpConnection) => TcpHandler) | undefined;
  /** Cancels a connection attempt that has not reached the inner Host yet. */
  #cancelAttempt: (() => void) | undefined;

  constructor(context: TcpContext, remote: Address, unconnected: Address) {
    this.#context = context;
    this.remote = remote;
    this.#unconnected = unconnected;
    const { shape } = context;
    this.#path = shape.pathOf(remote.host);
    const connection = this;
    this.#sender = new StreamSender({
      shape,
      sink: {
        get path() {
          return connection.#path;
        },
        get isOpen() {
          return connection.#isOpen;
        },
        sendBytes: (bytes) => this.#inner?.send(bytes),
        sendBlocks: (content, blocks) => this.#inner?.sendBlocks(content.inner, blocks),
        ended: (kind) => (kind === 'end' ? this.#inner?.close() : this.#inner?.destroy()),
        taken: () => this.#checkDrain(),
        holds: (bytes) => context.memory.set(this, this.#isClosed ? 0 : bytes),
        readFailed: (error) => this.#readFailed(error),
        timedOut: () => this.#giveUp(),
      },
    });
    this.#receiver = new StreamReceiver({
      link: shape.down,
      source: {
        get handler() {
          return connection.#handler;
        },
        payloadCrossed: () => this.#call(() => this.#handler.onPayload?.()),
        holdForLink: (isHeld) => this.#hold('link', isHeld),
      },
    });
    this.#hold('cut', this.#path.isCutIn);
    context.open.add(this);
  }

  // ---------------------------------------------------------------- setup

  /** Registers an outgoing connection attempt. A call to `connected` or `failed` follows. */
  connecting(handler: TcpHandler, cancelAttempt: () => void): void {
    this.#handler = handler;
    this.#cancelAttempt = cancelAttempt;
  }

  connected(inner: TcpConnection): void {
    this.#cancelAttempt = undefined;
    this.#inner = inner;
    if (this.#holds.size > 0) inner.holdInput(true);
    this.#updatePassThrough();
  }

  /** Reports that the attempt failed before the inner connection was created. */
  failed(error: HostError): void {
    this.#innerEnd ??= { error };
    this.#notifyClose(error);
  }

  /** Accepts an incoming connection. During a cut, `accept` is postponed until the cut is removed. */
  accepted(inner: TcpConnection, accept: (connection: TcpConnection) => TcpHandler): void {
    this.connected(inner);
    if (!this.#path.isCutIn && !this.#path.isCutOut) {
      this.#handler = this.#acceptBy(accept);
      return;
    }
    this.#accept = accept;
    this.#context.backlog.add(this);
    this.#hold('unaccepted', true);
    if (this.#context.backlog.size > MAX_BACKLOG) inner.destroy();
  }

  /** Applies changed conditions. */
  refresh(): void {
    const { shape } = this.#context;
    this.#path = shape.pathOf(this.remote.host);
    this.#isPassThrough = false;
    const isCut = this.#path.isCutIn || this.#path.isCutOut;
    if (this.#accept !== undefined && !isCut) shape.clock.setTimer(0, () => this.#acceptLate());
    this.#hold('cut', this.#path.isCutIn);
    const end = this.#innerEnd;
    if (end !== undefined && !this.#isClosed && !this.#path.isCutIn)
      return void shape.clock.setTimer(0, () => this.#notifyClose(end.error));
    // The handler may be waiting for `onDrain`. Without pass-through, `#checkDrain` must make that call.
    if (this.#inner !== undefined && this.#inner.queuedBytes > this.highWaterBytes / 2)
      this.#aboveHighWater = true;
    this.#sender.refresh();
    this.#updatePassThrough();
  }

  // ---------------------------------------------------------------- TcpConnection

  get local(): Address {
    return this.#inner?.local ?? this.#unconnected;
  }

  get highWaterBytes(): number {
    return this.#inner?.highWaterBytes ?? HIGH_WATER_BYTES;
  }

  get queuedBytes(): number {
    return this.#sender.queuedBytes + (this.#inner?.queuedBytes ?? 0);
  }

  send(bytes: Uint8Array): void {
    if (this.#isPassThrough || this.#updatePassThrough()) return void this.#inner!.send(bytes);
    if (this.#isClosing || this.#isClosed) return;
    this.#sender.send(bytes);
    this.#checkDrain();
  }

  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void {
    if (!(content instanceof ShapedContent)) throw new TypeError('the content belongs to another Host');
    const isPlain = this.#context.shape.disk.isPlain;
    if (isPlain && (this.#isPassThrough || this.#updatePassThrough()))
      return void this.#inner!.sendBlocks(content.inner, blocks);
    if (this.#isClosing || this.#isClosed) return;
    this.#isPassThrough = false;
    this.#sender.sendBlocks(content, blocks);
    this.#checkDrain();
  }

  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    if (this.#inner === undefined) throw new Error('Call receivePayload only from inside onBytes');
    this.#inner.receivePayload(length, target, targetOffset);
    this.#receiver.payloadRequested(length);
  }

  holdInput(isHeld: boolean): void {
    if (!isHeld) this.#receiver.offerAgain();
    this.#hold('handler', isHeld);
  }

  close(): void {
    if (this.#isClosing || this.#isClosed) return;
    this.#isClosing = true;
    if (this.#isPassThrough || this.#updatePassThrough()) this.#inner!.close();
    else this.#sender.end();
    this.#isPassThrough = false;
  }

  destroy(error?: HostError): void {
    if (this.#isClosed) return;
    const isPlain = this.#path.isPlain && !this.#path.isCutIn && this.#sender.isLineEmpty;
    if (this.#inner === undefined || this.#innerEnd !== undefined || !isPlain) return void this.#end(error);
    this.#isClosing = this.#isDestroyed = true;
    this.#isPassThrough = false;
    this.#sender.stop();
    this.#receiver.stop();
    this.#inner.destroy(error);
  }

  // ---------------------------------------------------------------- TcpHandler for the inner connection

  onOpen(): void {
    this.#isOpen = true;
    if (this.#accept === undefined && !this.#isClosed) this.#handler.onOpen?.();
    this.#sender.refresh();
  }

  onBytes(view: Uint8Array): number {
    return this.#isClosed ? view.length : this.#receiver.onBytes(view);
  }

  onPayload(): void {
    if (!this.#isClosed) this.#receiver.onPayload();
  }

  onDrain(): void {
    if (!this.#isPassThrough) return void this.#checkDrain();
    this.#aboveHighWater = false;
    this.#handler.onDrain?.();
  }

  onEnd(): void {
    if (this.#isClosed) return;
    if (this.#handler.onEnd === undefined) this.close();
    else this.#handler.onEnd();
  }

  onReadError(error: HostError): void {
    if (!this.#isClosed) this.#handler.onReadError?.(error);
  }

  onClose(error?: HostError): void {
    this.#innerEnd = { error };
    this.#isPassThrough = false;
    this.#sender.stop();
    this.#receiver.stop();
    this.#context.backlog.delete(this);
    if (this.#isClosed || this.#accept !== undefined) return void this.#context.open.delete(this);
    // During an inbound cut, postpone reporting a close by the remote side.
    const isRemoteClose =
      !this.#isDestroyed && this.#isOpen && (error === undefined || error.code === 'reset');
    if (!isRemoteClose || !this.#path.isCutIn) this.#notifyClose(error);
  }

  // ---------------------------------------------------------------- pass-through

  #canPassThrough(): boolean {
    return (
      this.#inner !== undefined &&
      this.#path.isPlain &&
      !this.#path.isCutIn &&
      !this.#context.shape.up.isLimited &&
      !this.#isClosing &&
      !this.#isClosed &&
      this.#sender.isIdle
    );
  }

  /** Enables pass-through if no condition applies and no delayed data remains. Returns the new state. */
  #updatePassThrough(): boolean {
    this.#isPassThrough = this.#canPassThrough();
    return this.#isPassThrough;
  }

  /** Schedules `onDrain` once the two queues together fall below half the high-water mark. */
  #checkDrain(): void {
    const { queuedBytes, highWaterBytes } = this;
    if (queuedBytes > highWaterBytes) this.#aboveHighWater = true;
    if (!this.#aboveHighWater || this.#drainTimer !== undefined || this.#isClosed) return;
    const isLow = queuedBytes < highWaterBytes / 2;
    const needsPolling = this.#sender.queuedBytes === 0 && queuedBytes <= highWaterBytes;
    if (!isLow && !needsPolling) return;
    this.#drainTimer = this.#context.shape.clock.setTimer(isLow ? 0 : DRAIN_POLL_MS, () => {
      this.#drainTimer = undefined;
      if (this.queuedBytes >= highWaterBytes / 2) return this.#checkDrain();
      if (!this.#aboveHighWater || this.#isClosed) return;
      this.#aboveHighWater = false;
      this.#call(() => this.#handler.onDrain?.());
    });
  }

  // ---------------------------------------------------------------- holding input

  #hold(reason: Hold, isHeld: boolean): void {
    const wasHeld = this.#holds.size > 0;
    if (isHeld) this.#holds.add(reason);
    else this.#holds.delete(reason);
    if (wasHeld !== this.#holds.size > 0) this.#inner?.holdInput(!wasHeld);
  }

  #acceptLate(): void {
    const accept = this.#accept;
    if (accept === undefined || this.#innerEnd !== undefined) return;
    if (this.#path.isCutIn || this.#path.isCutOut) return;
    this.#accept = undefined;
    this.#context.backlog.delete(this);
    const isBroken = this.#context.shape.callGuarded(() => {
      this.#handler = this.#acceptBy(accept);
    });
    if (isBroken) return;
    this.#context.shape.clock.setTimer(0, () => {
      if (this.#isOpen && !this.#isClosed) this.#call(() => this.#handler.onOpen?.());
      this.#hold('unaccepted', false);
    });
  }

  #acceptBy(accept: (connection: TcpConnection) => TcpHandler): TcpHandler {
    try {
      return accept(this);
    } catch (error) {
      this.#isClosed = true;
      this.#context.open.delete(this);
      this.#inner?.destroy();
      throw error;
    }
  }

  // ---------------------------------------------------------------- closing

  #readFailed(error: HostError): void {
    if (this.#isClosed) return;
    this.#call(() => this.#handler.onReadError?.(error));
    this.destroy(error);
  }

  #giveUp(): void {
    if (this.#isClosed) return void this.#inner?.destroy();
    const { host } = this.remote;
    this.#end(new HostError('timeout', `${host} stopped answering; check that it is up and reachable`));
  }

  /** Closes the connection for the handler. The reset reaches the peer subject to the path's conditions. */
  #end(error: HostError | undefined): void {
    this.#isClosed = true;
    this.#isPassThrough = false;
    this.#receiver.stop();
    this.#cancelAttempt?.();
    this.#hold('closed', true);
    if (this.#inner === undefined || this.#innerEnd !== undefined) {
      this.#sender.stop();
      this.#context.open.delete(this);
    } else {
      this.#sender.reset();
    }
    this.#context.shape.clock.setTimer(0, () => this.#call(() => this.#handler.onClose(error)));
  }

  #notifyClose(error: HostError | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#isPassThrough = false;
    this.#sender.stop();
    this.#context.open.delete(this);
    this.#call(() => this.#handler.onClose(error));
  }

  /** Calls the handler. If it throws, reports the error and destroys the connection. */
  #call(callback: () => void): void {
    if (!this.#context.shape.callGuarded(callback)) return;
    this.destroy(new HostError('io', 'the connection handler threw an exception'));
  }
}
