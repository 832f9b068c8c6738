/**
 * Keeps all clusters in memory. Each update makes a decision, commits it to the store, then applies it.
 *
 * Decisions for one cluster run in sequence, so they can conflict only with another process that shares the
 * store. After a conflict, the rows are reloaded and the decision is retried.
 */
import { BASE_FORMAT } from '@skep/contract';
import type { Clock, Host } from '@skep/host';
import { KeyedQueue, sleep } from '@skep/host/timing';
import { maxLamportTimeAtAge } from '@skep/p2p-core/ring';
import { TURN_MS } from '../basics/pacer.ts';
import {
  type ClusterState,
  type Decided,
  type DecidedEvent,
  type Decision,
  isPeerOfLargeCluster,
  MAX_CHANGES,
} from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { machineKey, SINGLE } from '../decisions/state/rows.ts';
import type { Journal } from '../ports/journal.ts';
import { type NewEvent, type Row, type Store, StoreError, type Write } from '../ports/store.ts';
import { markCreated, markCreating, markDeleted, sweepLeftovers } from './cluster-leftovers.ts';
import { ClusterRecord } from './cluster-record.ts';
import { currentUidOf, listNameRows } from './stored-rows.ts';

const MAX_ATTEMPTS = 20;
/** With a shared store, rows older than this are reloaded before a request is rejected. */
const FRESH_MS = 1_000;

export interface ClustersOptions {
  /** Whether other processes may write to the store. @default false */
  readonly isShared?: boolean;
}

export class Clusters {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #journal: Journal;
  readonly #records = new Map<string, ClusterRecord>();
  readonly #queue = new KeyedQueue();
  readonly #peerQueue = new KeyedQueue();
  /** The time that the decisions of that queue have taken since its last pause. */
  #peerWorkMs = 0;
  readonly #stale = new Set<ClusterRecord>();
  readonly #readAtMs = new WeakMap<ClusterRecord, number>();
  readonly #isShared: boolean;
  readonly #listeners = new Set<(record: ClusterRecord) => void>();
  #wallOriginMs: number;

  constructor(
    components: { host: Host; store: Store; journal: Journal },
    { isShared = false }: ClustersOptions = {},
  ) {
    this.#isShared = isShared;
    this.#clock = components.host.clock;
    this.#store = components.store;
    this.#journal = components.journal;
    this.#wallOriginMs = this.#clock.wallTime() - this.#clock.now();
  }

