/**
 * The state that `Uploads` keeps for one peer. The peer carries it, so that a request costs no lookup. All other
 * code sees only `UploadView`.
 */
import { RateMeter, type RateReading } from './rate.ts';
import { RequestQueue } from './request-queue.ts';

/** A peer that takes nothing for this long may lose its upload slot. */
const TAKE_MS = 10_000;
/** The same for an unchoked peer that asks for nothing. */
const ASK_MS = 1_000;

export interface UploadView {
  readonly meter: RateReading;
  readonly amChoking: boolean;
  readonly hasRequests: boolean;
  readonly lastPayloadMs: number;
  /** Whether the peer has stopped asking or reading. `hasQueued`: its connection has unsent bytes. */
  takesNothing(hasQueued: boolean, nowMs: number): boolean;
}

export class UploadState implements UploadView {
  readonly meter: RateMeter;
  readonly requests = new RequestQueue();
  amChoking = true;
  lastAskedPiece = -1;
  lastPayloadMs: number;
  /** Payload that had left the send queue at the last `noteTaken`, and the time at which it last grew. */
  #takenBytes = 0;
  #takenMs: number;
  /** The time of the last unchoke or block. */
  #servedMs: number;

  constructor(nowMs: number) {
    this.meter = new RateMeter(nowMs);
    this.lastPayloadMs = nowMs;
    this.#takenMs = nowMs;
    this.#servedMs = nowMs;
  }

  get hasRequests(): boolean {
    return this.requests.length > 0;
  }

  unchoke(nowMs: number): void {
    this.amChoking = false;
    this.#servedMs = nowMs;
  }

  blocksSent(bytes: number, nowMs: number): void {
    this.meter.add(bytes, nowMs);
    this.lastPayloadMs = nowMs;
    this.#servedMs = nowMs;
  }

  noteTaken(queuedBytes: number, nowMs: number): void {
    const takenBytes = this.meter.total - queuedBytes;
    // The peer has nothing to take while it is choked, or while its requests wait for an upload limit.
    const isWaiting = queuedBytes === 0 && (this.amChoking || this.hasRequests);
    if (takenBytes > this.#takenBytes || isWaiting) this.#takenMs = nowMs;
    this.#takenBytes = takenBytes;
  }

  takesNothing(hasQueued: boolean, nowMs: number): boolean {
    if (this.amChoking && !hasQueued) return false;
    const asksNothing = !hasQueued && !this.hasRequests;
    return asksNothing ? nowMs - this.#servedMs > ASK_MS : nowMs - this.#takenMs > TAKE_MS;
  }
}
