/**
 * Chooses the number of pending requests for a peer. With too few, the connection idles between responses.
 * With too many, blocks wait in a slow peer's queue although other peers could send them.
 *
 * The depth grows by one per received block, so it doubles each round trip. Once the rate stops keeping up,
 * the depth follows the number of blocks that the peer delivers in `HORIZON_MS`.
 */

const HORIZON_MS = 1_500;
const ADAPT_EVERY_MS = 500;
const MIN_DEPTH = 8;
export const MAX_DEPTH = 1024;
/** Assumed queue size of a peer that announces none (`reqq` in the extension handshake, BEP 10). */
const DEFAULT_QUEUE_SIZE = 250;

export class RequestPipeline {
  #depth = MIN_DEPTH;
  #limit = DEFAULT_QUEUE_SIZE;
  #isGrowing = true;
  #adaptedMs: number;
  #blocks = 0;

  constructor(nowMs: number) {
    this.#adaptedMs = nowMs;
  }

  get depth(): number {
    return this.#depth;
  }

  /** Sets the queue size that the peer announced as `reqq`. */
  setLimit(requests: number): void {
    this.#limit = Math.max(1, Math.min(MAX_DEPTH, requests));
    this.#depth = Math.min(this.#depth, this.#limit);
  }

  blockArrived(nowMs: number): void {
    this.#blocks++;
    if (this.#isGrowing) this.#depth = Math.min(this.#depth + 1, this.#limit);
    const elapsedMs = nowMs - this.#adaptedMs;
    if (elapsedMs < ADAPT_EVERY_MS) return;
    const wanted = Math.ceil((this.#blocks * HORIZON_MS) / elapsedMs);
    if (wanted < this.#depth) this.#isGrowing = false;
    if (!this.#isGrowing) {
      // Move only halfway to the goal, so that one short delay does not drain the pipeline.
      const goal = Math.max(MIN_DEPTH, wanted);
      this.#depth = Math.min(this.#limit, Math.ceil((this.#depth + goal) / 2));
    }
    this.#blocks = 0;
    this.#adaptedMs = nowMs;
  }

  /** Requests one block at a time until the peer delivers again. */
  stalled(): void {
    this.#depth = 1;
    this.#isGrowing = true;
  }
}
