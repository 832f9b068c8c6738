/** The rules of docs/how-to/upgrade-skep.md, for a cluster whose machines the previous release has launched. */
import { addedFields, currentAgent, ENDLESS_ORPHAN_MS, PREVIOUS_RELEASE } from '@skep/contract';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { Lab, params } from './lab.ts';

// These old settings play the parts of a nested field, a new form and a field that applies at once.
const ofThisRelease = { ability: 'newer', format: 4 };
const playedFields = {
  'ready.tcp': ofThisRelease,
  'env.*': { ...ofThisRelease, form: z.boolean() },
  leader: ofThisRelease,
};
// The other test files of this worker share the table.
beforeAll(() => {
  const before = { ...addedFields };
  Object.assign(addedFields, playedFields);
  return () => {
    for (const path of Object.keys(addedFields)) Reflect.deleteProperty(addedFields, path);
    Object.assign(addedFields, before);
  };
});
const oldAgent = { ...currentAgent, version: PREVIOUS_RELEASE };
const newAgent = { ...currentAgent, abilities: [...currentAgent.abilities, 'newer'] };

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
  lab.agentVersion = oldAgent;
  await api.applySpec({ params, body: specWith() });
  await lab.pass(10);
  lab.agentVersion = newAgent;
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
  expect(nodes.map(({ agent }) => agent?.version === PREVIOUS_RELEASE)).toEqual([
    false,
    false,
    true,
    true,
    true,
  ]);
  expect([olderAgents, orphanMs, await formatInStore()]).toEqual([['db-2', 'web-1', 'web-2'], 60_000, 2]);
});

it('restarts a program under its old agent for old forms, and keeps the way back', async () => {
  const { api } = await upgraded();
  const { plan } = await api.applySpec({
    params,
    query: { dryRun: 'true' },
    body: specWith({ env: { A: 'b' }, ready: { log: 'up' }, preStop: 'drain' }),
  });
  expect(plan.restart.map(({ slot }) => slot)).toEqual(['db-1', 'db-2']);
  expect(plan.format).toBeUndefined();
});

it.each([
  [{ ready: { tcp: 80 } }, 'With ready.tcp,'],
  [{ env: { A: 'b', B: true } }, 'With this form of env,'],
])(
  'replaces the group that uses %j, and raises the format in the commit of the spec',
  async (fields, cause) => {
    const { lab, api, formatInStore, cluster } = await upgraded();
    const body = specWith(fields);
    const { plan } = await api.applySpec({ params, query: { dryRun: 'true' }, body });
    expect(plan.replace.filter(({ parts }) => parts.includes('agent')).map(({ slot }) => slot)).toEqual([
      'db-1',
      'db-2',
    ]);
    expect([plan.restart, plan.format, await formatInStore()]).toEqual([[], 4, 2]);
    expect(plan.notes.at(-1)).toMatch(new RegExp(`^${cause} .*cannot go back to a version before 0.3.0`));

    const commit = vi.spyOn(lab.world.store, 'commit');
    await api.applySpec({ params, body });
    const ofSpec = commit.mock.calls.find(([writes]) =>
      writes.some(({ put }) => Object(put).specVersion === 2),
    )!;
    expect(ofSpec[0]).toContainEqual(
      expect.objectContaining({ key: 'name/lab', put: expect.objectContaining({ format: 4 }) }),
    );
    expect(await lab.finish()).toMatchObject({ state: 'complete' });

    // The store still has the earlier spec with that field.
    expect((await api.applySpec({ params, body: specWith() })).plan).toMatchObject({ replace: [] });
    await lab.world.restart();
    expect(await cluster()).toMatchObject({
      format: 4,
      oldestVersion: '0.3.0',
      olderAgents: ['web-1', 'web-2'],
    });
    expect(await formatInStore()).toBe(4);
  },
);

it('stores a format that the previous release reads, without a word about the way back', async () => {
  const { api, formatInStore } = await upgraded();
  const { plan } = await api.applySpec({ params, body: specWith({ preStop: 'drain' }) });
  expect([plan.format, plan.notes, await formatInStore()]).toEqual([undefined, [], 3]);
});

it('withholds a setting that applies at once from an agent that lacks its ability', async () => {
  const { lab, api } = await upgraded();
  const commandOf = async (slot: string) => {
    const { agent } = lab.living().get(slot)!;
    agent.revision = '';
    return (await agent.report()).commands!.find(({ kind }) => kind === 'run-program');
  };
  await api.applySpec({ params, body: specWith({ leader: 'leads' }) });
  expect(await commandOf('db-1')).not.toHaveProperty('leader');
  await lab.finish();
  expect(await commandOf('db-1')).toHaveProperty('leader');
});

it.each([
  [undefined, 'is older than Skep 0.2.0'],
  [oldAgent, 'is from Skep 0.2.0, and does not know ready.tcp'],
])('lets no agent join that would run its node without a setting: %j', async (version, reason) => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await lab.api.applySpec({ params, body: specWith({ ready: { tcp: 80 } }) });
  await lab.world.advance(1_000);
  const agent = Object.assign(await lab.world.agent('db-1'), { version });
  await expect(agent.join()).rejects.toThrow(reason);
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
