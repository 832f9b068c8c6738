/**
 * The receiving half of a connection. It passes incoming bytes to the handler, buffers any that the handler
 * does not consume (leftovers), and copies payload directly into its piece.
 */
import type { PieceBuffer, TcpHandler } from '../../host.ts';
import { HostError } from '../../host.ts';
import { PooledPiece } from '../buffers.ts';

const MAX_LEFTOVER_BYTES = 2 * 2 ** 20;
/** An empty buffer for leftovers is kept up to this size. No limit counts its memory. */
const KEPT_BYTES = 32 * 2 ** 10;
/** Space for leftovers at the start of the read buffer, so that they form one view with the new bytes. */
export const HEADROOM = 64 * 2 ** 10;
/** Smaller on Windows, where each socket needs its own read buffer. */
export const READ_BYTES = process.platform === 'win32' ? 2 ** 18 : 2 ** 20;

export class Inbox {
  readonly #handler: TcpHandler;
  readonly #isOpen: () => boolean;
  /** The first `#leftLength` bytes are the leftovers. */
  #left = new Uint8Array(0);
  #leftLength = 0;
  #inHandler = false;
  #payloadLeft = 0;
  #payloadRequested = false;
  #payloadAt = 0;
  #target: PooledPiece | undefined;

  constructor(handler: TcpHandler, isOpen: () => boolean) {
    this.#handler = handler;
    this.#isOpen = isOpen;
  }

  /** Memory that an unfinished message takes. */
  get heldBytes(): number {
    return this.#leftLength === 0 ? 0 : this.#left.length;
  }

  /** Frees the leftovers. Others may refer to a closed connection for long, and no limit counts its memory then. */
  close(): void {
    this.#left = new Uint8Array(0);
    this.#leftLength = 0;
    this.#target = undefined;
  }

  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void {
    if (!this.#inHandler || this.#payloadRequested)
      throw new Error('Call receivePayload only from inside onBytes, and only once');
    if (target !== undefined && !(target instanceof PooledPiece))
      throw new TypeError('the piece belongs to another Host');
    if (!Number.isSafeInteger(length) || length < 0) throw new RangeError(`invalid payload length ${length}`);
    if (target !== undefined && !(targetOffset >= 0 && targetOffset + length <= target.length))
      throw new RangeError(
        `${length} bytes at ${targetOffset} do not fit a piece of ${target.length}; check the block against its piece`,
      );
    this.#payloadRequested = true;
    this.#payloadLeft = length;
    this.#payloadAt = targetOffset;
    this.#target = target;
  }

  /**
   * Processes `length` new bytes at offset HEADROOM in `buffer`. Propagates the handler's exceptions. Throws
   * `too-large` if the leftovers exceed the limit.
   */
  feedRead(buffer: Uint8Array, length: number): void {
    if (this.#leftLength > HEADROOM) {
      this.#appendAndFeed(buffer.subarray(HEADROOM, HEADROOM + length));
      return;
    }
    const start = HEADROOM - this.#leftLength;
    if (this.#leftLength > 0) buffer.set(this.#left.subarray(0, this.#leftLength), start);
    this.#leftLength = 0;
    this.#keep(this.#offer(buffer.subarray(start, HEADROOM + length)));
  }

  /**
   * Appends `bytes` to the leftovers and processes both. Used when the leftovers do not fit into HEADROOM.
   */
  #appendAndFeed(bytes: Uint8Array): void {
    this.#reserve(this.#leftLength + bytes.length);
    this.#left.set(bytes, this.#leftLength);
    const rest = this.#offer(this.#left.subarray(0, this.#leftLength + bytes.length));
    this.#left.copyWithin(0, rest.byteOffset, rest.byteOffset + rest.length);
    this.#leftLength = rest.length;
    this.#checkLeft();
  }

  /** Delivers the leftovers again after input resumes. */
  offerAgain(): void {
    this.#appendAndFeed(new Uint8Array(0));
  }

  /** Passes `view` to the handler or the requested payload until neither consumes more. Returns the rest. */
  #offer(view: Uint8Array): Uint8Array {
    let at = 0;
    while (this.#isOpen()) {
      if (this.#payloadRequested) {
        at += this.#takePayload(view, at);
        if (this.#payloadLeft > 0) break;
        this.#payloadRequested = false;
        this.#target = undefined;
        this.#handler.onPayload?.();
        continue;
      }
      if (at === view.length) break;
      at += this.#callOnBytes(at === 0 ? view : view.subarray(at));
      if (!this.#payloadRequested) break;
    }
    return view.subarray(at);
  }

  #callOnBytes(view: Uint8Array): number {
    this.#inHandler = true;
    try {
      const consumed = this.#handler.onBytes(view);
      if (!(consumed >= 0 && consumed <= view.length && Number.isInteger(consumed)))
        throw new RangeError(`onBytes returned ${consumed} for a view of ${view.length} bytes`);
      return consumed;
    } finally {
      this.#inHandler = false;
    }
  }

  #takePayload(view: Uint8Array, at: number): number {
    const length = Math.min(this.#payloadLeft, view.length - at);
    if (this.#target !== undefined && !this.#target.released && length > 0)
      // `Buffer.copy` is twice as fast as `Uint8Array.set`, which uses atomic operations on shared memory.
      Buffer.prototype.copy.call(view, this.#target.bytes, this.#payloadAt, at, at + length);
    this.#payloadAt += length;
    this.#payloadLeft -= length;
    return length;
  }

  #keep(rest: Uint8Array): void {
    if (rest.length > 0) {
      this.#reserve(rest.length);
      this.#left.set(rest);
    }
    this.#leftLength = rest.length;
    this.#checkLeft();
  }

  #checkLeft(): void {
    if (this.#leftLength > MAX_LEFTOVER_BYTES)
      throw new HostError(
        'too-large',
        `the peer sent more than ${MAX_LEFTOVER_BYTES} bytes without completing a message`,
      );
    // Large messages are rare, so free the large buffer.
    if (this.#leftLength === 0 && this.#left.length > KEPT_BYTES) this.#left = new Uint8Array(0);
  }

  #reserve(length: number): void {
    if (this.#left.length >= length) return;
    const grown = new Uint8Array(Math.max(256, 2 ** Math.ceil(Math.log2(length))));
    grown.set(this.#left.subarray(0, this.#leftLength));
    this.#left = grown;
  }
}
