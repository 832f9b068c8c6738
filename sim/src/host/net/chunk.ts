/**
 * A chunk is a group of consecutive TCP segments that one event moves. It can hold several blocks.
 *
 * The sender and the receiver share the same object. The receiver writes the arrival time of the
 * acknowledgement into it, so acknowledgements need no events of their own.
 */

import type { Extent } from '../disk/extent.ts';
import { SimEvent } from '../event-queue.ts';

/** Immutable stream data: plain bytes for protocol messages, or an extent for payload. */
export type Slice = Uint8Array | Extent;

/** Payload and header sizes of a TCP segment on Ethernet, with the timestamp option. */
export const SEGMENT_BYTES = 1_448;
export const SEGMENT_HEADER_BYTES = 52;

const empty: Slice[] = [];

/** The route of a chunk after it leaves the sender's uplink. */
export interface ChunkPath {
  /** Called when the chunk reaches the receiver's downlink. */
  reach(chunk: Chunk): void;
}

/** A chunk is also its own arrival event. This saves one allocation for each block sent. */
export class Chunk extends SimEvent {
  readonly #path: ChunkPath;
  /** Stream offset of the first byte. */
  readonly offset: number;
  /** Whether this chunk is a FIN. As in TCP, a FIN takes one sequence number. It has no slices. */
  readonly isEnd: boolean;
  readonly sentAtMs: number;
  lengthBytes: number;
  slices = empty;
  /** Time at which the first byte reaches the receiver's downlink. */
  firstMs = 0;
  /** Time at which the acknowledgement reaches the sender. It allows sending up to offset `windowEnd`. */
  ackAtMs = Number.POSITIVE_INFINITY;
  windowEnd = 0;
  /** Set if the chunk met a full queue. The sender then slows down. */
  isMarked = false;
  hasArrived = false;
  /** Next chunk in the sender's list of unacknowledged chunks. */
  next: Chunk | undefined;

  constructor(path: ChunkPath, offset: number, sentAtMs: number, isEnd: boolean) {
    super();
    this.#path = path;
    this.offset = offset;
    this.sentAtMs = sentAtMs;
    this.isEnd = isEnd;
    this.lengthBytes = isEnd ? 1 : 0;
  }

  fire(): void {
    this.#path.reach(this);
  }

  get endOffset(): number {
    return this.offset + this.lengthBytes;
  }

  /** Length including segment headers. */
  get wireBytes(): number {
    return wireBytes(this.lengthBytes);
  }

  /** Appends a slice. The caller must update `lengthBytes`. */
  add(slice: Slice): void {
    // Start with an array literal to save memory. Most chunks hold one slice, but `push` on an empty array
    // would allocate space for many.
    if (this.slices === empty) this.slices = [slice];
    else this.slices.push(slice);
  }

  /** Hands the slices to the receiver and marks the chunk as arrived. */
  take(): Slice[] {
    const { slices } = this;
    this.slices = empty;
    this.hasArrived = true;
    return slices;
  }
}

function wireBytes(lengthBytes: number): number {
  return lengthBytes + Math.ceil(lengthBytes / SEGMENT_BYTES) * SEGMENT_HEADER_BYTES;
}
