/**
 * Executes orders: requests that Lambda functions write to the store because they cannot reach the API over
 * the network. They are safe to repeat, so another control API can
 * finish an order if this one dies.
 *
 * The teardown function cannot wait for an order, because the control API may be down. It marks a cluster as closed
 * instead, and this class deletes such clusters.
 */
import {
  type ApiClient,
  ApiError,
  type Declaration,
  Order,
  type ProblemCode,
  readStored,
  type SelfTestResult,
  tableKeys,
  UnreadableData,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Clock, Timer } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { commitLimits, type Json, type Row, type Store } from '../ports/store.ts';

export interface OrdersComponents {
  readonly clock: Clock;
  readonly store: Store;
  /** An admin client of this control API. */
  readonly client: ApiClient;
}

export interface OrdersOptions {
  /** The answer to a ping. */
  readonly revision?: string | undefined;
  readonly onError: (message: string) => void;
}

const POLL_MS = 2_000;
const TESTS_POLL_MS = 500;
/** Orders expire after this time, which is longer than any requester waits. */
const TIMEOUT_MS = 1_800_000;
/** Max size of the results in an order's row. Leaves room for the other fields. */
const MAX_RESULT_CHARACTERS = commitLimits.valueBytes / 4;

const orderFormat = {
  schema: Order,
  remedy: 'Deploy again, so that the functions and the control API have one version.',
};

const temporaryProblems: readonly (ProblemCode | undefined)[] = ['store-unavailable', 'disks-unavailable'];

type Outcome = Pick<Order, 'state' | 'clusterUid' | 'update' | 'revision' | 'results' | 'message'>;

export class Orders {
  readonly #components: OrdersComponents;
  readonly #options: OrdersOptions;
  /** Orders in progress, by row key. */
  readonly #working = new Map<string, Promise<void>>();
  /** The keys and versions of the orders that stay for another release. Each is reported once. */
  readonly #unreadable = new Set<string>();
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;

  constructor(components: OrdersComponents, options: OrdersOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    void this.#poll();
  }

  /** Stops polling. The next control API resumes any unfinished orders. */
  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  async #poll(): Promise<void> {
    const { clock, store } = this.#components;
    try {
      const rows = await store.list(tableKeys.orders);
      // Delete first. Otherwise an order that follows a teardown could find the old cluster, and reuse it.
      await this.#deleteClosedClusters();
      for (const row of rows) this.#take(row);
    } catch (error) {
      this.#options.onError(`could not read orders: ${String(error)}`);
    }
    if (!this.#stopping.signal.aborted) this.#timer = clock.setTimer(POLL_MS, () => void this.#poll());
  }

