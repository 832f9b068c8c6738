/**
 * The receiving half of a simulated TCP connection. It passes incoming bytes to the handler and moves payload
 * into pieces by reference.
 *
 * Each view is overwritten after the handler returns. A handler that keeps a view would corrupt data on a
 * real Host, and this exposes the bug in simulation too.
 */
import { HostError, type PieceBuffer, type TcpHandler } from '@skep/host';
import { type Extent, RealExtent } from '../disk/extent.ts';
import { SimPiece } from '../disk/piece.ts';
import type { Slice } from './chunk.ts';

/** Max bytes that a handler may leave unconsumed. */
const MAX_LEFTOVER_BYTES = 2 * 2 ** 20;
/** Approximate max size of a view of plain bytes. */
const VIEW_BYTES = 256 * 1024;
const POISON = 0xdb;

/** Buffer shared by all streams. This is safe because handler calls never nest. */
let scratch = new Uint8Array(2 * VIEW_BYTES);
/** Cached views of `scratch`, by length. Creating a view costs more than copying a short message. */
let shortViews: Uint8Array[] = [];
const SHORT_VIEW_BYTES = 256;

interface PayloadRequest {
  leftBytes: number;
  readonly target: SimPiece | undefined;
  at: number;
}

/** Controls whether delivery continues. Checked before each handler call. */
export interface Gate {
  readonly isOpen: boolean;
}

export class ReceiveStream {
  /** Unconsumed data. It starts at byte `#headByte` of slice `#head`. */
  #inbox: Slice[] | undefined;
  #head = 0;
  #headByte = 0;
  #waitingBytes = 0;
  /** Bytes at the front of the inbox that the handler has seen but not consumed. */
  #seenBytes = 0;
  /** Whether to deliver those bytes again without waiting for new data. */
  #shouldRedeliver = false;
  #consumedBytes = 0;
  #request: PayloadRequest | undefined;
  #isInHandler = false;

  /** Total bytes delivered to the process. Undelivered bytes count against the receive window. */
  get deliveredBytes(): number {
    return this.#consumedBytes + this.#seenBytes;
  }

  /** Whether the handler has seen all buffered bytes, even if it has not consumed them. */
  get isDelivered(): boolean {
    return this.#waitingBytes === this.#seenBytes && !this.#shouldRedeliver;
  }

  /** Marks the unconsumed bytes for another delivery. Called when `holdInput(false)` resumes input. */
  redeliver(): void {
    // During a handler call, assume that bytes will be left. `#deliverBytes` clears the flag if none are.
    this.#shouldRedeliver = this.#isInHandler || this.#seenBytes > 0;
  }

