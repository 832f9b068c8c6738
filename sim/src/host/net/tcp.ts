/**
 * One end of a simulated TCP connection. It handles the handshake, close and reset, and connects the send and
 * receive streams to the handler. See data-path.ts for data transfer.
 *
 * Kernel work (accepting, refusing, acknowledging and retransmitting) continues while the process is paused.
 * Handler calls wait until it resumes.
 */
import {
  type Address,
  type Content,
  HostError,
  type OutgoingBlock,
  type PieceBuffer,
  type TcpConnection,
  type TcpHandler,
} from '@skep/host';
import { SimContent } from '../disk/content.ts';
import { DataPath, type DataPathComponents, type DataPathOwner } from './data-path.ts';
import { Handshake, type HandshakeOwner } from './handshake.ts';
import type { Bound, Machine } from './machine.ts';
import type { ReceiveStream } from './receive-stream.ts';
import { BlockRun, type SendStream, slicesOf } from './send-stream.ts';

export type TcpComponents = DataPathComponents;

export interface ListenerBinding extends Bound {
  /** Passes an accepted connection to the process. A paused process receives it after resuming. */
  accept(endpoint: TcpEndpoint): void;
  /** Creates the server end of a connection. */
  makeEndpoint(peer: TcpEndpoint): TcpEndpoint;
}

export interface TcpEnds {
  readonly local: Address;
  readonly remote: Address;
  /** Undefined if no machine has the remote address. */
  readonly remoteMachine: Machine | undefined;
}

const HIGH_WATER_BYTES = 2 ** 20;
const MIN_SEND_BUFFER_BYTES = 64 * 1024;

export class TcpEndpoint implements TcpConnection, DataPathOwner, HandshakeOwner {
  readonly local: Address;
  readonly remote: Address;
  readonly #components: TcpComponents;
  readonly #remoteMachine: Machine | undefined;
  readonly #data: DataPath;
  readonly #sender: SendStream;
  readonly #receiver: ReceiveStream;
  #handler: TcpHandler | undefined;
  #peer: TcpEndpoint | undefined;
  #phase: 'connecting' | 'opening' | 'open' | 'closed' = 'connecting';
  #handshake: Handshake | undefined;
  /** Whether the kernel has discarded the connection. If so, incoming data triggers a reset. */
  #isDiscarded = false;
  #isEndReported = false;
  #wasAboveHighWater = false;
  /** The unsent bytes that the kernel accepts. As in Linux, it grows with the congestion window and never shrinks. */
  #sendBufferBytes = MIN_SEND_BUFFER_BYTES;
  #isInputHeld = false;
  /** Whether a delivery is already queued for when the paused process resumes. */
  #isDeliveryHeld = false;

  constructor(components: TcpComponents, ends: TcpEnds) {
    this.#components = components;
    this.local = ends.local;
    this.remote = ends.remote;
    this.#remoteMachine = ends.remoteMachine;
    this.#data = new DataPath(components, this, ends.remoteMachine);
    this.#sender = this.#data.sender;
    this.#receiver = this.#data.receiver;
    if (!components.process.isDead) components.machine.connections.add(this);
  }

  // -------------------------------------------------------------- TcpConnection

