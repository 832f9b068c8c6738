/** Spreads the announces of a node's torrents over time, so that thousands of them do not flood a tracker. */
import type { Clock } from '@skep/host';
import { Semaphore, sleep, TokenBucket } from '@skep/host/timing';

const MAX_PENDING = 8;
const rate = { perSecond: 20, burst: 50 };
/** An announce counts as pending for at most this long. Otherwise a dead tracker would hold its queue for hours. */
const PENDING_MS = 5_000;

/** Idle and active torrents have a queue each, and together they stay below libtorrent's 50. */
const MAX_PENDING_FINAL = 24;
/** Max wait of a final announce. The seedbox has 30 s to shut down. */
const MAX_FINAL_WAIT_MS = 20_000;

export class AnnounceLimit {
  readonly #clock: Clock;
  readonly #queues = new Map<string, { readonly pending: Semaphore; readonly bucket: TokenBucket }>();

  readonly #finalQueues = new Map<string, { readonly pending: Semaphore; answeredMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Like `run`, but faster, because the node waits for these announces before it exits. `send` resolves with whether
   * the tracker answered. Gives up when the tracker has answered none for `patienceMs`, and then returns false.
   */
  runFinal(key: string, patienceMs: number, send: () => Promise<boolean>): Promise<boolean> {
    const clock = this.#clock;
    const queue = this.#finalQueues.get(key) ?? {
      pending: new Semaphore(MAX_PENDING_FINAL),
      answeredMs: -Infinity,
    };
    this.#finalQueues.set(key, queue);
    const queuedMs = clock.now();
    return queue.pending.run(async () => {
      const giveUpMs = Math.min(
        Math.max(queuedMs, queue.answeredMs) + patienceMs,
        queuedMs + MAX_FINAL_WAIT_MS,
      );
      const hasAnswered = clock.now() < giveUpMs && (await send());
      if (hasAnswered) queue.answeredMs = clock.now();
      return hasAnswered;
    });
  }

  /** Calls `send` when the queue named `key` has room. Resolves with undefined if `isWanted` is false by then. */
  run<T>(key: string, isWanted: () => boolean, send: () => Promise<T>): Promise<T | undefined> {
    const clock = this.#clock;
    if (!this.#queues.has(key))
      this.#queues.set(key, {
        pending: new Semaphore(MAX_PENDING),
        bucket: new TokenBucket(rate, clock.now()),
      });
    const { pending, bucket } = this.#queues.get(key)!;
    return new Promise((resolve) => {
      void pending.run(async () => {
        while (isWanted() && !bucket.trySpend(1, clock.now()))
          await sleep(clock, bucket.waitMs(1, clock.now()));
        if (!isWanted()) return resolve(undefined);
        const sent = send();
        resolve(sent);
        const late = Promise.withResolvers<void>();
        const timer = clock.setTimer(PENDING_MS, late.resolve);
        await Promise.race([sent.catch(() => undefined), late.promise]);
        timer.cancel();
      });
    });
  }
}