  /** Takes ownership of the array. */
  push(slices: Slice[], lengthBytes: number): void {
    this.#waitingBytes += lengthBytes;
    if (this.#inbox === undefined) this.#inbox = slices;
    else for (const slice of slices) this.#inbox.push(slice);
  }

  drop(): void {
    this.#inbox = undefined;
    this.#waitingBytes = 0;
    this.#seenBytes = 0;
    this.#shouldRedeliver = false;
    this.#request = undefined;
  }

  /** See TcpConnection.receivePayload. */
  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    if (!this.#isInHandler || this.#request !== undefined)
      throw new Error('receivePayload must be called inside onBytes, at most once per call');
    if (target !== undefined && !(target instanceof SimPiece))
      throw new TypeError('the piece belongs to another Host');
    if (!Number.isSafeInteger(length) || length < 0)
      throw new RangeError(`invalid payload length: ${length}`);
    if (target !== undefined && !(targetOffset >= 0 && targetOffset + length <= target.length))
      throw new RangeError(
        `${length} bytes at offset ${targetOffset} do not fit a piece of ${target.length} bytes`,
      );
    this.#request = { leftBytes: length, target, at: targetOffset };
  }

  /** Delivers buffered data. Throws the handler's errors, or `too-large` if too much stays unconsumed. */
  deliver(handler: TcpHandler, gate: Gate): void {
    while (gate.isOpen) {
      if (this.#request !== undefined) {
        this.#takePayload(this.#request);
        if (this.#request.leftBytes > 0) return;
        this.#request = undefined;
        handler.onPayload?.();
      } else if (!this.isDelivered) {
        this.#deliverBytes(handler);
      } else {
        return;
      }
    }
  }

  #deliverBytes(handler: TcpHandler): void {
    const length = this.#gather();
    this.#shouldRedeliver = false;
    const view = viewOf(length);
    this.#isInHandler = true;
    let consumed: number;
    try {
      consumed = handler.onBytes(view);
    } finally {
      this.#isInHandler = false;
    }
    if (!(Number.isInteger(consumed) && consumed >= 0 && consumed <= length))
      throw new RangeError(`onBytes returned ${consumed} for a view of ${length} bytes`);
    poison(view);
    // The handler closed the connection, which dropped the inbox.
    if (this.#inbox === undefined) return;
    this.#consume(consumed);
    // After `receivePayload`, the handler has not parsed the rest of the view, so it counts as unseen.
    this.#seenBytes = this.#request === undefined ? length - consumed : 0;
    this.#shouldRedeliver &&= this.#seenBytes > 0;
    if (this.#seenBytes > MAX_LEFTOVER_BYTES)
      throw new HostError(
        'too-large',
        `The peer sent more than ${MAX_LEFTOVER_BYTES} bytes without completing a message.`,
      );
  }

  /**
   * Copies the unconsumed bytes into `scratch`, followed by either new plain slices or one payload slice.
   * Returns the total length.
   */
  #gather(): number {
    const inbox = this.#inbox!;
    let length = 0;
    let from = this.#headByte;
    let hasNewData = false;
    for (let i = this.#head; i < inbox.length; i++) {
      const slice = inbox[i]!;
      const isNew = length >= this.#seenBytes;
      if (isNew && this.#shouldRedeliver) break;
      const isPayload = !(slice instanceof Uint8Array);
      const end = length + slice.length - from;
      if (isNew && hasNewData && (isPayload || end > VIEW_BYTES)) break;
      if (end > scratch.length) growScratch(end);
      const bytes = isPayload ? slice.bytes() : slice;
      if (bytes.length <= 32) for (let at = from; at < bytes.length; at++) scratch[length++] = bytes[at]!;
      else scratch.set(from === 0 ? bytes : bytes.subarray(from), length);
      length = end;
      from = 0;
      hasNewData ||= isNew;
      if (isNew && isPayload) break;
    }
    return length;
  }

  #takePayload(request: PayloadRequest): void {
    while (request.leftBytes > 0 && this.#waitingBytes > 0) {
      const slice = this.#inbox![this.#head]!;
      const end = Math.min(slice.length, this.#headByte + request.leftBytes);
      const taken = end - this.#headByte;
      request.target?.put(request.at, extentOf(slice, this.#headByte, end));
      request.at += taken;
      request.leftBytes -= taken;
      this.#consume(taken);
    }
  }

  #consume(bytes: number): void {
    this.#consumedBytes += bytes;
    this.#waitingBytes -= bytes;
    const inbox = this.#inbox!;
    let left = bytes + this.#headByte;
    while (this.#head < inbox.length && left >= inbox[this.#head]!.length)
      left -= inbox[this.#head++]!.length;
    this.#headByte = left;
    if (this.#head === inbox.length) {
      this.#inbox = undefined;
      this.#head = 0;
    } else if (this.#head >= 64 && this.#head * 2 > inbox.length) {
      inbox.splice(0, this.#head);
      this.#head = 0;
    }
  }
}

/** Wraps plain bytes in an extent, because the receiver may treat any data as payload. */
function extentOf(slice: Slice, from: number, to: number): Extent {
  return slice instanceof Uint8Array ? RealExtent.of(slice.subarray(from, to)) : slice.sub(from, to);
}

function viewOf(length: number): Uint8Array {
  if (length >= SHORT_VIEW_BYTES) return scratch.subarray(0, length);
  shortViews[length] ??= scratch.subarray(0, length);
  return shortViews[length];
}

function poison(view: Uint8Array): void {
  if (view.length > 32) view.fill(POISON);
  else for (let i = 0; i < view.length; i++) view[i] = POISON;
}

function growScratch(length: number): void {
  const grown = new Uint8Array(length * 2);
  grown.set(scratch);
  scratch = grown;
  shortViews = [];
}
