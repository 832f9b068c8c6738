/** Derives a cluster's healings from its journal, in the same way as the dashboard. */
import { type ClusterEvent, reporterOf } from '@skep/contract';
import { type Healing, inOrderOfTime, storyOf } from '@skep/contract/events/story';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Journal } from '../ports/journal.ts';

const MAX_EVENTS = 10_000;
/** Reading a page blocks the main thread. */
const PAGE_LENGTH = 100;

/** The events of peers say nothing about healing. */
const isUseful = (event: ClusterEvent) => reporterOf(event) !== 'node';

export class RecentHealings {
  readonly #journal: Journal;
  readonly #clock: Clock;
  /** The result of the previous call, so that the next call reads only newer events. */
  readonly #known = new WeakMap<ClusterRecord, { after: number; events: readonly ClusterEvent[] }>();

  constructor(journal: Journal, clock: Clock) {
    this.#clock = clock;
    this.#journal = journal;
  }

  /** The healings in about the latest 10,000 events, oldest first. Rejects with `StoreError`. */
  async of(record: ClusterRecord): Promise<Healing[]> {
    let { after, events } = this.#known.get(record) ?? { after: 0, events: [] };
    const { sequence } = await this.#journal.head(record.uid);
    after = Math.max(after, sequence - MAX_EVENTS);
    while (after < sequence) {
      const page = await this.#journal.read(record.uid, after, PAGE_LENGTH);
      events = [...events, ...page.filter(isUseful)].slice(-MAX_EVENTS);
      after = page.at(-1)?.sequence ?? sequence;
      if (after < sequence) await sleep(this.#clock, 0);
    }
    this.#known.set(record, { after, events });
    return storyOf(inOrderOfTime(events)).healings;
  }
}
