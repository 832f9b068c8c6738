/**
 * Sheds load by answering the peers of large clusters only as fast as this process can afford.
 *
 * Each agent has one report open, and sends the next one when it gets the answer. So an answer that waits here also holds
 * back the next report. Waiting costs nothing and keeps the connection, whereas a timeout would cost a TLS handshake.
 *
 * The pacer releases a slice of answers in each turn of the event loop, and chooses its size so that a turn stays short.
 * Other requests never wait here, so they wait only for the end of the current turn. As in Kubernetes' API Priority and
 * Fairness, the unimportant work waits in a queue, and nothing is refused.
 */
import { MAX_REPORT_DELAY_MS } from '@skep/contract';
import type { Clock, Timer } from '@skep/host';

/** Node accepts one connection in each turn, so this also decides how fast agents can come back after a restart. */
export const TURN_MS = 10;
const PAUSE_MS = 2;
const MAX_SLICE = 100;
/** A shorter wait is normal after a command to all peers. */
const MIN_DELAY_MS = 1_000;

type Release = () => void;

export class Pacer {
  readonly #clock: Pick<Clock, 'now' | 'setTimer'>;
  /** The waiting answers with the time of their arrival, oldest first. The urgent ones may have new commands. */
  readonly #queues = { urgent: new Map<Release, number>(), routine: new Map<Release, number>() };
  #sliceSize = MAX_SLICE;
  #timer: Timer | undefined;
  /** The longest recent wait counts until this time, and shrinks towards it. */
  #delayEndsAtMs = 0;

  constructor(clock: Pick<Clock, 'now' | 'setTimer'>) {
    this.#clock = clock;
  }

  /** Calls `release` when its turn has come. It may be added with both priorities, and is then called once. */
  add(release: Release, priority: 'urgent' | 'routine'): void {
    const queue = this.#queues[priority];
    if (!queue.has(release)) queue.set(release, this.#clock.now());
    this.#timer ??= this.#clock.setTimer(PAUSE_MS, () => this.#releaseSlice());
  }

  delete(release: Release): void {
    this.#queues.urgent.delete(release);
    this.#queues.routine.delete(release);
  }

  /** How late the answers are, in whole seconds as milliseconds. It is 0 unless the process is overloaded. */
  get delayMs(): number {
    const delayMs = Math.max(this.#oldestWaitMs, this.#delayEndsAtMs - this.#clock.now());
    return delayMs < MIN_DELAY_MS ? 0 : Math.min(MAX_REPORT_DELAY_MS, 1_000 * Math.ceil(delayMs / 1_000));
  }

  close(): void {
    this.#timer?.cancel();
  }

  get #oldestWaitMs(): number {
    const nowMs = this.#clock.now();
    const arrivals = Object.values(this.#queues).map((queue) => queue.values().next().value ?? nowMs);
    return nowMs - Math.min(...arrivals);
  }

  #releaseSlice(): void {
    const startMs = this.#clock.now();
    this.#delayEndsAtMs = Math.max(
      this.#delayEndsAtMs,
      startMs + Math.min(MAX_REPORT_DELAY_MS, this.#oldestWaitMs),
    );
    let count = 0;
    for (const queue of Object.values(this.#queues))
      for (const release of queue.keys()) {
        if (count >= this.#sliceSize) break;
        count += 1;
        this.delete(release);
        release();
      }
    this.#timer = undefined;
    if (count === 0) return;
    // The timer fires when the loop has sent these answers, and has read the requests that have arrived meanwhile.
    this.#timer = this.#clock.setTimer(PAUSE_MS, () => {
      const turnMs = Math.max(PAUSE_MS, this.#clock.now() - startMs);
      const isFull = count >= this.#sliceSize;
      if (isFull || turnMs > TURN_MS)
        this.#sliceSize = Math.min(MAX_SLICE, 2 * this.#sliceSize, Math.max(1, (count * TURN_MS) / turnMs));
      this.#releaseSlice();
    });
  }
}
