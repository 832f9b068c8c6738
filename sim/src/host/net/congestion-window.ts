/**
 * Limits the bytes that a sender has in flight (NewReno: RFC 5681, 6582, 6928). Slow start begins at ten
 * segments. After slow start, the window grows by one segment per round trip. A loss halves it.
 *
 * As on Linux, the window grows only while it limits the sender, and shrinks while the sender is idle (RFC
 * 2861).
 */
import { SEGMENT_BYTES } from './chunk.ts';

export const INITIAL_WINDOW_BYTES = 10 * SEGMENT_BYTES;
const MIN_WINDOW_BYTES = 2 * SEGMENT_BYTES;
const NO_THRESHOLD = 2 ** 30;

export class CongestionWindow {
  bytes = INITIAL_WINDOW_BYTES;
  readonly #maxBytes: number;
  #thresholdBytes = NO_THRESHOLD;
  /** Losses before this offset belong to the previous congestion event and do not halve the window again. */
  #recoverOffset = 0;

  /** `maxBytes` is the size of the receive window. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** `flightBytes` is the number of bytes that were in flight before this acknowledgement. */
  onAcked(ackedBytes: number, flightBytes: number): void {
    if (flightBytes * 2 <= this.bytes) return;
    const growth =
      this.bytes < this.#thresholdBytes
        ? ackedBytes
        : Math.max(1, Math.floor((SEGMENT_BYTES * ackedBytes) / this.bytes));
    this.bytes = Math.min(this.#maxBytes, this.bytes + growth);
  }

  /** Handles a fast retransmit of the data at `offset`. `sentOffset` is the end of the data sent so far. */
  onLoss(offset: number, sentOffset: number): void {
    if (offset < this.#recoverOffset) return;
    this.#recoverOffset = sentOffset;
    this.bytes = Math.max(MIN_WINDOW_BYTES, this.bytes >> 1);
    this.#thresholdBytes = this.bytes;
  }

  /** Handles a retransmission timeout. */
  onTimeout(sentOffset: number): void {
    this.onLoss(sentOffset, sentOffset);
    this.bytes = SEGMENT_BYTES;
  }

  /** Halves the window once for each retransmission timeout that fits into the idle period. */
  onIdle(idleMs: number, timeoutMs: number): void {
    if (idleMs < timeoutMs || this.bytes <= INITIAL_WINDOW_BYTES) return;
    const halvings = Math.min(30, Math.floor(idleMs / timeoutMs));
    this.bytes = Math.max(INITIAL_WINDOW_BYTES, this.bytes >> halvings);
  }
}
