/**
 * Paces a connection's input to the HTTP parser. Node reads up to 2 MB from every busy socket before it runs
 * a timer, so a few hundred connections with costly input would stop the process for many seconds.
 *
 * The first parts of each request pass at once, unless thousands arrive together. The rest takes turns with
 * other connections. The socket reads nothing more while input waits.
 */
import type { Socket } from 'node:net';
import type { FairQueue } from './fair-queue.ts';

/** Small parts let the server close a connection before Node parses thousands of buffered requests. */
const PART_BYTES = 1_024;
/** A short part counts in full, because reading one byte takes about as long as reading a thousand. */
const FREE_PARTS = 2;
const PARTS_PER_TURN = 64;
/**
 * The share of time for parsing parts that skip the queue, over all connections. A limit per turn of the event
 * loop is not enough: Node accepts one connection per turn, so slow turns keep new connections out.
 */
const FREE_SHARE = 1 / 4;
const FREE_BURST_MS = 50;

/** The time at which this thread's past parsing no longer exceeds `FREE_SHARE`. */
let restedMs = 0;

export class PacedInput {
  readonly #socket: Socket;
  readonly #queue: FairQueue;
  readonly #push: Socket['push'];
  /** `null` is the end of the input. */
  readonly #waiting: (Uint8Array | null)[] = [];
  #lane: string;
  #allowedParts = FREE_PARTS;
  #isQueued = false;
  #dequeue: (() => void) | undefined;

  constructor(socket: Socket, queue: FairQueue, lane: string) {
    this.#socket = socket;
    this.#queue = queue;
    this.#lane = lane;
    this.#push = socket.push.bind(socket);
    socket.push = (chunk: Uint8Array | null) => {
      this.#waiting.push(chunk);
      if (this.#isQueued) return false;
      const startMs = performance.now();
      if ((restedMs - startMs) * FREE_SHARE >= FREE_BURST_MS) return this.#waitForTurn();
      const wantsMore = this.#feed();
      // A part may only seem long because the process was suspended.
      restedMs =
        Math.max(restedMs, startMs) + Math.min(FREE_BURST_MS, performance.now() - startMs) / FREE_SHARE;
      return wantsMore;
    };
    // The stream calls `_read` again after the next part.
    const read = socket._read.bind(socket);
    socket._read = (size) => {
      if (this.#waiting.length === 0) read(size);
    };
    socket.once('close', () => this.#dequeue?.());
  }

  /** Call this when a request's headers are complete. */
  startRequest(lane: string): void {
    this.#lane = lane;
    this.#allowedParts = Math.max(this.#allowedParts, FREE_PARTS);
  }

  /** Passes on the allowed parts, and queues a turn for the rest. Returns whether the socket may read more. */
  #feed(): boolean {
    let wantsMore = false;
    while (this.#waiting.length > 0 && !this.#socket.destroyed) {
      const chunk = this.#waiting[0]!;
      if (chunk !== null && this.#allowedParts <= 0) return this.#waitForTurn();
      if (chunk !== null && chunk.length > PART_BYTES) this.#waiting[0] = chunk.subarray(PART_BYTES);
      else this.#waiting.shift();
      this.#allowedParts--;
      wantsMore = this.#push(chunk?.subarray(0, PART_BYTES) ?? null);
    }
    return wantsMore;
  }

  #waitForTurn(): false {
    this.#isQueued = true;
    this.#dequeue = this.#queue.add(this.#lane, () => {
      this.#isQueued = false;
      this.#allowedParts = PARTS_PER_TURN;
      this.#feed();
      // Otherwise many connections could save their turns and use them together.
      this.#allowedParts = Math.min(this.#allowedParts, FREE_PARTS);
    });
    return false;
  }
}
