/** Lets tasks wait for changes by topic. Wakeups are batched, so a burst of changes wakes each task once. */
import type { MachineId } from '@skep/contract';
import type { Clock, Timer } from '@skep/host';
import { Pacer } from './pacer.ts';

const BATCH_MS = 2;
const VIEW_PREFIX = 'view/';

interface Batch {
  readonly topics: Set<string>;
  timer?: Timer | undefined;
}

export class Wakeups {
  readonly pacer: Pacer;
  readonly #clock: Clock;
  readonly #waiting = new Map<string, Set<() => void>>();
  /** Viewers have their own batch. Otherwise they would change when agents are woken, and so a simulated run. */
  readonly #viewBatch: Batch = { topics: new Set() };
  readonly #otherBatch: Batch = { topics: new Set() };
  #closed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.pacer = new Pacer(clock);
  }

  /** Resolves on a wakeup of any of the topics, on timeout, on abort, or on `close`. A paced timeout can come late. */
  wait(topics: readonly string[], timeoutMs: number, signal?: AbortSignal, isPaced = false): Promise<void> {
    if (this.#closed || timeoutMs <= 0 || signal?.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        timer?.cancel();
        this.pacer.delete(done);
        signal?.removeEventListener('abort', done);
        for (const topic of topics) this.#leave(topic, done);
        resolve();
      };
      const onTimeout = isPaced ? () => this.pacer.add(done, 'routine') : done;
      const timer = Number.isFinite(timeoutMs) ? this.#clock.setTimer(timeoutMs, onTimeout) : undefined;
      signal?.addEventListener('abort', done);
      for (const topic of topics) {
        const known = this.#waiting.get(topic);
        if (known === undefined) this.#waiting.set(topic, new Set([done]));
        else known.add(done);
      }
    });
  }

  /** Wakes the topic's waiters after a short batching delay. */
  wake(topic: string): void {
    if (!this.#waiting.has(topic)) return;
    const batch = topic.startsWith(VIEW_PREFIX) ? this.#viewBatch : this.#otherBatch;
    batch.topics.add(topic);
    batch.timer ??= this.#clock.setTimer(BATCH_MS, () => {
      batch.timer = undefined;
      const topics = [...batch.topics];
      batch.topics.clear();
      for (const woken of topics) for (const done of [...(this.#waiting.get(woken) ?? [])]) done();
    });
  }

  /**
   * Wakes the topic's waiters a few at a time. Thousands of responses at once, and the reports that follow them,
   * would delay the ring's requests until the leader loses its lease.
   */
  wakeInSlices(topic: string): void {
    for (const done of this.#waiting.get(topic) ?? []) this.pacer.add(done, 'urgent');
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Releases all waiters. Later calls to `wait` resolve immediately. */
  close(): void {
    this.#closed = true;
    this.pacer.close();
    for (const { timer } of [this.#viewBatch, this.#otherBatch]) timer?.cancel();
    for (const waiting of [...this.#waiting.values()]) for (const done of [...waiting]) done();
  }

  #leave(topic: string, done: () => void): void {
    const waiting = this.#waiting.get(topic);
    waiting?.delete(done);
    if (waiting?.size === 0) this.#waiting.delete(topic);
  }
}

/** A cluster's rows changed. */
export const rowsTopic = (clusterUid: string): string => `rows/${clusterUid}`;
/** The commands of a large cluster's peers may have changed. */
export const peersTopic = (clusterUid: string): string => `peers/${clusterUid}`;
/** The list of silent machines changed. */
export const silenceTopic = (clusterUid: string): string => `silence/${clusterUid}`;
/** A cluster's rows changed, or one of its nodes reported. */
export const viewTopic = (clusterUid: string): string => VIEW_PREFIX + clusterUid;
/** A machine's pending long poll may have to end. */
export const machineTopic = (clusterUid: string, { slot, generation }: MachineId): string =>
  `${clusterUid}/${slot}@${generation}`;