  /** A process cannot see the bytes in the kernel's send buffer. */
  get queuedBytes(): number {
    const { isOpen, queuedBytes, readyBytes } = this.#sender;
    return isOpen ? queuedBytes - Math.min(readyBytes, this.#sendBufferBytes) : queuedBytes;
  }

  get highWaterBytes(): number {
    return HIGH_WATER_BYTES;
  }

  send(bytes: Uint8Array): void {
    if (!this.#canSend()) return;
    this.#sender.push(bytes);
    this.#pump();
  }

  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void {
    if (!this.#canSend() || blocks.length === 0) return;
    if (!(content instanceof SimContent)) throw new TypeError('the content belongs to another Host');
    let lengthBytes = 0;
    for (const { header, length } of blocks) lengthBytes += header.length + length;
    const run = new BlockRun(lengthBytes);
    this.#sender.pushRun(run);
    content.readBlocks(blocks, (outcome) => {
      if (this.#phase === 'closed') return;
      if ('error' in outcome) this.#failRead(outcome.error);
      else {
        this.#sender.fillRun(run, slicesOf(blocks, outcome.value));
        this.onSent();
      }
    });
    this.#pump();
  }

  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    this.#receiver.receivePayload(length, target, targetOffset);
  }

  close(): void {
    if (!this.#canSend()) return;
    this.#sender.end();
    this.#finishIfDone();
  }

  destroy(error?: HostError): void {
    if (this.#phase === 'closed' || this.#components.process.isDead) return;
    this.#reset();
    this.#finish(error);
  }

  holdInput(isHeld: boolean): void {
    if (this.#isInputHeld === isHeld || this.#phase === 'closed') return;
    this.#isInputHeld = isHeld;
    if (isHeld) return;
    this.#receiver.redeliver();
    this.#components.process.later(0, () => this.#deliver());
  }

  // -------------------------------------------------------------- simulator API

  /** Starts the handshake. */
  connect(handler: TcpHandler, timeoutMs?: number): void {
    this.#handler = handler;
    this.#handshake = new Handshake(this.#components.process, this);
    this.#handshake.start(timeoutMs);
  }

  /** Reports a failure without sending anything. */
  failToConnect(handler: TcpHandler, error: HostError): void {
    this.#handler = handler;
    this.onConnectFailed(error);
  }

  /** Sets up the server end. Calls `accept` to get the handler as soon as the process is running. */
  accepted(accept: (connection: TcpConnection) => TcpHandler): void {
    this.#phase = 'opening';
    this.#sender.isOpen = true;
    this.#enter(() => {
      if (this.#phase === 'closed') return;
      this.#handler = accept(this);
      this.#components.process.later(0, () => this.#open());
    });
  }

  /** Drops the connection after a crash. A process crash resets the peer, but a power loss does not. */
  abandon(resetPeer: boolean): void {
    if (resetPeer) this.#reset();
    this.#isDiscarded = true;
    this.#phase = 'closed';
    this.#sender.drop();
    this.#receiver.drop();
  }

  // -------------------------------------------------------------- DataPathOwner

  get isDiscarded(): boolean {
    return this.#isDiscarded;
  }

  acceptsData(): boolean {
    // Send a reset for every chunk, because an earlier reset may have been lost.
    if (this.#isDiscarded) this.#sendReset();
    // Discard data that arrives before the SYN-ACK.
    return !this.#isDiscarded && this.#phase !== 'connecting';
  }

  onArrived(): void {
    this.#deliver();
  }

  onSent(): void {
    this.#sendBufferBytes = Math.max(this.#sendBufferBytes, this.#sender.window.bytes);
    if (this.#wasAboveHighWater && this.queuedBytes < HIGH_WATER_BYTES / 2) {
      this.#wasAboveHighWater = false;
      this.#components.process.later(0, () => {
        if (this.#phase === 'open') this.#enter(() => this.#handler?.onDrain?.());
      });
    }
    this.#finishIfDone();
  }

  onStalled(): void {
    this.#isDiscarded = true;
    this.#finish(new HostError('timeout', `${this.remote.host} stopped acknowledging data.`));
  }

  // -------------------------------------------------------------- handshake

  sendSyn(): boolean {
    const remoteMachine = this.#remoteMachine;
    if (remoteMachine === undefined) return false;
    const { machine, now } = this.#components;
    machine.nat?.outbound(
      'tcp',
      this.local.port,
      { ordinal: remoteMachine.ordinal, port: this.remote.port },
      now(),
    );
    this.#data.sendControl('tcp-connect', () => this.#synArrives(remoteMachine));
    return true;
  }

  onConnectFailed(error: HostError): void {
    this.#reset();
    this.#finish(error);
  }

  /** Runs at the remote machine. */
  #synArrives(remoteMachine: Machine): void {
    if (!remoteMachine.isOn || this.#isDiscarded) return;
    if (this.#peer !== undefined) {
      this.#peer.#answerSyn();
      return;
    }
    const { host, port } = this.remote;
    const { machine, now } = this.#components;
    const { nat } = remoteMachine;
    const from = nat && { ordinal: machine.ordinal, port: this.local.port };
    if (from && !this.#data.isLoopback && nat.inbound('tcp', port, from, now()) === undefined) return;
    const listener = remoteMachine.listeners.at(host, port);
    if (listener === undefined) this.#refuse(remoteMachine);
    else this.#accept(listener as ListenerBinding);
  }

  #accept(listener: ListenerBinding): void {
    const peer = listener.makeEndpoint(this);
    this.#setPeer(peer);
    peer.#setPeer(this);
    peer.#answerSyn();
    listener.accept(peer);
  }

  #setPeer(peer: TcpEndpoint): void {
    this.#peer = peer;
    this.#data.peer = peer.#data;
  }

  #answerSyn(): void {
    const client = this.#peer;
    if (client !== undefined) this.#data.sendControl('tcp-accept', () => client.#establish());
  }

  #refuse(remoteMachine: Machine): void {
    const { fabric, machine } = this.#components;
    fabric.sendControl(remoteMachine, machine, 0, () => {
      if (this.#phase !== 'connecting') return;
      this.#isDiscarded = true;
      const { host, port } = this.remote;
      this.#finish(new HostError('refused', `Connection refused: nothing is listening on ${host}:${port}.`));
    });
  }

  /** Handles the SYN-ACK. */
  #establish(): void {
    if (this.#isDiscarded) this.#sendReset();
    if (this.#phase !== 'connecting') return;
    this.#handshake?.end();
    this.#handshake = undefined;
    this.#phase = 'opening';
    this.#sender.isOpen = true;
    this.#sender.pump();
    this.#components.process.enter(() => this.#open());
  }

  #open(): void {
    if (this.#phase !== 'opening') return;
    this.#phase = 'open';
    this.#enter(() => this.#handler?.onOpen?.());
    this.#deliver();
  }

  // -------------------------------------------------------------- delivery to the handler

  /** Whether the handler can receive more data. */
  get isOpen(): boolean {
    return this.#phase === 'open' && !this.#isInputHeld;
  }

  #deliver(): void {
    const handler = this.#handler;
    if (this.#phase !== 'open' || handler === undefined) return;
    const { process } = this.#components;
    if (process.state !== 'running') {
      if (this.#isDeliveryHeld) return;
      this.#isDeliveryHeld = true;
      process.enter(() => {
        this.#isDeliveryHeld = false;
        this.#deliver();
      });
      return;
    }
    try {
      this.#receiver.deliver(handler, this);
    } catch (error) {
      this.#fail(error);
    }
    this.#data.noteRead();
    if (!this.#isInputDone || this.#isEndReported || this.#phase !== 'open') return;
    this.#isEndReported = true;
    if (handler.onEnd === undefined) this.close();
    else this.#enter(() => handler.onEnd?.());
    this.#finishIfDone();
  }

  /** Whether the peer has sent its FIN and the handler has seen all data before it. */
  get #isInputDone(): boolean {
    return this.#data.hasPeerEnded && this.#receiver.isDelivered && !this.#isInputHeld;
  }

  #pump(): void {
    this.#sender.pump();
    if (this.queuedBytes > HIGH_WATER_BYTES) this.#wasAboveHighWater = true;
  }

  // -------------------------------------------------------------- closing

  #failRead(error: unknown): void {
    const failure =
      error instanceof HostError ? error : new HostError('io', 'The disk failed a read.', { cause: error });
    this.#enter(() => this.#handler?.onReadError?.(failure));
    this.destroy(failure);
  }

  /** Discards the connection and sends a reset to the peer. */
  #reset(): void {
    if (this.#isDiscarded) return;
    this.#isDiscarded = true;
    this.#sendReset();
  }

  #sendReset(): void {
    const peer = this.#peer;
    if (peer !== undefined) this.#data.sendControl('tcp-reset', () => peer.#resetArrives());
  }

  #resetArrives(): void {
    if (this.#isDiscarded || !this.#components.machine.isOn) return;
    this.#isDiscarded = true;
    this.#finish(new HostError('reset', `${this.remote.host} reset the connection.`));
  }

  #finishIfDone(): void {
    if (this.#sender.isEndSent && this.#isInputDone) this.#finish(undefined);
  }

  /** Closes the endpoint and calls `onClose` once. After a normal close, the sender can still retransmit. */
  #finish(error: HostError | undefined): void {
    if (this.#phase === 'closed') return;
    this.#phase = 'closed';
    const { process, machine } = this.#components;
    machine.connections.delete(this);
    this.#handshake?.end();
    this.#handshake = undefined;
    if (this.#isDiscarded) this.#sender.drop();
    this.#receiver.drop();
    const handler = this.#handler;
    if (handler !== undefined) process.later(0, () => handler.onClose(error));
  }

  // -------------------------------------------------------------- helpers

  #canSend(): boolean {
    return this.#phase !== 'closed' && !this.#sender.wantsEnd && !this.#components.process.isDead;
  }

  /** Calls the handler. An exception destroys the connection. */
  #enter(callback: () => void): void {
    this.#components.process.enter(() => {
      try {
        callback();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #fail(error: unknown): void {
    // `too-large` is caused by the peer. Pass it to `onClose` without reporting a handler bug.
    if (error instanceof HostError && error.code === 'too-large') {
      this.destroy(error);
      return;
    }
    this.#components.process.report(error);
    this.destroy(new HostError('io', 'The connection handler threw an exception.', { cause: error }));
  }
}
