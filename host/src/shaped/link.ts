/**
 * A rate-limited link that carries all traffic of a machine in one direction. A chunk "crosses" the link by
 * waiting for its transfer time.
 *
 * Flows take turns to send one chunk each, so they share the link fairly. Each chunk starts at the calculated
 * end time of the previous one, even if the timer fires late. This keeps the average rate exact with coarse
 * timers.
 *
 * Other machines can open any number of flows. The machine's own flows therefore get every second turn while
 * the link is crowded or one of its requests waits. Otherwise its reports would time out, and the cluster would
 * replace it.
 */
import type { Clock, Timer } from '../host.ts';

/** A source of traffic on a link. */
export interface Flow {
  /** True if other machines cannot multiply this flow: it is a UDP socket or an outgoing HTTP request. */
  readonly isOwn?: boolean;
  /** Starts the next chunk of up to about `maxBytes`. Returns its size on the wire, or 0 if none is ready. */
  begin(maxBytes: number): number;
  /** The chunk finished crossing at `atMs`, possibly in the past. Call `Link.enter` again to send more. */
  crossed(atMs: number): void;
}

/** Target duration of a chunk. Its size is kept between two TCP segments and 64 KiB. */
const CHUNK_MS = 10;
const MIN_CHUNK_BYTES = 2_896;
const MAX_CHUNK_BYTES = 65_536;
/** Idle gaps up to this length count as scheduling delay, and the link catches up on them. */
const MAX_GAP_MS = 5;
/** Maximum time that the link catches up on after the process stalls. Longer stalls reduce throughput. */
const MAX_CATCH_UP_MS = 100;
/** A link is crowded if more flows than this are waiting. */
const CROWD_FLOWS = 16;

export class Link {
  readonly #clock: Clock;
  #bytesPerSecond = Number.POSITIVE_INFINITY;
  readonly #waiting = new Set<Flow>();
  /** The own flows among `#waiting`. */
  readonly #ownWaiting = new Set<Flow>();
  #wasOwnTurn = false;
  #crossing: Flow | undefined;
  #freeAtMs = 0;
  #idleSinceMs = Number.NEGATIVE_INFINITY;
  /** Time at which the link last became busy. It is the lower bound for reported crossing times. */
  #enteredMs = 0;
  #isRunning = false;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isLimited(): boolean {
    return this.#bytesPerSecond !== Number.POSITIVE_INFINITY;
  }

  get bytesPerSecond(): number {
    return this.#bytesPerSecond;
  }

  /** Sets the rate, also for the rest of the current chunk. Infinity means no limit. */
  setRate(bytesPerSecond: number): void {
    const now = this.#clock.now();
    if (this.#crossing !== undefined && this.#freeAtMs > now) {
      const leftBytes = ((this.#freeAtMs - now) * this.#bytesPerSecond) / 1_000;
      this.#freeAtMs = now + (leftBytes * 1_000) / bytesPerSecond;
    }
    this.#bytesPerSecond = bytesPerSecond;
    this.#run();
  }

  /** Queues `flow` unless it is already queued. An unlimited link serves it immediately. */
  enter(flow: Flow): void {
    this.#waiting.add(flow);
    if (flow.isOwn) this.#ownWaiting.add(flow);
    if (this.#crossing === undefined && !this.#isRunning) this.#run();
  }

  /** Removes `flow` from the queue. A chunk that has already started still completes. */
  leave(flow: Flow): void {
    this.#waiting.delete(flow);
    this.#ownWaiting.delete(flow);
  }

  #run(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      this.#runUntil(this.#clock.now());
    } finally {
      this.#isRunning = false;
    }
  }

  #runUntil(now: number): void {
    this.#timer?.cancel();
    if (this.#crossing === undefined) {
      if (this.#waiting.size === 0) return;
      this.#enteredMs = now;
      const isShortGap = now - this.#idleSinceMs <= MAX_GAP_MS;
      this.#freeAtMs = Math.max(this.#freeAtMs, isShortGap ? now - MAX_CATCH_UP_MS : now);
      if (!this.#beginNext()) return;
    }
    while (this.#freeAtMs <= now) {
      this.#freeAtMs = Math.max(this.#freeAtMs, now - MAX_CATCH_UP_MS);
      const crossing = this.#crossing;
      this.#crossing = undefined;
      crossing?.crossed(Math.max(this.#freeAtMs, this.#enteredMs));
      if (!this.#beginNext()) {
        this.#idleSinceMs = now;
        return;
      }
    }
    this.#timer = this.#clock.setTimer(this.#freeAtMs - now, () => this.#run());
  }

  #beginNext(): boolean {
    while (this.#waiting.size > 0) {
      const isOwnTurn = !this.#wasOwnTurn && this.#favoursOwnFlows();
      const flow = (isOwnTurn ? this.#ownWaiting : this.#waiting).values().next().value!;
      this.#wasOwnTurn = isOwnTurn;
      this.leave(flow);
      const bytes = flow.begin(this.#chunkBytes());
      if (bytes === 0) continue;
      this.#freeAtMs += (bytes * 1_000) / this.#bytesPerSecond;
      this.#crossing = flow;
      return true;
    }
    return false;
  }

  #favoursOwnFlows(): boolean {
    for (const flow of this.#ownWaiting)
      if (flow instanceof Crossing || this.#waiting.size > CROWD_FLOWS) return true;
    return false;
  }

  #chunkBytes(): number {
    const bytes = (this.#bytesPerSecond * CHUNK_MS) / 1_000;
    return Math.min(MAX_CHUNK_BYTES, Math.max(MIN_CHUNK_BYTES, Math.floor(bytes)));
  }
}

/** A flow that sends a fixed number of bytes over `link` and then calls `done`. */
export class Crossing implements Flow {
  readonly isOwn: boolean;
  readonly #link: Link;
  readonly #done: (atMs: number) => void;
  #leftBytes: number;

  constructor(link: Link, { bytes, isOwn }: { bytes: number; isOwn: boolean }, done: (atMs: number) => void) {
    this.isOwn = isOwn;
    this.#link = link;
    this.#leftBytes = bytes;
    this.#done = done;
    link.enter(this);
  }

  begin(maxBytes: number): number {
    const bytes = Math.min(maxBytes, this.#leftBytes);
    this.#leftBytes -= bytes;
    return bytes;
  }

  crossed(atMs: number): void {
    if (this.#leftBytes > 0) this.#link.enter(this);
    else this.#done(atMs);
  }

  /** Drops the remaining bytes. `done` is still called if a chunk is in progress. */
  cancel(): void {
    this.#leftBytes = 0;
    this.#link.leave(this);
  }
}

const SEGMENT_BYTES = 1_448;
const TCP_HEADER_BYTES = 52;
const UDP_HEADER_BYTES = 28;

/** Adds the average TCP and IP header overhead of an Ethernet path to `bytes`. */
export function streamWireBytes(bytes: number): number {
  return bytes * (1 + TCP_HEADER_BYTES / SEGMENT_BYTES);
}

export function datagramWireBytes(bytes: number): number {
  return bytes + UDP_HEADER_BYTES;
}
