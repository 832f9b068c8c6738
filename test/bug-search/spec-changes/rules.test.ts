/** Single rules of docs/how-to/update-a-cluster.md, each with its smallest example. */
import { emptyPlan, formatMachineId, hasWork } from '@skep/contract';
import { expect, it, onTestFinished } from 'vitest';
import { Lab, params } from './lab.ts';

const db = (fields: object = {}) => ({
  db: { count: 3, command: 'serve', ready: { command: 'check' }, ...fields },
});

async function start(body: object, runner?: 'kubernetes') {
  const lab = await Lab.open(runner);
  onTestFinished(() => lab.close());
  const { api } = lab;
  const put = (spec: object, query = {}) => api.applySpec({ params, query, body: spec });
  await put(body);
  await lab.pass(10);
  return {
    lab,
    api,
    put,
    apply: (spec: object) => put(spec).then(() => lab.finish()),
    machines: async () => (await api.listNodes({ params })).map(formatMachineId).join(' '),
    /** Keeps a program down until its next version. */
    async breakProgram(slot: string) {
      await api.injectFault({ params, body: { kind: 'crash', nodes: slot } });
      await lab.pass(3);
    },
  };
}

it.each([undefined, 'kubernetes'] as const)(
  'stores only the declared counts, and takes back the spec that it shows (%s)',
  async (runner) => {
    const { api, put } = await start({ groups: db() }, runner);
    const { spec } = await api.getCluster({ params });
    expect(
      Object.keys(spec).filter((field) => ['peers', 'bootstrap', 'shaping', 'orphanMs'].includes(field)),
    ).toEqual([]);
    expect(await put(spec)).toMatchObject({ plan: emptyPlan, cluster: { specVersion: 1 } });
    const { plan } = await put({ ...spec, groups: db({ count: 5 }) });
    expect(plan).toMatchObject({ changed: ['groups.db.count'], add: ['db-4', 'db-5'], remove: [] });
  },
);

it('keeps its peers when a group of programs grows', async () => {
  const { put } = await start({ bootstrap: 1, peers: 2, groups: db() });
  const { plan } = await put({ bootstrap: 1, peers: 2, groups: db({ count: 4 }) });
  expect(plan).toEqual({ ...emptyPlan, changed: ['groups.db.count'], add: ['db-4'] });
});

it('names the folder that `skep up` fills in only if it has moved', async () => {
  const { put } = await start({ bootstrap: 1, peers: 0 });
  const changed = async (directory: string) =>
    (await put({ bootstrap: 1, peers: 0, directory, groups: db() })).plan.changed;
  expect([await changed('/one'), await changed('/other')]).toEqual([['groups.db'], ['directory']]);
});

it('accepts a field that only states the value that the cluster has', async () => {
  const { api, put } = await start({ groups: db() });
  const { shaping, orphanMs } = await api.getCluster({ params });
  const { plan } = await put({ groups: db(), bootstrap: 0, shaping, orphanMs });
  expect(hasWork(plan)).toBe(false);
});

it('brings a name back with its next generation', async () => {
  const { apply, machines } = await start({ groups: db() });
  for (const count of [2, 3]) await apply({ groups: db({ count }) });
  expect(await machines()).toBe('db-1@1 db-2@1 db-3@2');
});

it('brings a removed node back at its address, before it stops another', async () => {
  const { lab, api, apply } = await start({ groups: db() });
  const { address } = await api.removeNode({ params: { ...params, slot: 'db-3' } });
  await lab.pass(5);
  expect(await apply({ groups: db({ command: 'crash' }) })).toMatchObject({ pending: ['db-1@1', 'db-2@1'] });
  expect(await api.getCluster({ params })).toMatchObject({
    nodes: [{}, {}, { address }],
    update: { state: 'failed' },
  });
});

it.each([0, 1, 2, 3, 4])(
  'spares ready nodes that lose their quorum when a removed one returns (after %i s)',
  async (seconds) => {
    const { lab, apply } = await start({ groups: db({ command: 'quorum' }) });
    await apply({ groups: db({ count: 2, command: 'quorum' }) });
    await lab.pass(seconds);
    const update = await apply({ groups: db({ count: 4, command: 'crash' }) });
    expect(update).toMatchObject({ state: 'failed', pending: ['db-1@1', 'db-2@1'] });
  },
);

it('keeps the ready nodes if the survivor has failed', async () => {
  const { apply, breakProgram } = await start({ groups: db() });
  await breakProgram('db-1');
  expect(await apply({ groups: db({ count: 1 }) })).toMatchObject({ state: 'failed', removed: [] });
});

