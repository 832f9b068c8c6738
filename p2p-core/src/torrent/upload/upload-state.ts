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
  /** The policy has chosen not to serve the peer's next request yet. */
  isHeldBack = false;
  /** The size of the last block in usual blocks, minus one. */
  extraBlocks = 0;
  /** How long the last blocks may wait unseen in the kernel's send buffer. */
  drainMs = 0;
  lastAskedPiece = -1;
  lastBlock: Block | undefined;
  /** The piece that the peer may finish while it is choked, and the bytes that it may still ask for. */
  unfinished: { readonly index: number; bytes: number } | undefined;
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
    this.drainMs = 0;
    this.#servedMs = nowMs;
  }

  /** Returns whether the block belongs to `unfinished`, and counts it. */
  continuesPiece({ index, length }: Block): boolean {
    if (this.unfinished?.index !== index || this.unfinished.bytes < length) return false;
    this.unfinished.bytes -= length;
    return true;
  }

  blocksSent(bytes: number, nowMs: number): void {
    this.meter.add(bytes, nowMs);
    this.lastPayloadMs = nowMs;
    this.#servedMs = nowMs;
    this.isHeldBack = false;
  }

  trackReads(queuedBytes: number, nowMs: number): void {
    const readBytes = this.meter.total - queuedBytes;
    // Only the time with unread data counts. Otherwise a peer would still look idle when it resumes.
    if (readBytes > this.#readBytes || queuedBytes === 0) this.#readMs = nowMs;
    this.#readBytes = readBytes;
  }

  isUploadIdle(hasQueued: boolean, nowMs: number): boolean {
    if (this.amChoking && !hasQueued) return false;
    const asksNothing = !hasQueued && (!this.hasRequests || this.isHeldBack);
    if (!asksNothing) return nowMs - this.#readMs > READ_IDLE_MS;
    const drainMs = this.isHeldBack ? 0 : Math.min(READ_IDLE_MS, this.drainMs);
    return nowMs - this.#servedMs > Math.max(REQUEST_IDLE_MS, drainMs);
  }
}