  async #deleteClosedClusters(): Promise<void> {
    const { client, store } = this.#components;
    for (const { name, uid, state } of await client.listClusters({ query: { nodes: 'none' } })) {
      if (state === 'active' && (await store.get(tableKeys.closed(uid))))
        await client.deleteCluster({ params: { cluster: name } });
    }
  }

  #take(row: Row): void {
    const { key } = row;
    if (this.#working.has(key) || this.#stopping.signal.aborted) return;
    if (this.#unreadable.has(`${key} ${row.version}`)) return;
    const done = this.#execute(row)
      .catch((error) => {
        if (error instanceof UnreadableData) {
          this.#unreadable.add(`${key} ${row.version}`);
          this.#options.onError(error.message);
        } else if (!this.#stopping.signal.aborted)
          this.#options.onError(`${key} failed, retrying: ${String(error)}`);
      })
      .finally(() => this.#working.delete(key));
    this.#working.set(key, done);
  }

  /** Rejects on errors that a retry may fix. */
  async #execute({ key, version, value }: Row): Promise<void> {
    const { clock, store } = this.#components;
    const order = readStored(orderFormat, value, `The store's row ${key}`);
    const changed = (fields: Outcome) => ({ ...Object(value), ...fields }) as Json;
    if (order.keptFor !== undefined) {
      await this.#executeKept(order);
      await store.commit([{ key, expectedVersion: version, remove: true }]);
      return;
    }
    const isStale = clock.wallTime() - order.askedAtMs > TIMEOUT_MS;
    if (order.state === 'done' || order.state === 'failed' || isStale) {
      if (!isStale) return;
      this.#options.onError(`dropping ${key}: the order has expired`);
      await store.commit([{ key, expectedVersion: version, remove: true }]);
      return;
    }
    let expectedVersion = version;
    if (order.state === 'asked') {
      if (!(await store.commit([{ key, expectedVersion, put: changed({ state: 'working' }) }]))) return;
      expectedVersion += 1;
    }
    const outcome = await this.#outcomeOf(order.ask);
    // The next poll tries again, unless the requester has withdrawn the order by then.
    if (outcome.state === 'working') return;
    // A conflict is harmless: another control API finished the order, or the requester withdrew it.
    await store.commit([{ key, expectedVersion, put: changed(outcome) }]);
  }

  async #executeKept({ ask, keptFor }: Order): Promise<void> {
    const clusters = await this.#components.client.listClusters({ query: { nodes: 'none' } });
    if (!clusters.some(({ uid, state }) => uid === keptFor && state === 'active')) return;
    const { state, message } = await this.#outcomeOf(ask);
    if (state === 'failed') this.#options.onError(`dropping a delayed rollback: ${message}`);
  }

  async #outcomeOf(ask: Order['ask']): Promise<Outcome> {
    const { revision } = this.#options;
    if (ask.kind === 'ping') return { state: 'done', ...(revision && { revision }) };
    try {
      if (ask.kind === 'apply-spec') return await this.#apply(ask);
      if (ask.kind !== 'start-update') return await this.#test(ask);
      const { id } = await this.#components.client.startUpdate({
        params: { cluster: ask.cluster },
        body: ask.update,
      });
      return { state: 'done', update: id };
    } catch (error) {
      if (!(error instanceof ApiError) || temporaryProblems.includes(error.problem?.code)) throw error;
      // The name is free again when the old cluster is gone.
      if (ask.kind === 'apply-spec' && error.problem?.code === 'cluster-deleting')
        return { state: 'working' };
      return { state: 'failed', message: error.message };
    }
  }

  async #apply({
    spec,
    owner,
    declaredAtMs,
    rollingUpdate = true,
    isRollback = false,
    allowEmptyMembers = false,
  }: Declaration): Promise<Outcome> {
    const { cluster, update } = await this.#components.client.applySpec({
      params: { cluster: spec.name },
      query: {
        owner,
        declaredAtMs,
        rollingUpdate: `${rollingUpdate}`,
        isRollback: `${isRollback}`,
        allowEmptyMembers: `${allowEmptyMembers}`,
      },
      body: spec,
    });
    return defined({ state: 'done' as const, clusterUid: cluster!.uid, update: update?.id });
  }

  async #test(ask: Extract<Order['ask'], { kind: 'run-tests' | 'run-script' }>): Promise<Outcome> {
    const { client, clock } = this.#components;
    const { cluster } = ask;
    const begun = await (ask.kind === 'run-script'
      ? client.runScript({ params: { cluster, test: ask.test }, body: ask.script })
      : client.runTests({ params: { cluster } }));
    for (;;) {
      const run = await client.getTests({ params: { cluster, test: begun.id } });
      if (run.state === 'done') return { state: 'done', ...truncateResults(run.results) };
      await sleep(clock, TESTS_POLL_MS, this.#stopping.signal);
    }
  }
}

/** Truncates the results to fit in a row. Drops passed results before failures. */
function truncateResults(results: readonly SelfTestResult[]): Pick<Order, 'results' | 'message'> {
  const failuresFirst = [
    ...results.filter(({ outcome }) => outcome === 'failed'),
    ...results.filter(({ outcome }) => outcome !== 'failed' && outcome !== 'passed'),
    ...results.filter(({ outcome }) => outcome === 'passed'),
  ];
  let characters = 0;
  const kept = failuresFirst.filter((result) => {
    characters += JSON.stringify(result).length;
    return characters <= MAX_RESULT_CHARACTERS;
  });
  const left = results.length - kept.length;
  return {
    results: left === 0 ? [...results] : kept,
    ...(left === 0
      ? {}
      : { message: `${left} of ${results.length} results are left out. The control API has the full list.` }),
  };
}
