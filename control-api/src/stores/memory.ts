/** An in-memory store and journal for the simulator and tests. Nothing is persisted. */
import type { ClusterEvent } from '@skep/contract';
import { JOURNAL_CAPACITY, type Journal, type JournalHead } from '../ports/journal.ts';
import type { Json, NewEvent, Row, Store, Write } from '../ports/store.ts';
import { encodeCommit } from './encoded-commit.ts';
import { Subscribers } from './subscribers.ts';

interface Log {
  readonly events: ClusterEvent[];
  sequence: number;
  lamport: number;
}

export class MemoryStore implements Store, Journal {
  /** Values are stored as JSON, so that callers cannot mutate them. */
  readonly #rows = new Map<string, { version: number; text: string }>();
  readonly #logs = new Map<string, Log>();
  readonly #subscribers = new Subscribers();

  async get(key: string): Promise<Row | undefined> {
    const row = this.#rows.get(key);
    return row && { key, version: row.version, value: JSON.parse(row.text) as Json };
  }

  async list(prefix: string): Promise<readonly Row[]> {
    const keys = [...this.#rows.keys()].filter((key) => key.startsWith(prefix)).sort();
    return keys.map((key) => {
      const row = this.#rows.get(key)!;
      return { key, version: row.version, value: JSON.parse(row.text) as Json };
    });
  }

  async commit(writes: readonly Write[], events: readonly NewEvent[] = []): Promise<boolean> {
    const encoded = encodeCommit(writes, events);
    const asExpected = encoded.writes.every(
      ({ key, expectedVersion }) => (this.#rows.get(key)?.version ?? 0) === expectedVersion,
    );
    if (!asExpected) return false;
    for (const { key, expectedVersion, text, remove } of encoded.writes) {
      if (remove) this.#rows.delete(key);
      else if (text !== undefined) this.#rows.set(key, { version: expectedVersion + 1, text });
    }
    for (const event of events) this.#append(event);
    this.#subscribers.notify(events);
    return true;
  }

  async head(clusterUid: string): Promise<JournalHead> {
    const { sequence, lamport } = this.#logs.get(clusterUid) ?? { sequence: 0, lamport: 0 };
    return { sequence, lamport };
  }

  async read(clusterUid: string, after: number, limit: number): Promise<readonly ClusterEvent[]> {
    const log = this.#logs.get(clusterUid);
    if (log === undefined) return [];
    const first = log.sequence - log.events.length + 1;
    const start = Math.max(0, after + 1 - first);
    return log.events.slice(start, start + limit);
  }

  subscribe(clusterUid: string, onAppended: () => void): () => void {
    return this.#subscribers.add(clusterUid, onAppended);
  }

  async forget(clusterUid: string): Promise<void> {
    this.#logs.delete(clusterUid);
  }

  #append({ clusterUid, ...event }: NewEvent): void {
    let log = this.#logs.get(clusterUid);
    if (log === undefined) {
      log = { events: [], sequence: 0, lamport: 0 };
      this.#logs.set(clusterUid, log);
    }
    log.sequence += 1;
    log.lamport = Math.max(log.lamport, event.lamport);
    log.events.push({ ...structuredClone(event), sequence: log.sequence });
    // Trim in batches, because shifting the whole array for every event would be slow.
    if (log.events.length > JOURNAL_CAPACITY * 1.1)
      log.events.splice(0, log.events.length - JOURNAL_CAPACITY);
  }
}
