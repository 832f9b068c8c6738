/**
 * One uTP connection (BEP 29). Packets only change its state. A timer then calls the handler, so that a burst of
 * packets costs one call and one acknowledgement, and the handler's exceptions never reach the shared socket.
 */
import {
  type Address,
  type ByteStream,
  type Clock,
  formatAddress,
  type HeldMemory,
  HostError,
  type StreamHandler,
  type Timer,
  type UdpSocket,
} from '@skep/host';
import {
  DATA,
  distance,
  encodePacket,
  FIN,
  noBytes,
  type Packet,
  RESET,
  STATE,
  SYN,
  timestampOf,
} from './packet.ts';
import { Receiver } from './receiver.ts';
import { Sender } from './sender.ts';

const MAX_UNCONSUMED_BYTES = 2 * 2 ** 20;
/** With back-off, this is at least 31 seconds. */
const MAX_TIMEOUTS = 6;
/** Other clients forget a connection soon after their FIN, and then answer nothing. */
const MAX_TIMEOUTS_AFTER_FIN = 3;
/** How long a closing connection waits without progress. */
const LINGER_MS = 30_000;
/** Many NATs forget a UDP flow after 30 seconds. */
const KEEP_ALIVE_MS = 29_000;
/** A long burst gets an acknowledgement after this many packets, so that the sender need not pause. */
const MAX_PACKETS_PER_ACK = 16;
/**
 * The first messages get a packet each. Transmission up to 4.0 reads the bytes after a handshake only when another
 * packet arrives, so it would not see our pieces until the first keep-alive.
 */
const SEPARATE_MESSAGES = 8;

/** What the connections of one socket share. */
export interface SocketContext {
  readonly clock: Clock;
  readonly socket: UdpSocket;
  readonly memory: HeldMemory;
  /** The current size of each connection's receive buffer. */
  receiveBufferBytes(): number;
}

export interface ConnectionOptions {
  readonly remote: Address;
  /** The connection id of our packets. */
  readonly sendId: number;
  readonly firstSeq: number;
  /** The first form accepts a peer's call. The second one calls the peer. */
  readonly start:
    | { readonly synSeq: number; readonly accept: (stream: ByteStream) => StreamHandler }
    | { readonly timeoutMs: number; readonly handler: StreamHandler };
  /** Called once, when the connection needs no more packets. */
  readonly onGone: () => void;
}

export class UtpConnection implements ByteStream {
  readonly remote: Address;
  readonly local: Address;
  readonly sendId: number;
  readonly highWaterBytes = 128 * 2 ** 10;
  readonly #context: SocketContext;
  readonly #options: ConnectionOptions;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  #handler: StreamHandler | undefined;
  /** `gone` means that no more packets pass. The handler may still have input to read. */
  #state: 'connecting' | 'open' | 'gone' | 'closed';
  #error: HostError | undefined;
  #isOpenDue: boolean;
  #isEndReported = false;
  #isHeld = false;
  #isClosing = false;
  #needsDrain = false;
  #hasInput = false;
  #messagesSent = 0;
  #unackedPackets = 0;
  #announcedWindowBytes = Infinity;
  #timestampDifference = 0;
  #lastSentMs: number;
  /** The end of the time to connect, or to close. */
  #giveUpMs = Infinity;
  #timer: Timer | undefined;
  #timerDueMs = Infinity;
  #turn: Timer | undefined;

  constructor(context: SocketContext, options: ConnectionOptions) {
    const { start } = options;
    const isIncoming = 'synSeq' in start;
    this.remote = options.remote;
    this.local = context.socket.local;
    this.sendId = options.sendId;
    this.#context = context;
    this.#options = options;
    this.#sender = new Sender(options.firstSeq, (type, seq, payload) => this.#transmit(type, seq, payload));
    this.#receiver = new Receiver(isIncoming ? start.synSeq : 0);
    this.#state = isIncoming ? 'open' : 'connecting';
    this.#isOpenDue = isIncoming;
    this.#lastSentMs = context.clock.now();
    if (!isIncoming) {
      this.#handler = start.handler;
      this.#giveUpMs = this.#lastSentMs + start.timeoutMs;
      this.#sender.sendSyn(this.#lastSentMs);
    }
    this.#requestTurn();
  }

  get queuedBytes(): number {
    return this.#sender.queue.length;
  }