it('stops removing if the survivors fail without a node, also in a second attempt', async () => {
  const { lab, put, apply, breakProgram } = await start({ groups: db() });
  await put({ groups: db({ count: 1 }) });
  await lab.pass(4);
  await breakProgram('db-1');
  expect(await lab.finish()).toMatchObject({ state: 'failed', removed: ['db-3'], toRemove: ['db-2'] });
  expect(await apply({ groups: db({ count: 1 }) })).toMatchObject({ state: 'failed', removed: [] });
});

it('is not delayed by a failed node that is surplus, or in another group', async () => {
  const app = { command: 'serve' };
  const { apply, breakProgram } = await start({ groups: { app, ...db() } });
  for (const slot of ['app-1', 'db-2']) await breakProgram(slot);
  expect(await apply({ groups: { app, ...db({ count: 1, command: 'new' }) } })).toMatchObject({
    state: 'complete',
    removed: ['db-2', 'db-3'],
  });
});

it('applies `after` only to the first start of a slot', async () => {
  const { lab, api } = await start({
    heal: [],
    groups: { ...db(), app: { command: 'serve', after: ['db'] } },
  });
  await api.killNode({ params: { ...params, slot: 'db-1' } });
  await api.redeployNode({ params: { ...params, slot: 'app-1' } });
  await lab.pass(15);
  expect(lab.living().get('app-1')).toMatchObject({ isReady: true, agent: { id: { generation: 2 } } });
});

it('starts no program of a new group before all its nodes exist', async () => {
  const { lab, put } = await start({ groups: db() });
  const { plan } = await put({ groups: { big: { count: 70, command: 'serve' } } });
  expect(plan.spareMachines).toBe(3);
  while (!lab.living().get('big-1')?.started) await lab.pass(1);
  expect(lab.living().size).toBe(73);
});

it('keeps a node from `nodes add` through a failed update that counts it, and its rollback', async () => {
  const { api, apply, machines } = await start({ groups: db({ count: 1 }) });
  await api.addNode({ params, body: { group: 'db' } });
  await apply({ groups: db({ count: 2, command: 'crash' }) });
  await apply({ groups: db({ count: 1 }) });
  expect(await machines()).toBe('db-1@1 db-2@1');
});

it('lets a repeated request follow its update, and refuses a plan that is out of date', async () => {
  const { lab, put } = await start({ groups: db() });
  await put({ groups: db({ command: 'new' }) });
  await lab.pass(3);
  expect(await put({ groups: db({ command: 'new' }) }, { ifVersion: 1 })).toMatchObject({
    update: { id: 1 },
  });
  await expect(put({ groups: db({ count: 1 }) }, { ifVersion: 1 })).rejects.toThrow('has changed meanwhile');
});

it.each([
  [{ groups: db(), network: { latencyMs: 5 } }, {}, 'cannot change network'],
  [{ groups: db(), bootstrap: 1 }, {}, 'cannot gain or lose its ring'],
  [
    { groups: db(), peers: 1 },
    {},
    'cannot change peers while it runs. A cluster cannot gain or lose its ring',
  ],
  [{ groups: db(), orphanMs: 5_000 }, {}, 'cannot change orphan'],
  [{ groups: db(), run: {} }, {}, 'run'],
  [{ groups: db(), name: 'other' }, {}, 'Use the same name'],
  [{ groups: db({ count: 1 }) }, { dryrun: 'true' }, 'dryrun'],
  [{ groups: db() }, { owner: 'stack' }, 'this stack did not create it'],
])('refuses %j with %j', async (spec, query, reason) => {
  const { put } = await start({ groups: db() });
  await expect(put(spec, query)).rejects.toThrow(reason);
});

it.each(['run', 'stack'] as const)(
  'refuses the specs of other callers if a %s owns the cluster',
  async (owner) => {
    const { api } = await start({ groups: db() });
    await api.createCluster({ query: { owner }, body: { name: 'owned' } });
    await expect(api.applySpec({ params: { cluster: 'owned' }, body: { peers: 1 } })).rejects.toThrow(
      `belongs to a ${owner}`,
    );
  },
);

it('takes the settings of a run only from a run', async () => {
  const { api } = await start({ groups: db() });
  const body = { name: 'own', run: { isKept: true as const } };
  await expect(api.createCluster({ body })).rejects.toThrow('Only the cluster of a run');
  const { spec, run } = await api.createCluster({ query: { owner: 'run' }, body });
  expect([run, 'run' in spec]).toEqual([{ isKept: true }, false]);
});

it('can lose its last group of programs beside a ring, and get it back', async () => {
  const withPrograms = { bootstrap: 1, peers: 1, groups: db() };
  const { apply, machines } = await start(withPrograms);
  await apply({ bootstrap: 1, peers: 1 });
  await apply(withPrograms);
  expect(await machines()).toBe('bootstrap-1@1 peer-1@1 db-1@2 db-2@2 db-3@2');
});

