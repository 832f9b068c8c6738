/**
 * Executes orders: requests that Lambda functions write to the store because they cannot reach the API over
 * the network. Orders go through the normal API handlers. They are safe to repeat, so another control API can
 * finish an order if this one dies.
 *
 * The teardown function cannot wait for an order, because the control API may be down. It marks a cluster as closed
 * instead, and this class deletes such clusters.
 */
import {
  type Abilities,
  type ApiClient,
  ApiError,
  ClusterSpec,
  fileField,
  type NewNode,
  type NodeView,
  Order,
  Role,
  type SelfTestResult,
  sizedGroups,
  tableKeys,
  withRunnerDefaults,
} from '@skep/contract';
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
  readonly abilities?: Abilities | undefined;
  readonly onError: (message: string) => void;
}

const POLL_MS = 2_000;
const TESTS_POLL_MS = 500;
/** Orders expire after this time, which is longer than any requester waits. */
const TIMEOUT_MS = 1_800_000;
/** Max size of the results in an order's row. Leaves room for the other fields. */
const MAX_RESULT_CHARACTERS = commitLimits.valueBytes / 4;

type Outcome = Pick<Order, 'state' | 'clusterUid' | 'revision' | 'results' | 'message'>;

export class Orders {
  readonly #components: OrdersComponents;
  readonly #options: OrdersOptions;
  /** Orders in progress, by row key. */
  readonly #working = new Map<string, Promise<void>>();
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
    const done = this.#execute(row)
      .catch((error) => {
        if (!this.#stopping.signal.aborted)
          this.#options.onError(`${key} failed, retrying: ${String(error)}`);
      })
      .finally(() => this.#working.delete(key));
    this.#working.set(key, done);
  }

  /** Rejects on errors that a retry may fix. */
  async #execute({ key, version, value }: Row): Promise<void> {
    const { clock, store } = this.#components;
    const order = Order.safeParse(value).data;
    const isStale = order === undefined || clock.wallTime() - order.askedAtMs > TIMEOUT_MS;
    if (order?.state === 'done' || order?.state === 'failed' || isStale) {
      if (!isStale) return;
      this.#options.onError(`dropping ${key}: the order is invalid or has expired`);
      await store.commit([{ key, expectedVersion: version, remove: true }]);
      return;
    }
    let expectedVersion = version;
    if (order.state === 'asked') {
      const working = { ...order, state: 'working' as const };
      if (!(await store.commit([{ key, expectedVersion, put: working as unknown as Json }]))) return;
      expectedVersion += 1;
    }
    const outcome = await this.#outcomeOf(order.ask);
    // The next poll tries again, unless the requester has withdrawn the order by then.
    if (outcome.state === 'working') return;
    // A conflict is harmless: another control API finished the order, or the requester withdrew it.
    await store.commit([{ key, expectedVersion, put: { ...order, ...outcome } as unknown as Json }]);
  }

  async #outcomeOf(ask: Order['ask']): Promise<Outcome> {
    const { revision } = this.#options;
    if (ask.kind === 'ping') return { state: 'done', ...(revision && { revision }) };
    try {
      return await (ask.kind === 'create-cluster' ? this.#create(ask.spec) : this.#test(ask));
    } catch (error) {
      if (!(error instanceof ApiError) || error.problem?.code === 'store-unavailable') throw error;
      return { state: 'failed', message: error.message };
    }
  }

  async #create(spec: ClusterSpec): Promise<Outcome> {
    const { client } = this.#components;
    try {
      const { uid } = await client.createCluster({ body: spec });
      return { state: 'done', clusterUid: uid };
    } catch (error) {
      if (!(error instanceof ApiError) || error.problem?.code !== 'cluster-exists') throw error;
      const all = await client.listClusters({ query: { nodes: 'none' } });
      const known = all.find(({ name }) => name === spec.name);
      if (known?.state !== 'active') return { state: 'working' };
      const changed = changedFields(known.spec, withRunnerDefaults(spec, this.#options.abilities));
      if (changed.length > 0) {
        const message =
          `Cluster ${spec.name} already exists with another value of ${changed.join(', ')}. ` +
          'Only its number of nodes can change. Delete it first, or choose another name.';
        return { state: 'failed', message };
      }
      await this.#resize(spec);
      return { state: 'done', clusterUid: known.uid };
    }
  }

  /** Adds and removes nodes until their numbers match the spec. */
  async #resize(spec: ClusterSpec): Promise<void> {
    const { client, clock } = this.#components;
    const params = { cluster: spec.name };
    for (;;) {
      const step = sizeStep(await client.listNodes({ params }), spec);
      if (step === undefined) return;
      try {
        if ('add' in step) await client.addNode({ params, body: step.add });
        else await client.removeNode({ params: { ...params, slot: step.remove } });
      } catch (error) {
        // The ring changes one bootstrap node at a time, so wait for the current change and retry.
        if (!(error instanceof ApiError) || error.problem?.code !== 'ring-changing') throw error;
        await sleep(clock, POLL_MS, this.#stopping.signal);
      }
    }
  }

  async #test(ask: Extract<Order['ask'], { cluster: string }>): Promise<Outcome> {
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

/** The fields in which two specs differ, apart from their node counts. They have the names that files use. */
function changedFields(known: ClusterSpec, wanted: ClusterSpec): string[] {
  const { bootstrap, index, peers, joined } = known;
  // Parsing puts the keys of both into the same order.
  const before = ClusterSpec.parse(known);
  const after = ClusterSpec.parse({ joined, ...wanted, bootstrap, index, peers });
  return ClusterSpec.keyof()
    .options.filter((key) => JSON.stringify(before[key]) !== JSON.stringify(after[key]))
    .map((key) => fileField(key).name);
}

/** The next node to add or remove to match the spec. The newest slots are removed first. */
function sizeStep(
  nodes: readonly NodeView[],
  spec: ClusterSpec,
): { readonly add: NewNode } | { readonly remove: string } | undefined {
  const wanted: Record<Role, number> = { bootstrap: spec.bootstrap, index: spec.index, peer: spec.peers };
  for (const role of Role.options) {
    const slots = nodes.filter((node) => node.role === role && node.moving !== 'leaving');
    if (slots.length < wanted[role])
      return { add: { role, group: role === 'peer' ? shortGroup(slots, spec) : undefined } };
    if (slots.length > wanted[role]) return { remove: slots.at(-1)!.slot };
  }
  return undefined;
}

/** A group that has fewer peers than the spec gives it. Attackers cannot join later. */
function shortGroup(peers: readonly NodeView[], spec: ClusterSpec): string | undefined {
  const sizeOf = (name: string) => peers.filter(({ group }) => group === name).length;
  return sizedGroups(spec).find(({ name, count, attack }) => !attack && sizeOf(name) < count)?.name;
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
