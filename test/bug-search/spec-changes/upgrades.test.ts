/** The rules of docs/how-to/upgrade-skep.md, for a cluster whose machines an earlier release has launched. */
import { currentAgent, ENDLESS_ORPHAN_MS } from '@skep/contract';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Lab, params } from './lab.ts';

const group = { count: 2, command: 'serve' };
const specWith = (db: object = {}) => ({
  bootstrap: 1,
  peers: 0,
  groups: { db: { ...group, ...db }, web: group },
});

async function upgraded() {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const { api, world } = lab;
  lab.hasOldAgents = true;
  await api.applySpec({ params, body: specWith() });
  await lab.pass(10);
  lab.hasOldAgents = false;
  Object.assign(world.launcher, { baseRevision: async () => ({ image: 'next' }) });
  await world.restart();
  await lab.pass(3);
  const launches: string[] = [];
  lab.onLaunch = (slot) => launches.push(slot);
  const formatInStore = async () => Object((await world.store.get('name/lab'))?.value).format;
  return { lab, api, launches, formatInStore, cluster: () => api.getCluster({ params }) };
}

it('replaces only Skep’s own nodes, and writes nothing that the earlier release refuses', async () => {
  const { lab, api, launches, formatInStore, cluster } = await upgraded();
  const { plan } = await api.applySpec({ params, body: specWith() });
  expect(plan).toMatchObject({
    changed: [],
    restart: [],
    replace: [{ slot: 'bootstrap-1', parts: ['image'] }],
  });
  await lab.finish();
  await api.startUpdate({ params, body: {} });
  expect(await lab.finish()).toMatchObject({ state: 'complete', done: [] });
  expect(launches).toEqual([]);
  expect((await cluster()).olderAgents).toEqual(['db-1', 'db-2', 'web-1', 'web-2']);

  await api.killNode({ params: { ...params, slot: 'db-1' } });
  await lab.pass(60);
  const { nodes, olderAgents, orphanMs } = await cluster();
  expect(nodes.map(({ agent }) => agent?.protocol)).toEqual([2, 2, 1, 1, 1]);
  expect([olderAgents, orphanMs, await formatInStore()]).toEqual([['db-2', 'web-1', 'web-2'], 60_000, 2]);
});

it('restarts a program under its old agent for a change that the agent understands', async () => {
  const { api } = await upgraded();
  const { plan } = await api.applySpec({
    params,
    query: { dryRun: 'true' },
    body: specWith({ env: { A: 'b' } }),
  });
  expect(plan.restart.map(({ slot }) => slot)).toEqual(['db-1', 'db-2']);
  expect(plan.format).toBeUndefined();
});

it('replaces the group that needs a new ability, and raises the format in the commit of the spec', async () => {
  const { lab, api, formatInStore, cluster } = await upgraded();
  const body = specWith({ preStop: 'drain' });
  const { plan } = await api.applySpec({ params, query: { dryRun: 'true' }, body });
  expect(plan.replace.filter(({ parts }) => parts.includes('agent')).map(({ slot }) => slot)).toEqual([
    'db-1',
    'db-2',
  ]);
  expect([plan.restart, plan.format, await formatInStore()]).toEqual([[], 3, 2]);

  const commit = vi.spyOn(lab.world.store, 'commit');
  await api.applySpec({ params, body });
  const ofSpec = commit.mock.calls.find(([writes]) =>
    writes.some(({ put }) => Object(put).specVersion === 2),
  )!;
  expect(ofSpec[0]).toContainEqual(
    expect.objectContaining({ key: 'name/lab', put: expect.objectContaining({ format: 3 }) }),
  );
  expect(await lab.finish()).toMatchObject({ state: 'complete' });
  expect(lab.membersOf('db').map(({ started }) => started?.preStop)).toEqual(['drain', 'drain']);

  // The store still has the earlier spec with that field.
  expect((await api.applySpec({ params, body: specWith() })).plan).toMatchObject({ replace: [] });
  await lab.world.restart();
  expect(await cluster()).toMatchObject({
    format: 3,
    oldestVersion: '0.2.0',
    olderAgents: ['web-1', 'web-2'],
  });
  expect(await formatInStore()).toBe(3);
});

it('withholds a field from an agent that turns out to be old, and calls its machine outdated', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  lab.hasOldAgents = true;
  const { plan } = await lab.api.applySpec({ params, body: specWith({ preStop: 'drain' }) });
  await lab.pass(10);
  const first = async () => (await lab.api.listNodes({ params })).find(({ slot }) => slot === 'db-1');
  const machine = lab.living().get('db-1')!;
  expect([plan.format, machine.isReady, machine.started?.preStop]).toEqual([3, true, undefined]);
  expect(await first()).toMatchObject({ outdated: ['agent'] });

  // A new agent looks the same if it has joined under the earlier control API. It sends its version again after the outage.
  machine.agent.version = currentAgent;
  await lab.pass(2);
  expect(await first()).toMatchObject({ agent: currentAgent });
  expect((await first())?.outdated).toBeUndefined();
});

it.each([
  ['a lasting cluster', {}, undefined, ENDLESS_ORPHAN_MS],
  ['a lasting cluster with `orphan`', { orphanMs: 60_000 }, undefined, 60_000],
  ['a run', {}, 'run', 60_000],
] as const)(
  'the programs of %s get their limit for an outage of the control API',
  async (_, more, owner, limitMs) => {
    const lab = await Lab.open();
    onTestFinished(() => lab.close());
    await lab.api.applySpec({ params, query: { owner }, body: { ...specWith(), ...more } });
    await lab.pass(3);
    const limitOf = (slot: string) => lab.living().get(slot)!.agent.launched.config.orphanMs;
    expect([limitOf('db-1'), limitOf('bootstrap-1')]).toEqual([limitMs, 60_000]);
  },
);
