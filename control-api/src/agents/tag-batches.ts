/** Decides when new tags enter the commands. Each time, all nodes get new commands and rewrite a file. */
import type { Clock } from '@skep/host';
import { peersTopic, rowsTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';

/** A batch ends when no tag has changed for this long. Larger clusters wait longer, because a batch costs them more. */
const QUIET_MS_PER_NODE = 20;
/** Limits the wait to this many quiet times. Otherwise a tag that keeps changing would hold back all others. */
const MAX_QUIET_TIMES = 4;

export class TagBatches {
  readonly #clock: Clock;
  readonly #wakeups: Wakeups;
  /** The time of the latest change, for each cluster that has an open batch. */
  readonly #changedAtMs = new WeakMap<ClusterRecord, number>();

  constructor(clock: Clock, wakeups: Wakeups) {
    this.#clock = clock;
    this.#wakeups = wakeups;
  }

  /** Call this after a node's new tags have been stored. */
  add(record: ClusterRecord): void {
    const isOpen = this.#changedAtMs.has(record);
    this.#changedAtMs.set(record, this.#clock.now());
    if (!isOpen) void this.#publishLater(record);
  }

  async #publishLater(record: ClusterRecord): Promise<void> {
    const quietMs = QUIET_MS_PER_NODE * record.slots.size;
    const latestMs = this.#clock.now() + MAX_QUIET_TIMES * quietMs;
    const leftMs = () => Math.min(latestMs, this.#changedAtMs.get(record)! + quietMs) - this.#clock.now();
    while (leftMs() > 0 && !this.#wakeups.closed) await this.#wakeups.wait([], Math.ceil(leftMs()));
    this.#changedAtMs.delete(record);
    if (!record.publishTags()) return;
    this.#wakeups.wake(rowsTopic(record.uid));
    this.#wakeups.wakeInSlices(peersTopic(record.uid));
  }
}