  /**
   * Whole milliseconds since the Unix epoch. Starts from the wall clock and is monotonic, even across
   * restarts. Otherwise, setting the wall clock back would extend leases, budgets and back-offs.
   */
  now(): number {
    return Math.floor(this.#wallOriginMs + this.#clock.now());
  }

  /** Reads everything from the store. Rejects with `StoreError` or `UnreadableData`. */
  async load(): Promise<void> {
    for (const row of await listNameRows(this.#store)) {
      const record = new ClusterRecord(currentUidOf(row));
      await this.#reload(record);
      if (record.ended) continue;
      this.#records.set(record.about.name, record);
      this.#wallOriginMs += Math.max(0, newestTime(record) - this.now());
    }
  }

  byName(name: string): ClusterRecord | undefined {
    return this.#records.get(name);
  }

  all(): readonly ClusterRecord[] {
    return [...this.#records.values()];
  }

  /** Calls `listener` after every commit. Returns a function that unsubscribes. */
  onChange(listener: (record: ClusterRecord) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Creates a cluster atomically. Rejects with ProblemError `cluster-exists`. */
  async create(name: string, uid: string, decision: Decided<undefined>): Promise<ClusterRecord> {
    const record = new ClusterRecord(uid);
    let committed: boolean;
    try {
      committed = await this.#commitCreation(record, name, decision);
    } catch (error) {
      this.#stale.delete(record);
      // The commit may have succeeded although its response was lost. If so, adopt the cluster.
      const found = await this.#adopt(name);
      if (found?.uid === uid) return found;
      throw error;
    }
    if (!committed) {
      const found = await this.#adopt(name);
      // If the name is still free, creation took so long that a sweep treated it as abandoned and began to
      // remove its rows. See `creationTimeoutMs` in cluster-leftovers.ts.
      if (found === undefined) throw new StoreError(`creating ${name} timed out`);
      throw new ProblemError({
        code: 'cluster-exists',
        detail: `Cluster ${name} already exists. Delete it or choose another name.`,
      });
    }
    this.#records.set(name, record);
    this.#notify(record);
    return record;
  }

  /** Uses one commit if the rows fit. Otherwise writes batches, with the `about` and name rows last. */
  async #commitCreation(record: ClusterRecord, name: string, decision: Decided<undefined>): Promise<boolean> {
    const { uid } = record;
    const changes = decision.changes ?? [];
    const named = { key: `name/${name}`, expectedVersion: 0, put: { uid, format: formatIn(decision) } };
    if (changes.length <= MAX_CHANGES) return this.#commit(record, name, decision, [named]);
    const last = changes.filter(({ table }) => table === 'about');
    const before = changes.filter(({ table }) => table !== 'about');
    if (!(await this.#store.commit([markCreating(uid, name, this.now())]))) return false;
    for (let first = 0; first < before.length; first += MAX_CHANGES) {
      const batch = { answer: undefined, changes: before.slice(first, first + MAX_CHANGES) };
      if (!(await this.#commit(record, name, batch, []))) return false;
    }
    return this.#commit(record, name, { ...decision, changes: last }, [named, markCreated(uid)]);
  }

  /** Loads the named cluster from the store, if it exists. */
  async #adopt(name: string): Promise<ClusterRecord | undefined> {
    const row = await this.#store.get(`name/${name}`);
    const known = this.#records.get(name);
    if (row === undefined || known !== undefined) return known;
    const record = new ClusterRecord(currentUidOf(row));
    await this.#reload(record);
    if (record.ended) return undefined;
    this.#records.set(name, record);
    this.#notify(record);
    return record;
  }

  /**
   * Makes a decision, commits it and returns its answer. Rejects with StoreError if the store fails, or with
   * ProblemError if the decision is a refusal. The events of a refusal are still recorded.
   */
  transact<A>(record: ClusterRecord, decide: (state: ClusterState, now: number) => Decision<A>): Promise<A> {
    return this.#queue.run(record.uid, async () => {
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
        if (this.#stale.has(record)) await this.#reload(record);
        if (record.ended) throw gone(record);
        const decision = decide(record, this.now());
        if ('refusal' in decision && !decision.isFinal && this.#mayBeOutdated(record)) {
          // A refusal usually writes nothing, so compare-and-set cannot detect that it used stale rows.
          await this.#reload(record);
          continue;
        }
        const raisesFormat = formatIn(decision) > (record.about.format ?? BASE_FORMAT);
        const extra = raisesFormat ? [await this.#nameWrite(record, formatIn(decision))] : [];
        if (await this.#commit(record, record.about.name, decision, extra)) {
          if ((decision.events?.length ?? 0) > 0 || 'changes' in decision) this.#notify(record);
          if ('refusal' in decision) throw new ProblemError(decision.refusal);
          return decision.answer;
        }
        this.#stale.add(record);
      }
      throw new StoreError('too many conflicting writes to the store');
    });
  }

  /** An earlier release reads the format in the name row, so that must change in the same commit as the row `about`. */
  async #nameWrite({ about, uid }: ClusterRecord, format: number): Promise<Write> {
    const key = `name/${about.name}`;
    const row = await this.#store.get(key);
    return { key, expectedVersion: row?.version ?? 0, put: { ...Object(row?.value), uid, format } };
  }

  /**
   * Like `transact`, for a decision about one machine. Those about the peers of a large cluster come by the thousand, so they
   * have a lower priority. Only one of each `kind` is in the cluster's queue at a time, and they let the event loop turn.
   */
  transactFor<A>(
    record: ClusterRecord,
    machine: { slot: string },
    kind: 'launch' | 'join' | 'report',
    decide: (state: ClusterState, now: number) => Decision<A>,
  ): Promise<A> {
    if (!isPeerOfLargeCluster(record, machine)) return this.transact(record, decide);
    return this.#peerQueue.run(`${record.uid} ${kind}`, async () => {
      // SQLite's commits are synchronous. Without this pause, no request would be read until the queue is empty.
      if (this.#peerWorkMs >= TURN_MS) {
        await sleep(this.#clock, 0);
        this.#peerWorkMs = 0;
      }
      const startMs = this.#clock.now();
      return this.transact(record, decide).finally(() => {
        this.#peerWorkMs += this.#clock.now() - startMs;
      });
    });
  }

  /** Reloads all clusters to pick up changes by another process. Rejects with StoreError. */
  async refresh(): Promise<void> {
    await Promise.all(this.all().map((record) => this.#queue.run(record.uid, () => this.#reload(record))));
  }

  #mayBeOutdated(record: ClusterRecord): boolean {
    return (
      this.#isShared &&
      this.#clock.now() - (this.#readAtMs.get(record) ?? Number.NEGATIVE_INFINITY) > FRESH_MS
    );
  }

  /**
   * Deletes a cluster in one commit. `sweep` removes its other rows and its journal later, so that event
   * streams can still read the last event.
   */
  end(record: ClusterRecord): Promise<void> {
    return this.#queue.run(record.uid, async () => {
      // An earlier attempt may have succeeded although its response was lost.
      if (this.#stale.has(record)) await this.#reload(record);
      if (record.ended) return;
      const { name } = record.about;
      const nameKey = `name/${name}`;
      const nameRow = await this.#store.get(nameKey);
      const aboutKey = record.key('about', SINGLE);
      const decision: Decision<undefined> = {
        answer: undefined,
        events: [{ kind: 'cluster-deleted' as const, data: {} }],
      };
      const committed = await this.#commit(record, name, decision, [
        { key: aboutKey, expectedVersion: record.version(aboutKey), remove: true },
        { key: nameKey, expectedVersion: nameRow?.version ?? 0, remove: true },
        markDeleted(record.uid, name),
      ]);
      if (!committed) {
        this.#stale.add(record);
        throw new StoreError(`${name} changed while it was being deleted`);
      }
      record.ended = true;
      this.#records.delete(name);
      this.#notify(record);
    });
  }

  /** Removes the rows of deleted and partly created clusters. */
  sweep(): Promise<void> {
    return sweepLeftovers({ store: this.#store, journal: this.#journal }, this.now());
  }

  /** Advances the Lamport clock for a received message. `seen` is the message's timestamp, if any. */
  receiveLamport(record: ClusterRecord, seen: number | undefined): void {
    if (seen !== undefined) this.mergeLamport(record, seen);
    record.lamport += 1;
  }

  /** Returns the Lamport timestamp for an outgoing message. */
  sendLamport(record: ClusterRecord): number {
    record.lamport += 1;
    return record.lamport;
  }

  /** Merges a received Lamport time. Ignores values that are impossibly high for the cluster's age. */
  mergeLamport(record: ClusterRecord, lamport: number): void {
    const max = maxLamportTimeAtAge(this.now() - record.about.createdAtMs);
    if (lamport > record.lamport && lamport <= max) record.lamport = lamport;
  }

  /** Returns false and changes nothing if a row version conflicts. */
  async #commit(
    record: ClusterRecord,
    name: string,
    decision: Decision<unknown>,
    extra: readonly Write[],
  ): Promise<boolean> {
    const changes = 'changes' in decision ? (decision.changes ?? []) : [];
    const decided = decision.events ?? [];
    if (changes.length + decided.length + extra.length === 0) return true;
    const writes = changes.map((change) => record.writeOf(change));
    const written = new Set([...writes, ...extra].map(({ key }) => key));
    // Always guard `about`, so that the commit fails if another process has deleted the cluster.
    const guards = new Set(['about' as const, ...('guards' in decision ? (decision.guards ?? []) : [])]);
    for (const table of guards) {
      const key = record.key(table, SINGLE);
      if (!written.has(key)) writes.push({ key, expectedVersion: record.version(key) });
    }
    const events = decided.map((event) => this.#stamp(record, name, event));
    try {
      if (!(await this.#store.commit([...writes, ...extra], events))) return false;
    } catch (error) {
      if (error instanceof RangeError) throw new ProblemError({ code: 'too-large', detail: error.message });
      this.#stale.add(record);
      throw error;
    }
    for (const change of changes) record.apply(change);
    return true;
  }

  #stamp(record: ClusterRecord, name: string, event: DecidedEvent): NewEvent {
    if (event.lamport === undefined) record.lamport += 1;
    else this.mergeLamport(record, event.lamport);
    return {
      ...event,
      clusterUid: record.uid,
      cluster: name,
      atMs: this.now(),
      // Do not store a time that `mergeLamport` ignored: a restart restores the clock from the journal.
      lamport: Math.min(event.lamport ?? record.lamport, record.lamport),
    };
  }

  async #reload(record: ClusterRecord): Promise<void> {
    const rows = await this.#readConsistent(record);
    const { lamport } = await this.#journal.head(record.uid);
    this.#stale.delete(record);
    this.#readAtMs.set(record, this.#clock.now());
    const aboutKey = record.key('about', SINGLE);
    if (!rows.some(({ key }) => key === aboutKey)) {
      record.ended = true;
      for (const [name, known] of this.#records) if (known === record) this.#records.delete(name);
      this.#notify(record);
      return;
    }
    record.load(rows);
    record.lamport = Math.max(record.lamport, lamport);
    this.#notify(record);
  }

  /**
   * Reads a cluster's rows, and retries until slots and machines are consistent. The store may list rows in
   * pages, and another process may replace a machine between two pages.
   */
  async #readConsistent({ uid }: ClusterRecord): Promise<readonly Row[]> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const rows = await this.#store.list(ClusterRecord.prefix(uid));
      if (!this.#isShared || isConsistent(uid, rows)) return rows;
    }
    throw new StoreError('the store changes faster than it can be read');
  }

  #notify(record: ClusterRecord): void {
    for (const listener of [...this.#listeners]) listener(record);
  }
}

/** The format that a decision writes into the row `about`, or else the lowest one. */
function formatIn(decision: Decision<unknown>): number {
  const change =
    'changes' in decision ? decision.changes?.findLast(({ table }) => table === 'about') : undefined;
  return (change?.table === 'about' && change.value?.format) || BASE_FORMAT;
}

function isConsistent(uid: string, rows: readonly Row[]): boolean {
  const read = new ClusterRecord(uid);
  read.load(rows);
  return [...read.slots.values()].every(({ slot, generation }) =>
    read.machines.has(machineKey(slot, generation)),
  );
}

/** The latest time at which the rows are known to have been written. */
function newestTime({ about, lease, machines, redeployments, faults, tests }: ClusterState): number {
  let newestMs = Math.max(about.createdAtMs, lease.untilMs - about.spec.leaseMs);
  for (const { sinceMs } of machines.values()) newestMs = Math.max(newestMs, sinceMs);
  for (const { times } of redeployments.values()) newestMs = Math.max(newestMs, times.acceptedMs);
  for (const { injectedAtMs } of faults.values()) newestMs = Math.max(newestMs, injectedAtMs);
  for (const { startedAtMs } of tests.values()) newestMs = Math.max(newestMs, startedAtMs);
  return newestMs;
}

/** The error for an unknown or deleted cluster. */
export function gone(cluster: { readonly about?: { readonly name: string } } | string): ProblemError {
  const name = typeof cluster === 'string' ? cluster : cluster.about?.name;
  return new ProblemError({ code: 'not-found', detail: `there is no cluster ${name ?? 'of that name'}` });
}
