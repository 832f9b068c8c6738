/** The receiving half of a uTP connection: it puts packets back in order. */
import { ByteQueue } from './byte-queue.ts';
import { distance, FIN, noBytes, type Packet } from './packet.ts';

/** How far a packet may be ahead of the last one in order. */
const MAX_AHEAD_PACKETS = 1_024;
/** The memory that an early packet needs besides its payload. */
const RECORD_BYTES = 256;
/** A smaller window is announced as closed, so that the peer sends no tiny packets. */
const MIN_WINDOW_BYTES = 1_500;

export class Receiver {
  /** Bytes in order that the handler has not consumed. */
  readonly queue = new ByteQueue();
  /**
   * The part of `queue` that the handler has seen and left. It does not count against the window, because the
   * handler waits for more.
   */
  seenBytes = 0;
  /** The last sequence number that arrived in order. */
  ack: number;
  /** Whether the FIN and everything before it have arrived. */
  hasEnded = false;
  /** Payloads that arrived out of order, by sequence number. */
  readonly #early = new Map<number, Uint8Array>();
  #earlyBytes = 0;
  #finSeq: number | undefined;

  constructor(ack: number) {
    this.ack = ack;
  }

  get heldBytes(): number {
    return this.queue.heldBytes + this.#earlyBytes + RECORD_BYTES * this.#early.size;
  }

  get hasGaps(): boolean {
    return this.#early.size > 0;
  }

  /** The window to announce, given the size of the receive buffer. */
  windowBytes(capacityBytes: number): number {
    const freeBytes = capacityBytes - this.#unseenBytes - this.#earlyBytes;
    return freeBytes < MIN_WINDOW_BYTES ? 0 : freeBytes;
  }

  /** Takes a DATA or FIN packet. Returns false for a duplicate, or a packet outside the window. */
  add({ type, seq, payload }: Packet, capacityBytes: number): boolean {
    const ahead = distance(this.ack, seq);
    if (this.hasEnded || ahead < 1 || ahead > MAX_AHEAD_PACKETS || this.#early.has(seq)) return false;
    // Early packets must not keep out the one that they wait for.
    const usedBytes = this.#unseenBytes + (ahead > 1 ? this.#earlyBytes : 0);
    if (payload.length > 0 && usedBytes + payload.length > capacityBytes) return false;
    if (type === FIN) this.#finSeq ??= seq;
    if (ahead > 1) {
      this.#early.set(seq, payload.slice());
      this.#earlyBytes += payload.length;
      return true;
    }
    for (
      let next: Uint8Array | undefined = payload;
      next !== undefined && !this.hasEnded;
      next = this.#takeNext()
    ) {
      this.queue.push(next);
      this.ack = (this.ack + 1) & 0xffff;
      this.hasEnded = this.ack === this.#finSeq;
    }
    return true;
  }

  /** The bitmask of early packets, in whole groups of 32 bits. Empty if there are none. */
  selectiveAck(): Uint8Array {
    if (!this.hasGaps) return noBytes;
    const bits = [...this.#early.keys()].map((seq) => distance(this.ack, seq) - 2);
    const mask = new Uint8Array(4 * ((Math.max(0, ...bits) >> 5) + 1));
    for (const bit of bits) mask[bit >> 3]! |= 1 << (bit & 7);
    return mask;
  }

  get #unseenBytes(): number {
    return this.queue.length - this.seenBytes;
  }

  #takeNext(): Uint8Array | undefined {
    const seq = (this.ack + 1) & 0xffff;
    const payload = this.#early.get(seq);
    this.#early.delete(seq);
    this.#earlyBytes -= payload?.length ?? 0;
    return payload;
  }
}
