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
/** The free parts of all connections may take this long in one turn of the event loop. */
const MAX_FREE_MS = 50;

/** The time that free parts have taken in this turn, over all servers of this thread. */
let freeMs = 0;

function spendFreeTime(ms: number): void {
  if (freeMs === 0)
    setImmediate(() => {
      freeMs = 0;
    });
  freeMs += ms;
}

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
      if (freeMs >= MAX_FREE_MS) return this.#waitForTurn();
      const startMs = performance.now();
      const wantsMore = this.#feed();
      spendFreeTime(performance.now() - startMs);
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
