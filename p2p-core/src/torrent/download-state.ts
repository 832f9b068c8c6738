/**
 * The state that `Downloads` keeps for one peer. The peer carries it, because it begins before the transfer does
 * and because a block should not cost a lookup. All other code sees only `DownloadView`.
 */
import { WireError } from '../wire/peer-messages.ts';
import type { PickerPeer } from './picks.ts';
import { RateMeter, type RateReading } from './rate.ts';
import { RequestPipeline } from './request-pipeline.ts';

/** Dropped bytes that are forgiven beyond as many as were of use. */
const MAX_DROPPED_BYTES = 64 * 1024 * 1024;
/** BEP 6 proposes ten. */
export const MAX_ALLOWED_FAST = 128;

/** Read-only, except for two events that can come before the transfer begins. */
export interface DownloadView<P> {
  /** Undefined until the peer joins the transfer. */
  readonly picks: Readonly<Pick<PickerPeer<P>, 'has' | 'interesting'>> | undefined;
  readonly meter: RateReading;
  readonly isSnubbed: boolean;
  readonly lastPayloadMs: number;
  limitRequests(count: number): void;
  /** Throws `WireError` once the peer has sent too many useless bytes. */
  blockDropped(bytes: number): void;
}

export class DownloadState<P> implements DownloadView<P> {
  readonly meter: RateMeter;
  readonly pipeline: RequestPipeline;
  picks: PickerPeer<P> | undefined;
  amInterested = false;
  isSnubbed = false;
  /** The peer announced pieces that we have not considered yet. */
  hasNews = false;
  lastPayloadMs: number;
  /** Start of the wait for the next block. */
  waitingSinceMs: number;
  /** Arrival of the current block's header. */
  blockBegunMs: number;
  #droppedBytes = 0;

  constructor(nowMs: number) {
    this.meter = new RateMeter(nowMs);
    this.pipeline = new RequestPipeline(nowMs);
    this.lastPayloadMs = nowMs;
    this.waitingSinceMs = nowMs;
    this.blockBegunMs = nowMs;
  }

  limitRequests(count: number): void {
    this.pipeline.setLimit(count);
  }

  blockReceived(bytes: number, nowMs: number): void {
    this.meter.add(bytes, nowMs);
    this.waitingSinceMs = nowMs;
    this.lastPayloadMs = nowMs;
    this.isSnubbed = false;
    this.pipeline.blockArrived(nowMs);
  }

  blockDropped(bytes: number): void {
    this.#droppedBytes += bytes;
    if (this.#droppedBytes > this.meter.total + MAX_DROPPED_BYTES)
      throw new WireError('bad-field', 'The peer sends blocks that nobody asked for.');
  }

  snub(nowMs: number): void {
    this.isSnubbed = true;
    this.pipeline.stalled();
    this.waitingSinceMs = nowMs;
  }
}
