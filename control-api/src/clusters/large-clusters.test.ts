/** Operations that span several commits must finish or roll back, wherever the control API crashes. */

import { ClusterSpec } from '@skep/contract';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { decideCreateCluster, plannedSlots } from '../decisions/requests/cluster-creation.ts';
import type { Row, Write } from '../ports/store.ts';
import { MemoryStore } from '../stores/memory.ts';
import { crashAtCommit } from '../testing/dying-store.ts';
import { newCluster } from '../testing/serving-cluster.ts';
import { createVirtualHost } from '../testing/virtual-host.ts';
import { ADMIN_TOKEN, createWorld, type World } from '../testing/world.ts';
import { Clusters } from './clusters.ts';

const PEERS = 100;
const NODES = PEERS + 3;
const params = { cluster: 'bees' };
const body = { name: 'bees', peers: PEERS, heal: [] };
/** Longer than the timeout for cluster creation. */
const PAST_TIMEOUT_MS = 700_000;

let world: World;
beforeEach(async () => {
  // No agent joins in these tests, so use a join timeout that never expires.
  world = await createWorld(1, { joinTimeoutMs: 1e9 });
});
afterEach(async () => {
  await Promise.all([world.api.stop(), world.advance(2_000)]);
});

const admin = () => world.client(ADMIN_TOKEN);
/** Matches batch commits and marker-row commits, but not commits for a single machine. */
const isStep = (writes: readonly Write[]) =>
  writes.length > 12 || writes.some(({ key }) => key.startsWith('gone/'));
const allLaunched = () => world.until(async () => (await world.launcher.list()).length === NODES);
const uidsIn = (rows: readonly Row[]) =>
  new Set(rows.filter(({ key }) => key.startsWith('cluster/')).map(({ key }) => key.split('/')[1]));

/** Crashes the control API at the given step, then restarts it. */
async function dieAt(at: number, made: boolean, meanwhile: () => Promise<unknown>): Promise<void> {
  const death = crashAtCommit(world.store, { at, counts: isStep, made });
  await meanwhile().catch(() => undefined);
  await world.until(() => death.dead());
  death.revive();
  await world.restart();
}

/** Crash points before and after each step. */
const places = (steps: number) =>
  Array.from({ length: steps }, (_, index) => [
    ['before', index + 1, false] as const,
    ['after', index + 1, true] as const,
  ]).flat();

// Steps: the marker row, five batches of slots, and the final commit.
describe.each(places(7))('a control API that crashes %s step %i of creating a cluster', (_, step, made) => {
  it('leaves a complete cluster or no rows', { tags: ['slow'] }, async () => {
    await dieAt(step, made, () => admin().createCluster({ body }));
    const isThere = step === 7 && made;
    expect((await admin().listClusters({})).map(({ name }) => name)).toEqual(isThere ? ['bees'] : []);
    if (!isThere) await admin().createCluster({ body });
    await allLaunched();
    await world.advance(PAST_TIMEOUT_MS);
    const rows = await world.store.list('');
    expect(uidsIn(rows).size).toBe(1);
    expect(rows.filter(({ key }) => key.startsWith('gone/'))).toEqual([]);
    expect((await admin().getCluster({ params })).nodes).toHaveLength(NODES);
  });
});

// Steps: two batches of stops, the deletion commit, three batches of row removals, and the marker row.
describe.each(places(7))('a control API that crashes %s step %i of deleting a cluster', (_, step, made) => {
  it('leaves no rows or machines', { tags: ['slow'] }, async () => {
    await admin().createCluster({ body });
    await allLaunched();
    await dieAt(step, made, () => admin().deleteCluster({ params }));
    if (step === 1 && !made) await admin().deleteCluster({ params });
    // The audit record outlasts the cluster.
    await world.until(async () => (await world.store.list('')).every(({ key }) => key.startsWith('audit/')));
    expect(await world.launcher.list()).toEqual([]);
    expect(await admin().listClusters({})).toEqual([]);
  });
});

describe.each(places(8))(
  'a control API that crashes %s step %i of restarting many machines',
  (_, step, made) => {
    it('restarts each machine once if the fault was committed', async () => {
      await admin().createCluster({ body });
      await allLaunched();
      const slots = (await world.nodes('bees')).map(({ slot }) => slot);
      await dieAt(step, made, () =>
        admin().injectFault({ params, body: { kind: 'restart', nodes: slots, disk: 'keep' } }),
      );
      const isInjected = step > 1 || made;
      await world.advance(30_000);
      const generations = new Set((await world.nodes('bees')).map(({ generation }) => generation));
      expect([...generations]).toEqual([isInjected ? 2 : 1]);
      expect(await admin().listFaults({ params })).toHaveLength(isInjected ? 1 : 0);
      const [fault] = await world.store.list(`cluster/${[...uidsIn(await world.store.list(''))][0]}/faults/`);
      expect(fault?.value ?? {}).not.toHaveProperty('left');
      expect(world.launcher.maxAlive).toBe(1);
    });
  },
);

it('fails a slow cluster creation after another control API has swept its rows', async () => {
  const { host, advance } = createVirtualHost();
  const store = new MemoryStore();
  const [slow, other] = [0, 1].map(() => new Clusters({ host, store, journal: store }));
  const commit = store.commit.bind(store);
  const held = Promise.withResolvers<void>();
  store.commit = async (writes, events) => {
    if (writes.some(({ key }) => key.startsWith('name/'))) await held.promise;
    return commit(writes, events);
  };
  const spec = ClusterSpec.parse(body);
  const addresses = await world.launcher.allocate(plannedSlots({ spec }).length);
  const made = slow!.create(
    'bees',
    'f'.repeat(32),
    decideCreateCluster(newCluster(spec), 'f'.repeat(32), addresses, 1),
  );
  await advance(1_000);
  await other!.sweep();
  expect((await store.list('cluster/')).length).toBeGreaterThan(NODES * 3);
  await advance(PAST_TIMEOUT_MS);
  await other!.sweep();
  expect(await store.list('')).toEqual([]);
  held.resolve();
  await expect(made).rejects.toThrow(/creating bees timed out/);
  expect(await store.list('')).toEqual([]);
});
