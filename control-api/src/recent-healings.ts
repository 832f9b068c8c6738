/** Derives a cluster's healings from its journal, in the same way as the dashboard. */
import type { ClusterEvent } from '@skep/contract';
import { type Healing, storyOf } from '@skep/contract/story';
import type { ClusterRecord } from './cluster-record.ts';
import type { Journal } from './ports/journal.ts';

const maxEvents = 10_000;

export class RecentHealings {
  readonly #journal: Journal;
  /** The events of the previous call, so that the next call reads only newer ones. */
  readonly #events = new WeakMap<ClusterRecord, readonly ClusterEvent[]>();

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** The healings in the latest 10,000 events, oldest first. Rejects with `StoreError`. */
  async of(record: ClusterRecord): Promise<Healing[]> {
    const known = this.#events.get(record) ?? [];
    const { sequence } = await this.#journal.head(record.uid);
    const after = Math.max(known.at(-1)?.sequence ?? 0, sequence - maxEvents);
    const events = [...known, ...(await this.#journal.read(record.uid, after, maxEvents))].slice(-maxEvents);
    this.#events.set(record, events);
    const timed = events.map((event) => ({ ...event, atMs: event.happenedAtMs ?? event.atMs }));
    return storyOf(timed.sort((one, other) => one.atMs - other.atMs)).healings;
  }
}
