/**
 * The state that `Downloads` keeps for one peer. It is stored on the peer because it is needed before the
 * transfer starts, and to avoid a lookup for each block. All other code sees only `DownloadView`.
 */
import { WireError } from '../../wire/peer-messages.ts';
import { RateMeter, type RateReading } from '../rate.ts';
import type { PickerPeer } from './picks.ts';
import { RequestPipeline } from './request-pipeline.ts';

/** A peer is disconnected when its discarded bytes exceed its useful bytes by this much. */
const MAX_DROPPED_BYTES = 64 * 1024 * 1024;
/** Max number of allowed-fast pieces kept per peer. BEP 6 suggests sending ten. */
export const MAX_ALLOWED_FAST = 128;

/**
 * The part of `DownloadState` for code outside `Downloads`. Only its two methods change the state; they may
 * be called before the transfer begins.
 */
export interface DownloadView<P> {
  /** Undefined until the peer joins the transfer. */
  readonly picks: Readonly<Pick<PickerPeer<P>, 'has' | 'interesting' | 'isChoking'>> | undefined;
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
  /** The peer announced pieces or unchoked us, and we have not searched for requests yet. */
  hasNewPieces = false;
  lastPayloadMs: number;
  /** Start of the wait for the next block. */
  waitingSinceMs: number;
  /**
   * How long we had waited for a block when the peer last choked or rejected us. The wait goes on with the next
   * request. Otherwise the peer could restart its timeout for ever.
   */
  waitedMs = 0;
  /** The time at which the current block's header arrived. */
  blockBegunMs: number;
  #droppedBytes = 0;

  constructor(nowMs: number) {
    this.meter = new RateMeter(nowMs);
    this.pipeline = new RequestPipeline();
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
    this.waitedMs = 0;
    this.lastPayloadMs = nowMs;
    this.isSnubbed = false;
    this.pipeline.blockArrived(nowMs);
  }

  blockDropped(bytes: number): void {
    this.#droppedBytes += bytes;
    if (this.#droppedBytes > this.meter.total + MAX_DROPPED_BYTES)
      throw new WireError('bad-field', 'The peer sent too many unrequested blocks.');
  }

  snub(nowMs: number): void {
    this.isSnubbed = true;
    this.pipeline.stalled();
    this.waitedMs = 0;
    this.waitingSinceMs = nowMs;
  }
}