it.each([
  ['crash late', 'keeps failing. It ended with exit code 1.', 2],
  ['exit', 'has exited with 0, but the old one kept running', 1],
  ['hang', 'did not become ready within 1m, and keeps running. It is unready (no answer)', 1],
  ['break quorum', 'It is unready (no quorum)', 1],
])('stops the version `%s` twice, and goes back', async (command, reason, reached) => {
  const { lab, apply } = await start({ groups: db() });
  const commands = () => lab.membersOf('db').map(({ started }) => started!.command);
  for (const _ of [1, 2]) {
    expect(await apply({ groups: db({ command }) })).toMatchObject({
      state: 'failed',
      message: expect.stringContaining(reason),
    });
    expect(commands().filter((each) => each === command)).toHaveLength(reached);
  }
  expect(await apply({ groups: db() })).toMatchObject({ state: 'complete' });
});

it('does not spread a version that breaks only the other nodes, and names the way back', async () => {
  const { api, apply } = await start({ groups: db() });
  for (const _ of [1, 2])
    expect(await apply({ groups: db({ command: 'break others' }) })).toMatchObject({
      state: 'failed',
      pending: ['db-1@1', 'db-2@1'],
    });
  expect((await apply({ groups: db() })).message).toContain('redeploy db-3 with --force');
  await api.redeployNode({ params: { ...params, slot: 'db-3' } });
  expect(await apply({ groups: db() })).toMatchObject({ state: 'complete' });
});

it('lets a program exit after a forced redeployment', async () => {
  const { api, apply } = await start({ groups: db({ count: 1 }) });
  await apply({ groups: db({ count: 1, command: 'exit' }) });
  await api.redeployNode({ params: { ...params, slot: 'db-1' } });
  expect(await apply({ groups: db({ count: 1, command: 'exit' }) })).toMatchObject({ state: 'complete' });
});

it('waits for a long `within` without a restart, until a newer spec takes over', async () => {
  const { lab, api, put, apply } = await start({ groups: db({ count: 1 }) });
  await apply({ groups: db({ count: 1, command: 'hang' }) });
  await put({ groups: db({ count: 1, command: 'hang', ready: { command: 'check', withinMs: 7_200_000 } }) });
  await lab.pass(600);
  expect(await api.getCluster({ params })).toMatchObject({
    update: { state: 'running' },
    nodes: [{ program: { starts: 2 } }],
  });
  expect(await apply({ groups: db({ count: 1 }) })).toMatchObject({ state: 'complete' });
});

it('gives REST, Prometheus and CloudWatch the same health', async () => {
  const { lab, api, breakProgram } = await start({
    groups: { ...db({ command: 'quorum' }), app: { command: 'serve' } },
  });
  for (const slot of ['db-1', 'db-2']) await breakProgram(slot);
  await lab.pass(10);
  expect((await api.listNodes({ params })).map(({ health }) => health)).toEqual([
    'stopped',
    'stopped',
    'unready',
    'healthy',
  ]);
  expect(await (await api.getMetrics({})).text()).toContain('role="program",health="healthy"} 1');
  expect(lab.world.api.countHealth()).toEqual({
    ServingNodes: 1,
    UnreadyPrograms: 3,
    NearlyFullDisks: 0,
    MissingImages: 0,
  });
});

it('stops if an operator removes the node that has a bad version', async () => {
  const { lab, api, put } = await start({ groups: db() });
  await put({ groups: db({ command: 'hang' }) });
  await lab.pass(20);
  await api.removeNode({ params: { ...params, slot: 'db-3' } });
  expect(await lab.finish()).toMatchObject({ state: 'failed', pending: ['db-1@1', 'db-2@1'] });
});

it.each([
  ['ask', 'unready'],
  ['check', 'healthy'],
])('after an exit with 0, the ready command `%s` makes a node %s', async (command, health) => {
  const { api } = await start({ groups: db({ count: 1, command: 'exit', ready: { command } }) });
  expect(await api.listNodes({ params })).toMatchObject([{ health, program: { state: 'exited' } }]);
});

it('repairs a group whose programs have all exited with 0', async () => {
  const { apply } = await start({ groups: db({ command: 'exit' }) });
  expect(await apply({ groups: db({ command: 'quorum' }) })).toMatchObject({ state: 'complete' });
});

it('keeps a late crash on the first node with a longer `minReady`, and counts the failures', async () => {
  const { api, apply } = await start({ groups: db() });
  const groups = db({ command: 'crash late', minReadyMs: 60_000 });
  expect(await apply({ groups })).toMatchObject({ state: 'failed', pending: ['db-1@1', 'db-2@1'] });
  expect(await (await api.getMetrics({ query: { peers: 'each' } })).text()).toMatch(
    /program_failures_total.*db-3.* [1-9]/,
  );
});
