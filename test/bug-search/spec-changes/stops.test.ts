/** The rules of docs/how-to/operate-a-cluster.md: stopped nodes, missing nodes and the alarm. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { Lab, params } from './lab.ts';

const spec = (fields: object = {}) => ({
  groups: { db: { count: 5, command: 'serve', ready: { command: 'check', within: '20s' }, ...fields } },
});
const db1 = { params: { ...params, slot: 'db-1' } };

async function start(fields: object = {}) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const { api } = lab;
  const put = (changes: object) => api.applySpec({ params, body: spec({ ...fields, ...changes }) });
  await put({});
  await lab.pass(10);
  const launches: string[] = [];
  lab.onLaunch = (slot) => launches.push(slot);
  return {
    lab,
    api,
    put,
    launches,
    apply: (changes: object) => put(changes).then(() => lab.finish()),
    alarms: () => lab.world.api.countHealth().UnreadyPrograms,
    first: async () => (await api.listNodes({ params })).find(({ slot }) => slot === 'db-1')!,
    async stopFirst() {
      expect(await api.stopNode(db1)).toMatchObject({ stop: 'pending' });
      await lab.pass(3);
    },
  };
}

describe('a stopped node', () => {
  it('stays down through healing and `count: 0`, and raises no alarm', async () => {
    const { lab, api, apply, stopFirst, first, launches, alarms } = await start();
    await stopFirst();
    await api.killNode(db1);
    await lab.pass(60);
    expect(await first()).toMatchObject({ generation: 2, health: 'stopped', stop: 'complete' });
    for (const count of [0, 5]) expect(await apply({ count })).toMatchObject({ state: 'complete' });
    await lab.pass(60);
    expect([launches.includes('db-1'), alarms()]).toEqual([false, 0]);
    await api.startNode(db1);
    await lab.pass(5);
    expect(await first()).toMatchObject({ generation: 3, health: 'healthy' });
  });

  it('makes an update that needs its place fail before any change', async () => {
    const { api, put, stopFirst } = await start();
    await stopFirst();
    const remedy = /db-1 is stopped.*skep nodes start db-1.*raise its maxUnavailable/;
    await expect(put({ command: 'new' })).rejects.toThrow(remedy);
    await expect(api.startUpdate({ params, body: { nodes: 'db-2' } })).rejects.toThrow(remedy);
    expect(await api.getCluster({ params })).toMatchObject({ specVersion: 1 });
  });

  it.each([{ command: 'new' }, { image: 'two' }])(
    'counts towards maxUnavailable, and gets %j at its start',
    async (change) => {
      const { lab, api, put, stopFirst, first } = await start({ maxUnavailable: 2, image: 'one' });
      await stopFirst();
      await put(change);
      let fewestReady = 5;
      const ended = await lab.finish(() => {
        fewestReady = Math.min(fewestReady, lab.membersOf('db').filter(({ isReady }) => isReady).length);
      });
      expect([ended.state, fewestReady >= 3, ended.done.length]).toEqual(['complete', true, 4]);
      expect(await first()).toMatchObject({
        stop: 'complete',
        outdated: Object.keys(change).map(() => expect.any(String)),
      });
      await api.startNode(db1);
      await lab.pass(10);
      expect(lab.living().get('db-1')!.started).toMatchObject(change);
      expect(await first()).not.toHaveProperty('outdated');
    },
  );

  it('does not get the version of a failed update', async () => {
    const { lab, api, apply, stopFirst } = await start({ maxUnavailable: 2 });
    await stopFirst();
    expect(await apply({ command: 'crash' })).toMatchObject({ state: 'failed' });
    await api.startNode(db1);
    await lab.pass(10);
    expect(lab.living().get('db-1')).toMatchObject({ isReady: true, started: { command: 'serve' } });
  });

  it('is also the result of a `stop` fault without an end, until a `restart` fault', async () => {
    const { lab, api, first } = await start();
    await api.injectFault({ params, body: { kind: 'stop', nodes: 'db-1' } });
    await lab.pass(3);
    expect(await first()).toMatchObject({ stop: 'complete' });
    await api.injectFault({ params, body: { kind: 'restart', nodes: 'db-1', disk: 'keep' } });
    await lab.pass(5);
    expect(await first()).toMatchObject({ health: 'healthy' });
  });
});

describe('the alarm', () => {
  it('counts a missing node, until `nodes add` brings it back with its disk', async () => {
    const { lab, api, alarms } = await start();
    const disk = lab.diskOf('db-1')!.id;
    await api.removeNode(db1);
    await lab.pass(10);
    expect([(await api.getCluster({ params })).missing, alarms()]).toEqual([['db-1'], 1]);
    expect(await api.addNode({ params, body: { group: 'db' } })).toMatchObject({ slot: 'db-1' });
    await lab.pass(10);
    expect([lab.diskOf('db-1')!.id, alarms()]).toEqual([disk, 0]);
  });

  it('counts a program that crashes every 20 s in each sample, and forgets it afterwards', async () => {
    const { lab, first, alarms } = await start({ count: 1 });
    const samples = [];
    for (let second = 0; second < 100; second++) {
      if (second % 20 === 0) lab.living().get('db-1')!.crashProgram();
      await lab.pass(1);
      if (second >= 60) samples.push(alarms());
    }
    expect(samples).toEqual(Array(40).fill(1));
    expect(await first()).toMatchObject({ health: 'crashing' });
    await lab.pass(90);
    expect(await first()).toMatchObject({ health: 'healthy' });
  });

  it('does not count a single crash', async () => {
    const { lab, alarms } = await start({ count: 1 });
    lab.living().get('db-1')!.crashProgram();
    await lab.pass(10);
    expect(alarms()).toBe(0);
  });
});

it('the cluster no longer shows a failed update whose work the operator has done by force', async () => {
  const { lab, api, put } = await start({ count: 1 });
  lab.isCutOff = () => true;
  await put({ command: 'new' });
  expect(await lab.finish()).toMatchObject({ state: 'failed' });
  expect(await api.getCluster({ params })).toMatchObject({ update: { state: 'failed' } });
  lab.isCutOff = () => false;
  await api.redeployNode(db1);
  await lab.pass(30);
  expect(await api.getCluster({ params })).not.toHaveProperty('update');
});
