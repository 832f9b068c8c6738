/**
 * The receiving half of a shaped connection. It limits the download rate by holding input on the inner
 * connection, so it copies no data.
 *
 * It calls `onPayload` after the whole payload has crossed the link. It delivers other bytes one chunk at a
 * time, and waits for each chunk's transfer time before it delivers the next.
 */
import type { TcpHandler } from '../host.ts';
import { type Flow, type Link, streamWireBytes } from './link.ts';

/** The receiver's view of its connection. */
export interface ReceiverSource {
  readonly handler: TcpHandler;
  /** Calls the handler's `onPayload`. Never throws. */
  payloadCrossed(): void;
  /** Input is held while bytes cross the link. */
  holdForLink(isHeld: boolean): void;
}

/** Maximum number of bytes delivered before their transfer time has passed. */
const MAX_BURST_BYTES = 16_384;

export class StreamReceiver implements Flow {
  readonly #link: Link;
  readonly #source: ReceiverSource;
  /** Bytes that the handler has seen but not consumed. They already count against the rate limit. */
  #seenBytes = 0;
  #payloadRequested: number | undefined;
  /** Bytes of the requested payload that are not included in `#seenBytes`. */
  #payloadBytes = 0;
  #isPayloadPending = false;
  /** Bytes that have not crossed the link yet. */
  #pendingBytes = 0;
  /** Whether to call the handler even if there are no new bytes. */
  #shouldRedeliver = false;

  constructor(components: { link: Link; source: ReceiverSource }) {
    this.#link = components.link;
    this.#source = components.source;
  }

  onBytes(view: Uint8Array): number {
    const isLimited = this.#link.isLimited;
    if (!isLimited && this.#seenBytes === 0) {
      const consumed = this.#source.handler.onBytes(view);
      this.#payloadBytes = this.#payloadRequested ?? 0;
      this.#payloadRequested = undefined;
      return consumed;
    }
    // The handler has already seen all these bytes. Wait for more.
    if (view.length === this.#seenBytes && !this.#shouldRedeliver) return 0;
    const shownBytes = isLimited ? Math.min(view.length, this.#seenBytes + MAX_BURST_BYTES) : view.length;
    const freshBytes = shownBytes - this.#seenBytes;
    this.#shouldRedeliver = false;
    const consumed = this.#source.handler.onBytes(view.subarray(0, shownBytes));
    this.#seenBytes = shownBytes - consumed;
    const asked = this.#payloadRequested;
    this.#payloadRequested = undefined;
    if (asked !== undefined) this.#shouldRedeliver = true;
    if (isLimited) this.#pendingBytes += freshBytes;
    if (asked !== undefined) {
      this.#payloadBytes = Math.max(0, asked - this.#seenBytes);
      this.#seenBytes = Math.max(0, this.#seenBytes - asked);
    } else if (this.#pendingBytes > 0) {
      this.#startTransfer();
    }
    return consumed;
  }

  /** Allows unconsumed bytes to be delivered again, after the handler resumes input. */
  offerAgain(): void {
    this.#shouldRedeliver = true;
  }

  /** Records a `receivePayload` call by the handler. */
  payloadRequested(length: number): void {
    this.#payloadRequested = length;
  }

  onPayload(): void {
    if (!this.#link.isLimited) return void this.#source.handler.onPayload?.();
    this.#pendingBytes += this.#payloadBytes;
    this.#isPayloadPending = true;
    this.#startTransfer();
  }

  stop(): void {
    this.#link.leave(this);
    this.#pendingBytes = 0;
    this.#isPayloadPending = false;
  }

  begin(maxBytes: number): number {
    const bytes = Math.min(maxBytes, this.#pendingBytes);
    this.#pendingBytes -= bytes;
    return streamWireBytes(bytes);
  }

  crossed(): void {
    if (this.#pendingBytes > 0) return void this.#link.enter(this);
    this.#finishTransfer();
  }

  #startTransfer(): void {
    if (this.#pendingBytes === 0) return void this.#finishTransfer();
    this.#source.holdForLink(true);
    this.#link.enter(this);
  }

  #finishTransfer(): void {
    if (this.#isPayloadPending) {
      this.#isPayloadPending = false;
      this.#source.payloadCrossed();
    }
    this.#source.holdForLink(false);
  }
}
