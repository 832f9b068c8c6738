/** Two control APIs share a store, as when the watchdog Lambda takes over from an unreachable control API. */

import { ClusterSpec, currentAgent } from '@skep/contract';
import { beforeEach, expect, it, vi } from 'vitest';
import { decideJoin } from '../decisions/agents/join.ts';
import { decideCreateCluster, plannedSlots } from '../decisions/requests/cluster-creation.ts';
import { type ClusterState, type Decision, put, refuse } from '../decisions/state/decision.ts';
import { MemoryStore } from '../stores/memory.ts';
import { MemoryLauncher } from '../testing/memory-launcher.ts';
import { newCluster } from '../testing/serving-cluster.ts';
import { createVirtualHost, type VirtualHost } from '../testing/virtual-host.ts';
import { ADMIN_TOKEN, createWorld } from '../testing/world.ts';
import type { ClusterRecord } from './cluster-record.ts';
import { Clusters } from './clusters.ts';

const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 1 });
const uid = 'f'.repeat(32);

let virtual: VirtualHost;
let store: MemoryStore;
beforeEach(async () => {
  virtual = createVirtualHost();
  store = new MemoryStore();
  const addresses = await new MemoryLauncher().allocate(plannedSlots({ spec }).length);
  const maker = new Clusters({ host: virtual.host, store, journal: store });
  await maker.create(spec.name, uid, decideCreateCluster(newCluster(spec), uid, addresses, 1));
});

async function open(isShared: boolean): Promise<{ clusters: Clusters; record: ClusterRecord }> {
  const clusters = new Clusters({ host: virtual.host, store, journal: store }, { isShared });
  await clusters.load();
  return { clusters, record: clusters.byName(spec.name)! };
}

const moveOn = (state: ClusterState): Decision<undefined> => {
  const slot = state.slots.get('peer-1')!;
  const machine = { ...state.machines.get('peer-1@1')!, generation: 2 };
  return { answer: undefined, changes: [put.slot({ ...slot, generation: 2 }), put.machine(machine)] };
};
const admit = (state: ClusterState): Decision<string> =>
  state.slots.get('peer-1')!.generation === 2
    ? { answer: 'admitted' }
    : refuse('generation-over', 'another generation has the slot');

it.each([
  [true, 'admitted'],
  [false, 'generation-over'],
])(
  'reloads old rows before a refusal only if the store is shared (shared: %s)',
  async (isShared, outcome) => {
    const [one, other] = [await open(isShared), await open(isShared)];
    await virtual.advance(2_000);
    await other.clusters.transact(other.record, moveOn);
    const answer = await one.clusters
      .transact(one.record, admit)
      .catch((error: { refusal: { code: string } }) => error.refusal.code);
    expect(answer).toBe(outcome);
  },
);

it('refuses without reloading fresh rows, and fails if old rows cannot be reloaded', async () => {
  const { clusters, record } = await open(true);
  let reads = 0;
  const { list } = store;
  store.list = (prefix) => {
    reads += 1;
    return list.call(store, prefix);
  };
  await expect(clusters.transact(record, admit)).rejects.toMatchObject({
    refusal: { code: 'generation-over' },
  });
  expect(reads).toBe(0);
  await virtual.advance(2_000);
  await expect(clusters.transact(record, admit)).rejects.toMatchObject({
    refusal: { code: 'generation-over' },
  });
  expect(reads).toBe(1);
  await virtual.advance(2_000);
  store.list = () => Promise.reject(new Error('cut off'));
  await expect(clusters.transact(record, admit)).rejects.toThrow('cut off');
});

it('repeats a paged read during which a machine was replaced', async () => {
  const [one, other] = [await open(true), await open(true)];
  const { list } = store;
  let lists = 0;
  store.list = async (prefix) => {
    lists += 1;
    const before = await list.call(store, prefix);
    if (lists > 1) return before;
    await other.clusters.transact(other.record, moveOn);
    const after = await list.call(store, prefix);
    // Simulate a replacement between two pages: the machine rows are old, and the slot rows are new.
    return [
      ...before.filter(({ key }) => key.includes('/machines/')),
      ...after.filter(({ key }) => !key.includes('/machines/')),
    ];
  };
  await one.clusters.refresh();
  expect(lists).toBe(2);
  expect(await one.clusters.transact(one.record, admit)).toBe('admitted');
});

it('sees the changes of another control API after a refresh', async () => {
  const [one, other] = [await open(true), await open(true)];
  await other.clusters.transact(other.record, moveOn);
  expect(one.record.slots.get('peer-1')?.generation).toBe(1);
  await one.clusters.refresh();
  expect(one.record.slots.get('peer-1')?.generation).toBe(2);
});

it.each(['serving', 'replaced', 'removed'])('does not let a %s peer force reloads', async (fate) => {
  const world = await createWorld(1, { sharesStore: true });
  const admin = world.client(ADMIN_TOKEN);
  await admin.createCluster({ body: spec });
  const peer = await (await world.agent('peer-1')).serve();
  const params = { cluster: spec.name, slot: 'peer-1' };
  if (fate === 'replaced') await admin.redeployNode({ params });
  if (fate === 'removed') await admin.removeNode({ params });
  await world.advance(8_000);
  const list = vi.spyOn(world.store, 'list');
  const guess = { attempt: 9, joinSecret: '0'.repeat(64), tokenSha256: '0'.repeat(64) };
  await expect(peer.client.join({ params, body: { machine: peer.id, ...guess } })).rejects.toThrow();
  await expect(peer.join('another token')).rejects.toThrow();
  await expect(peer.acquire(1)).rejects.toThrow();
  await expect(peer.redeploy('bootstrap-1', 1, 1)).rejects.toThrow();
  expect(list).not.toHaveBeenCalled();
});

it.each([
  ['peer-1', 2, 1],
  ['peer-1', 1, 2],
  ['peer-2', 1, 1],
])('reloads for %s@%i, attempt %i, which another process launched', async (slot, generation, attempt) => {
  const { clusters, record } = await open(true);
  await virtual.advance(2_000);
  const list = vi.spyOn(store, 'list');
  const request = {
    machine: { slot, generation },
    attempt,
    joinSecret: '',
    tokenSha256: '',
    agent: currentAgent,
  };
  await clusters.transact(record, (state, now) => decideJoin(state, request, true, now)).catch(() => {});
  expect(list).toHaveBeenCalledOnce();
});
