/**
 * The state that `Uploads` keeps for one peer. It is stored on the peer to avoid a lookup for each request.
 * All other code sees only `UploadView`.
 */
import type { Block } from '../../wire/peer-messages.ts';
import { type RateLimit, RateMeter, type RateReading } from '../rate.ts';
import { RequestQueue } from './request-queue.ts';

/** A peer that reads no data for this long is idle, and may lose its upload slot. */
const READ_IDLE_MS = 10_000;
/** An unchoked peer that requests nothing for this long is also idle. */
const REQUEST_IDLE_MS = 1_000;

export interface UploadView {
  readonly meter: RateReading;
  readonly amChoking: boolean;
  readonly hasRequests: boolean;
  readonly lastPayloadMs: number;
  /**
   * Whether the peer has stopped requesting or reading. `hasQueued` means that we have unsent bytes for it.
   */
  isUploadIdle(hasQueued: boolean, nowMs: number): boolean;
}

export class UploadState implements UploadView {
  readonly meter: RateMeter;
  readonly requests = new RequestQueue();
  amChoking = true;
  lastAskedPiece = -1;
  lastBlock: Block | undefined;
  /** The piece that the peer may finish while it is choked, and the bytes that it may still ask for. */
  rest: { readonly index: number; bytes: number } | undefined;
  /** The limit that the choke policy has set for this peer. */
  limit: RateLimit | undefined;
  lastPayloadMs: number;
  /** Payload that had left the send queue at the last `trackReads`, and when the peer last kept up. */
  #readBytes = 0;
  #readMs: number;
  /** The time of the last unchoke or block. */
  #servedMs: number;

  constructor(nowMs: number) {
    this.meter = new RateMeter(nowMs);
    this.lastPayloadMs = nowMs;
    this.#readMs = nowMs;
    this.#servedMs = nowMs;
  }

  get hasRequests(): boolean {
    return this.requests.length > 0;
  }

  unchoke(nowMs: number): void {
    this.amChoking = false;
    this.#servedMs = nowMs;
  }

  /** Returns whether the block belongs to `rest`, and counts it. */
  takeRest({ index, length }: Block): boolean {
    if (this.rest?.index !== index || this.rest.bytes < length) return false;
    this.rest.bytes -= length;
    return true;
  }

  blocksSent(bytes: number, nowMs: number): void {
    this.meter.add(bytes, nowMs);
    this.lastPayloadMs = nowMs;
    this.#servedMs = nowMs;
  }

  trackReads(queuedBytes: number, nowMs: number): void {
    const readBytes = this.meter.total - queuedBytes;
    // Only the time with unread data counts. Otherwise a peer would still look idle when it ends a rest.
    if (readBytes > this.#readBytes || queuedBytes === 0) this.#readMs = nowMs;
    this.#readBytes = readBytes;
  }

  isUploadIdle(hasQueued: boolean, nowMs: number): boolean {
    if (this.amChoking && !hasQueued) return false;
    const asksNothing = !hasQueued && !this.hasRequests;
    return asksNothing ? nowMs - this.#servedMs > REQUEST_IDLE_MS : nowMs - this.#readMs > READ_IDLE_MS;
  }
}
