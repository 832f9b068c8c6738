/**
 * A link is one direction of a machine's network access, with a rate limit.
 *
 * Bulk flows take turns of up to about 50 ms (deficit round robin, Shreedhar and Varghese 1995). The
 * simulation cost is proportional to the data moved, and starting or stopping a flow needs no recomputation.
 *
 * A small message (one segment or a datagram) waits for the bulk data that is on the link, but not for the flows that
 * wait for their turn. It uses the full rate on an idle link and half the rate on a busy one. Its time is added to the
 * next bulk turn, so the link stays within its rate.
 */
import { type EventQueue, SimEvent } from '../event-queue.ts';

/** A connection that has bulk data to send over a link. */
export interface LinkFlow {
  /** Whether the flow can send more data now. */
  readonly wantsTurn: boolean;
  /**
   * Sends about `maxBytes`, starting at `startMs`. Calls `link.occupy` for each chunk and sends at least one
   * if possible. Returns the number of bytes sent, which may be 0.
   */
  takeTurn(link: Link, maxBytes: number, startMs: number): number;
  /** Only the link may modify this state. */
  readonly turns: TurnState;
}

/** Scheduling state of one flow. */
export class TurnState {
  isWaiting = false;
  /** Bytes that the flow may still send. Negative if it sent too much in its last turn. */
  creditBytes = 0;
  next: LinkFlow | undefined;
}

export interface LinkClock {
  readonly queue: EventQueue;
  now(): number;
}

const TURN_MS = 50;
const MIN_TURN_BYTES = 1_500;
const MAX_TURN_BYTES = 256 * 1024;
/** Size of a 16 KiB block on the wire, including segment headers. */
const BLOCK_BYTES = 17_000;
/**
 * A flow with at most this many turns of data queued never counts as congested. Congestion halves its window,
 * which could leave it with nothing to send in its next turn.
 */
const MIN_QUEUED_TURNS = 3;
/** Default queue size, as transmission time. A full queue slows streams down and drops datagrams. */
const DEFAULT_QUEUE_MS = 250;
const MIN_QUEUE_BYTES = 64 * 1024;
/** If small stream messages would wait longer than this, they take turns like bulk data. */
const MAX_SMALL_WAIT_MS = 20;

/** Fires when the link is free for the next turn. */
class TurnDue extends SimEvent {
  readonly #link: Link;

  constructor(link: Link) {
    super();
    this.#link = link;
  }

  fire(): void {
    this.#link.serve();
  }
}

export class Link {
  /** Bulk bytes queued at this link. The flows update this count. */
  waitingBytes = 0;
  readonly #clock: LinkClock;
  #bytesPerSecond = Number.POSITIVE_INFINITY;
  #msPerByte = 0;
  #configuredQueueBytes: number | undefined;
  #first: LinkFlow | undefined;
  #last: LinkFlow | undefined;
  #waitingFlows = 0;
  #isServing = false;
  #nextTurn: TurnDue | undefined;
  /**
   * Time at which the accepted bulk data finishes crossing. May be in the past if the data arrived slowly.
   */
  #freeAtMs = 0;
  #smallFreeAtMs = 0;
  /** Link time used by small messages, to be added to the next bulk transmission. */
  #smallDebtMs = 0;

  constructor(clock: LinkClock, bytesPerSecond = Number.POSITIVE_INFINITY, queueBytes?: number) {
    this.#clock = clock;
    this.#configuredQueueBytes = queueBytes;
    this.bytesPerSecond = bytesPerSecond;
  }

  get bytesPerSecond(): number {
    return this.#bytesPerSecond;
  }

  /** A new rate does not affect data already in flight. The min rate is 1. */
  set bytesPerSecond(rate: number) {
    this.#bytesPerSecond = Math.max(1, rate);
    this.#msPerByte = 1_000 / this.#bytesPerSecond;
  }

  get isUnlimited(): boolean {
    return this.#msPerByte === 0;
  }

