/**
 * Paces a connection's input to the HTTP parser. Node reads up to 2 MB from every busy socket before it runs
 * a timer, so a few hundred connections with costly input would stop the process for many seconds.
 *
 * The first bytes of each request pass at once, so small requests never wait. The rest takes turns with other
 * connections. The socket reads nothing more while input waits.
 */
import type { Socket } from 'node:net';
import type { FairQueue } from './fair-queue.ts';

/** Small parts let the server close a connection before Node parses thousands of buffered requests. */
const PART_BYTES = 1_024;
const FREE_BYTES = 2 * 1_024;
const TURN_BYTES = 64 * 1_024;

export class PacedInput {
  readonly #socket: Socket;
  readonly #queue: FairQueue;
  readonly #push: Socket['push'];
  /** `null` is the end of the input. */
  readonly #waiting: (Uint8Array | null)[] = [];
  #lane: string;
  #allowedBytes = FREE_BYTES;
  #isQueued = false;
  #dequeue: (() => void) | undefined;

  constructor(socket: Socket, queue: FairQueue, lane: string) {
    this.#socket = socket;
    this.#queue = queue;
    this.#lane = lane;
    this.#push = socket.push.bind(socket);
    socket.push = (chunk: Uint8Array | null) => {
      this.#waiting.push(chunk);
      return !this.#isQueued && this.#feed();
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
    this.#allowedBytes = Math.max(this.#allowedBytes, FREE_BYTES);
  }

  /** Passes on the allowed bytes, and queues a turn for the rest. Returns whether the socket may read more. */
  #feed(): boolean {
    let wantsMore = false;
    while (this.#waiting.length > 0 && !this.#socket.destroyed) {
      const chunk = this.#waiting[0]!;
      if (chunk !== null && this.#allowedBytes <= 0) return this.#waitForTurn();
      if (chunk !== null && chunk.length > PART_BYTES) this.#waiting[0] = chunk.subarray(PART_BYTES);
      else this.#waiting.shift();
      const part = chunk?.subarray(0, PART_BYTES) ?? null;
      this.#allowedBytes -= part?.length ?? 0;
      wantsMore = this.#push(part);
    }
    return wantsMore;
  }

  #waitForTurn(): false {
    this.#isQueued = true;
    this.#dequeue = this.#queue.add(this.#lane, () => {
      this.#isQueued = false;
      this.#allowedBytes = TURN_BYTES;
      this.#feed();
      // Otherwise many connections could save their turns and use them together.
      this.#allowedBytes = Math.min(this.#allowedBytes, FREE_BYTES);
    });
    return false;
  }
}