  send(bytes: Uint8Array): void {
    if (this.#isClosing || !this.#isLive) return;
    this.#sender.queue.push(bytes);
    if (++this.#messagesSent <= SEPARATE_MESSAGES && this.#state === 'open')
      this.#sender.pump(this.#context.clock.now());
    this.#needsDrain ||= this.queuedBytes > this.highWaterBytes;
    this.#requestTurn();
  }

  holdInput(isHeld: boolean): void {
    this.#isHeld = isHeld;
    if (isHeld) return;
    this.#hasInput = true;
    this.#requestTurn();
  }

  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#sender.end();
    this.#noteProgress();
    this.#requestTurn();
  }

  destroy(error?: HostError): void {
    if (this.#state === 'closed') return;
    if (this.#state === 'open') {
      // TCP would already have sent the last few messages.
      this.#sender.pump(this.#context.clock.now());
      this.#transmit(RESET, this.#sender.nextSeq, noBytes);
    }
    this.#leaveNetwork(undefined);
    this.#state = 'closed';
    this.#turn?.cancel();
    this.#context.memory.set(this, 0);
    this.#context.clock.setTimer(0, () => this.#handler?.onClose(error));
  }

  /** Handles a packet with this connection's address and id. */
  receive(packet: Packet): void {
    const [sender, receiver] = [this.#sender, this.#receiver];
    const nowMs = this.#context.clock.now();
    if (packet.type === RESET) {
      // The answer to a STATE packet names a sequence number that we have not used yet.
      if (packet.ack === sender.nextSeq || sender.isPlausible(packet.ack))
        this.#fail(this.#state === 'connecting' ? 'refused' : 'reset');
      return;
    }
    if (!sender.isPlausible(packet.ack)) return;
    if (this.#state === 'connecting') {
      if (packet.type !== STATE || distance(packet.ack, sender.nextSeq) !== 1) return;
      receiver.ack = (packet.seq - 1) & 0xffff;
      this.#state = 'open';
      this.#isOpenDue = true;
      this.#giveUpMs = Infinity;
      // The other side accepts the connection only when it hears from us again.
      this.#unackedPackets++;
    }
    this.#timestampDifference = (timestampOf(nowMs) - packet.timestamp) >>> 0;
    if (sender.onAck(nowMs, packet)) this.#noteProgress();
    if (packet.type === DATA || packet.type === FIN) {
      if (receiver.add(packet, this.#context.receiveBufferBytes())) this.#noteProgress();
      this.#hasInput ||= receiver.queue.length > receiver.seenBytes;
      if (++this.#unackedPackets >= MAX_PACKETS_PER_ACK) this.#acknowledge();
    }
    this.#requestTurn();
  }

  get #isLive(): boolean {
    return this.#state === 'connecting' || this.#state === 'open';
  }

  get #hasDrained(): boolean {
    return this.#needsDrain && this.#isLive && this.queuedBytes < this.highWaterBytes / 2;
  }

  #noteProgress(): void {
    if (this.#isClosing && this.#state === 'open') this.#giveUpMs = this.#context.clock.now() + LINGER_MS;
  }

  #requestTurn(): void {
    if (this.#state === 'closed') return;
    this.#turn ??= this.#context.clock.setTimer(0, () => {
      try {
        this.#callHandler();
      } catch (error) {
        this.destroy();
        throw error;
      }
      this.#turn = undefined;
      this.#finishTurn();
    });
  }

  #callHandler(): void {
    const receiver = this.#receiver;
    const { queue } = receiver;
    const mayRead = () => this.#state !== 'closed' && !this.#isHeld;
    const { start } = this.#options;
    this.#handler ??= 'accept' in start ? start.accept(this) : start.handler;
    if (this.#isOpenDue && this.#state !== 'closed') {
      this.#isOpenDue = false;
      this.#handler.onOpen();
    }
    if (this.#hasInput && mayRead()) {
      this.#hasInput = false;
      queue.drop(this.#handler.onBytes(queue.peek()));
      receiver.seenBytes = queue.length;
      if (queue.length > MAX_UNCONSUMED_BYTES)
        this.destroy(
          new HostError('too-large', `${formatAddress(this.remote)} sent a message that is too long`),
        );
    }
    if (receiver.hasEnded && !this.#isEndReported && !this.#hasInput && mayRead()) {
      this.#isEndReported = true;
      this.#handler.onEnd();
    }
    if (this.#state === 'open') this.#sender.pump(this.#context.clock.now());
    if (this.#hasDrained) {
      this.#needsDrain = false;
      this.#handler.onDrain();
    }
  }

  #finishTurn(): void {
    const [sender, receiver] = [this.#sender, this.#receiver];
    if (this.#state === 'open') {
      sender.pump(this.#context.clock.now());
      const windowBytes = receiver.windowBytes(this.#context.receiveBufferBytes());
      if (this.#unackedPackets > 0 || windowBytes > 2 * this.#announcedWindowBytes) this.#acknowledge();
      if (sender.isFinished && receiver.hasEnded) this.#leaveNetwork(undefined);
    }
    if (this.#state === 'closed') return;
    if (this.#hasDrained || (this.#hasInput && !this.#isHeld)) this.#requestTurn();
    else if (this.#state === 'gone' && (this.#error !== undefined || this.#isEndReported)) {
      this.destroy(this.#error);
      return;
    }
    if (this.#isLive) this.#setTimer();
    this.#context.memory.set(this, sender.queue.heldBytes + sender.unackedBytes + receiver.heldBytes);
  }

  /** Keeps a timer that is due earlier, because nearly every acknowledgement moves the deadline. */
  #setTimer(): void {
    const { clock } = this.#context;
    const dueMs = Math.min(this.#sender.deadlineMs, this.#giveUpMs, this.#lastSentMs + KEEP_ALIVE_MS);
    if (dueMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    this.#timer = clock.setTimer(dueMs - clock.now(), () => {
      this.#timerDueMs = Infinity;
      // Rounding can make the clock read a little less than the due time.
      this.#onTimer(Math.max(clock.now(), dueMs));
      this.#requestTurn();
    });
  }

  #onTimer(nowMs: number): void {
    const sender = this.#sender;
    const isOverdue = nowMs >= sender.deadlineMs;
    const maxTimeouts = this.#receiver.hasEnded ? MAX_TIMEOUTS_AFTER_FIN : MAX_TIMEOUTS;
    if (nowMs >= this.#giveUpMs || (isOverdue && sender.timeouts + 1 >= maxTimeouts)) this.#fail('timeout');
    else if (isOverdue) sender.onTimeout(nowMs);
    else if (nowMs >= this.#lastSentMs + KEEP_ALIVE_MS) this.#acknowledge();
  }

  #fail(code: 'refused' | 'reset' | 'timeout'): void {
    // After both FINs, the peer may have forgotten the connection before its last acknowledgement got through.
    const isClean = this.#receiver.hasEnded && this.#sender.hasSentFin;
    const what = code === 'timeout' ? 'timed out' : `was ${code}`;
    const message = `the uTP connection to ${formatAddress(this.remote)} ${what}`;
    this.#leaveNetwork(isClean ? undefined : new HostError(code, message));
    this.#requestTurn();
  }

  #leaveNetwork(error: HostError | undefined): void {
    if (!this.#isLive) return;
    this.#state = 'gone';
    this.#error = error;
    this.#timer?.cancel();
    this.#options.onGone();
  }

  #acknowledge(): void {
    this.#transmit(STATE, this.#sender.nextSeq, noBytes);
  }

  #transmit(type: number, seq: number, payload: Uint8Array): void {
    const { clock, socket } = this.#context;
    const receiver = this.#receiver;
    this.#lastSentMs = clock.now();
    this.#announcedWindowBytes = receiver.windowBytes(this.#context.receiveBufferBytes());
    // A data packet has no room for a selective acknowledgement, so it cannot replace one.
    if (type === STATE || !receiver.hasGaps) this.#unackedPackets = 0;
    const packet = encodePacket({
      type,
      // A SYN carries the id that the answers must have.
      connectionId: type === SYN ? this.sendId - 1 : this.sendId,
      timestamp: timestampOf(this.#lastSentMs),
      timestampDifference: this.#timestampDifference,
      windowBytes: this.#announcedWindowBytes,
      seq,
      ack: receiver.ack,
      selectiveAck: type === STATE ? receiver.selectiveAck() : noBytes,
      payload,
    });
    socket.send(packet, this.remote);
  }
}