  /** Queue capacity. Default: 250 ms of data at the link rate, but at least 64 KiB. */
  get queueBytes(): number {
    return (
      this.#configuredQueueBytes ??
      Math.max(MIN_QUEUE_BYTES, (this.#bytesPerSecond * DEFAULT_QUEUE_MS) / 1_000)
    );
  }

  set queueBytes(bytes: number) {
    this.#configuredQueueBytes = bytes;
  }

  /** Bytes that a flow may send per turn: 50 ms of data, or less if many flows are waiting. */
  get turnBytes(): number {
    const fairBytes = Math.max(BLOCK_BYTES, this.queueBytes / Math.max(1, this.#waitingFlows));
    const bytes = Math.min((this.#bytesPerSecond * TURN_MS) / 1_000, fairBytes);
    return Math.max(MIN_TURN_BYTES, Math.min(MAX_TURN_BYTES, bytes));
  }

  /** Whether the queue is full and a flow with `flowBytes` queued exceeds its fair share. */
  isCongestedBy(flowBytes: number): boolean {
    const fairBytes = this.queueBytes / Math.max(1, this.#waitingFlows);
    return (
      this.waitingBytes > this.queueBytes &&
      flowBytes > Math.max(fairBytes, MIN_QUEUED_TURNS * this.turnBytes)
    );
  }

  durationMs(lengthBytes: number): number {
    return lengthBytes * this.#msPerByte;
  }

  // -------------------------------------------------------------- small messages

  /** Whether a small stream message may be sent without waiting for a turn. */
  get acceptsSmall(): boolean {
    return this.#smallFreeAtMs - this.#clock.now() < MAX_SMALL_WAIT_MS;
  }

  /** Whether the queue has space for a datagram. */
  get acceptsDatagram(): boolean {
    return this.isUnlimited || this.#smallFreeAtMs - this.#clock.now() <= this.durationMs(this.queueBytes);
  }

  /** Sends a small message that reaches the link at `startMs`. Returns the time at which it has crossed. */
  passSmall(startMs: number, lengthBytes: number): number {
    const costMs = this.durationMs(lengthBytes);
    const isBulkBusy = this.#first !== undefined || this.#freeAtMs > this.#clock.now();
    if (isBulkBusy) this.#smallDebtMs += costMs;
    this.#smallFreeAtMs = Math.max(this.#smallFreeAtMs, startMs) + (isBulkBusy ? 2 * costMs : costMs);
    return this.#smallFreeAtMs + Math.max(0, this.#freeAtMs - this.#clock.now());
  }

  // -------------------------------------------------------------- bulk

  /** Schedules turns for a flow until it has nothing to send. Does nothing if it is already waiting. */
  join(flow: LinkFlow): void {
    if (flow.turns.isWaiting) return;
    if (this.#first === undefined && this.#freeAtMs <= this.#clock.now())
      this.#smallDebtMs = Math.max(0, this.#smallFreeAtMs - this.#clock.now());
    this.#append(flow);
    this.serve();
  }

  /**
   * Forwards bulk data that arrived between `firstMs` and now. Returns the time at which it has crossed, or
   * undefined if the link is busy. Forwarding starts with the first byte, so a fast link adds no delay.
   */
  passThrough(firstMs: number, lengthBytes: number): number | undefined {
    if (this.#first !== undefined || this.#freeAtMs > this.#clock.now()) return undefined;
    this.#smallDebtMs = 0;
    return this.occupy(firstMs, lengthBytes);
  }

  /** Reserves the link for `lengthBytes`, no earlier than `startMs`. Returns the end time. */
  occupy(startMs: number, lengthBytes: number): number {
    if (this.isUnlimited) return startMs;
    this.#freeAtMs = Math.max(this.#freeAtMs, startMs) + this.durationMs(lengthBytes) + this.#smallDebtMs;
    this.#smallDebtMs = 0;
    return this.#freeAtMs;
  }

  /** Runs turns until the link is busy or no flow is waiting. */
  serve(): void {
    if (this.#isServing || this.#nextTurn?.isScheduled === true) return;
    this.#isServing = true;
    const now = this.#clock.now();
    while (this.#first !== undefined && this.#freeAtMs <= now) this.#giveTurn(this.#first, now);
    this.#isServing = false;
    if (this.#first === undefined) return;
    this.#nextTurn ??= new TurnDue(this);
    this.#clock.queue.schedule(this.#freeAtMs, this.#nextTurn);
  }

  #giveTurn(flow: LinkFlow, now: number): void {
    const { turns } = flow;
    this.#first = turns.next;
    if (this.#first === undefined) this.#last = undefined;
    turns.next = undefined;
    turns.isWaiting = false;
    this.#waitingFlows--;
    turns.creditBytes += this.turnBytes;
    if (turns.creditBytes > 0)
      turns.creditBytes -= flow.takeTurn(this, turns.creditBytes, Math.max(now, this.#freeAtMs));
    if (flow.wantsTurn) this.#append(flow);
    else turns.creditBytes = Math.min(0, turns.creditBytes);
  }

  #append(flow: LinkFlow): void {
    flow.turns.isWaiting = true;
    if (this.#last === undefined) this.#first = flow;
    else this.#last.turns.next = flow;
    this.#last = flow;
    this.#waitingFlows++;
  }
}
