/** Examples for the rule that only the scheduler takes nodes down, and only while their group can spare them. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { etcdSpec } from './etcd.ts';
import { Lab, params } from './lab.ts';

const node = (slot: string) => ({ params: { ...params, slot } });
const correctedCheck = { ready: { command: 'check more', within: '20s' } };

async function start(fields: object = {}) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const { api, etcd } = lab;
  const put = (changes: object) =>
    api.applySpec({ params, body: etcdSpec({ count: 3, ...fields, ...changes }) });
  await put({});
  await lab.pass(20);
  const launches: { slot: string; second: number }[] = [];
  lab.onLaunch = (slot) => launches.push({ slot, second: lab.seconds });
  return {
    lab,
    api,
    etcd,
    put,
    apply: (changes: object) => put(changes).then(() => lab.finish()),
    launched: () => launches.map(({ slot }) => slot),
    /** The seconds between two launches. */
    gaps: () => launches.slice(1).map(({ second }, at) => second - launches[at]!.second),
    operations: () => api.listOperations({ params }),
    async stop(slot: string) {
      await api.stopNode(node(slot));
      await lab.pass(3);
    },
  };
}

describe('programs that run, but fail their checks', () => {
  it('go one at a time, as the plan says', async () => {
    const { lab, etcd, put, gaps } = await start();
    etcd.brokenChecks = ['check'];
    await lab.pass(15);
    const { plan } = await put(correctedCheck);
    expect(plan.notes.join()).toMatch(/No node of db is ready.*after 20s.*1m in all.*maxUnavailable: 100%/);
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    expect(gaps().map((gap) => gap > 1)).toEqual([true, true]);
  });

  it('follow after `ready.within`, so that a quorum can return', async () => {
    const { lab, apply, gaps } = await start({ count: 5, command: 'hang', members: undefined });
    await lab.pass(10);
    expect(await apply({ command: 'quorum' })).toMatchObject({ state: 'complete' });
    expect(gaps().map((gap) => gap >= 20)).toEqual([true, true, false, false]);
  });

  it('fail the update when the last one has had its time', async () => {
    const { lab, apply, launched } = await start({ command: 'hang', members: undefined });
    lab.quorumSize = 9;
    const { state, message } = await apply({ command: 'quorum' });
    expect([state, launched()]).toEqual(['failed', ['db-3', 'db-2', 'db-1']]);
    expect(message).toContain('did not become ready');
  });

  it('keep their machines after the first has failed, if they have no disk', async () => {
    const { lab, apply, launched } = await start({ command: 'hang', members: undefined, disk: 'none' });
    lab.quorumSize = 9;
    expect(await apply({ command: 'quorum', image: 'two' })).toMatchObject({ state: 'failed' });
    expect(launched()).toEqual(['db-3']);
  });
});

it('updates programs together that do not run, and says so', async () => {
  const { lab, put, gaps } = await start({ command: 'crash', members: undefined });
  const { plan } = await put({ command: 'quorum' });
  expect(plan.notes).toContain(
    'These programs do not run, so they get the update together: db-1, db-2, db-3.',
  );
  expect(await lab.finish()).toMatchObject({ state: 'complete' });
  expect(gaps().slice(-2)).toEqual([0, 0]);
});

it('says in the plan that a larger maxUnavailable takes several nodes', async () => {
  const { put } = await start({ count: 5, maxUnavailable: 2 });
  const { plan } = await put(correctedCheck);
  expect(plan.notes).toEqual(['Up to 2 nodes of db can be down together, as maxUnavailable allows.']);
});

it('lets a surplus member that is down leave before it restarts another', async () => {
  const { lab, etcd, apply, stop } = await start();
  await stop('db-3');
  lab.onLaunch = () => expect(etcd.changes).toEqual(['leave db-3']);
  expect(await apply({ count: 2, ...correctedCheck })).toMatchObject({ state: 'complete' });
});

it('gives a node that has just restarted its time, also if another update takes over', async () => {
  const { lab, put, launched, gaps } = await start({ minReady: '10s' });
  await put(correctedCheck);
  while (launched().length === 0) await lab.pass(1);
  await lab.pass(2);
  await put({ ...correctedCheck, count: 2 });
  expect(await lab.finish()).toMatchObject({ state: 'complete' });
  expect(gaps()[0]).toBeGreaterThanOrEqual(10);
});

it('forgets the stop of a member that has left', async () => {
  const { lab, api, apply, stop } = await start({ count: 5 });
  await stop('db-3');
  await api.removeNode(node('db-3'));
  await lab.pass(20);
  expect(await apply({ count: 4 })).toMatchObject({ state: 'complete' });
});

it('tries a stalled `leave` again if its member keeps the others from their update', async () => {
  const { etcd, apply } = await start();
  etcd.troubleOf = ({ name }) => (name === 'leave' ? 'acts and fails' : undefined);
  for (const count of [2, 3]) expect(await apply({ count })).toMatchObject({ state: 'failed' });
  etcd.troubleOf = () => undefined;
  expect(await apply({ ...correctedCheck, count: 1 })).toMatchObject({ state: 'complete' });
  expect(etcd.names).toEqual(['db-1']);
});

it('keeps the members that a spec counts again while it reads their disks', async () => {
  const { lab, etcd, put, apply } = await start();
  await apply({ count: 0 });
  await put({ count: 1 });
  await lab.pass(3);
  expect(await apply({})).toMatchObject({ state: 'complete' });
  expect(etcd.changes).toEqual([]);
});

describe('while db-2 is stopped', () => {
  const refusal = /With db-3, 2 of 3 nodes of db are down.*db-2 is stopped.*--max-unavailable 2/;

  it('refuses to remove, empty or move another node', async () => {
    const { api, stop } = await start({ command: 'serve', members: undefined });
    await stop('db-2');
    await expect(api.removeNode(node('db-3'))).rejects.toThrow(refusal);
    await expect(api.redeployNode({ ...node('db-3'), query: { emptyDisk: 'true' } })).rejects.toThrow(
      refusal,
    );
    const nodes = [{ slot: 'db-3', from: null }];
    await expect(api.restoreNodes({ params, body: { nodes } })).rejects.toThrow(refusal);
    await api.restoreNodes({ params, body: { nodes, maxUnavailable: 2 } });
    await api.removeNode(node('db-2'));
  });

  it('still runs `leave` if the request raises the limit', async () => {
    const { lab, api, etcd, stop } = await start({ count: 5 });
    await stop('db-2');
    await expect(api.removeNode(node('db-3'))).rejects.toThrow('2 of 5 nodes of db are down');
    await api.removeNode({ ...node('db-3'), query: { maxUnavailable: '2' } });
    await lab.pass(15);
    expect(etcd.changes).toEqual(['leave db-3']);
  });
});

describe('an open removal', () => {
  it('waits for its group, shows why, and can be cancelled', async () => {
    const { lab, api, etcd, stop, operations } = await start({ count: 5 });
    await api.removeNode(node('db-5'));
    await lab.pass(1);
    await api.removeNode(node('db-4'));
    await stop('db-1');
    await lab.pass(30);
    const message = expect.stringMatching(/With db-4, 2 of 4 nodes.*db-1 is stopped/);
    expect(await operations()).toEqual([{ slot: 'db-4', kind: 'remove', message, canCancel: true }]);
    expect(await api.cancelOperations({ params })).toMatchObject([{ slot: 'db-4' }]);
    await api.startNode(node('db-1'));
    await lab.pass(20);
    expect([await operations(), etcd.changes]).toEqual([[], ['leave db-5']]);
  });

  it.each([
    ['hangs', []],
    ['acts and hangs', ['leave db-3', 'join db-3']],
  ] as const)('leaves a member behind after a cancellation, if `leave` %s', async (trouble, changes) => {
    const { lab, api, etcd, operations } = await start();
    etcd.troubleOf = () => trouble;
    await api.removeNode(node('db-3'));
    await lab.pass(5);
    await api.cancelOperations({ params });
    etcd.troubleOf = () => undefined;
    await lab.pass(40);
    expect([await operations(), etcd.changes, etcd.names]).toEqual([[], changes, ['db-1', 'db-2', 'db-3']]);
  });
});

describe('the plan names the disk that a node gets', () => {
  it('after the counts 3, 1, 0 and 3', async () => {
    const { lab, etcd, put, apply } = await start();
    for (const count of [1, 0]) await apply({ count });
    const { plan } = await put({ count: 3 });
    expect(plan.join).toEqual(['db-2', 'db-3']);
    expect(plan.notes.join()).toMatch(/earlier disks, with the data: db-1 \(\d+ \w+ old\)\./);
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    expect([etcd.names, etcd.violations]).toEqual([['db-1', 'db-2', 'db-3'], []]);
  });

  it('after a `leave` that has failed', async () => {
    const { lab, api, etcd, put } = await start();
    etcd.troubleOf = () => 'acts and fails';
    await api.removeNode(node('db-3'));
    await lab.pass(20);
    etcd.troubleOf = () => undefined;
    const { plan } = await put({ members: { join: 'join', leave: 'corrected' } });
    expect(plan.join).toEqual(['db-3']);
    expect(plan.notes.join()).not.toMatch(/earlier disks|disks delete/);
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
  });
});

describe('an older copy of the store', () => {
  async function startWithOlderStore() {
    const started = await start({ count: 1 });
    const { lab, apply } = started;
    const rows = await lab.world.store.list('');
    await apply({ count: 3 });
    await lab.restoreStore(rows);
    const disks = () => ['db-1', 'db-2', 'db-3'].map((slot) => lab.living().get(slot)?.disk);
    return { ...started, disks, before: disks() };
  }

  it('changes nothing until the next spec, and says what else has returned', async () => {
    const { lab, api, etcd, disks, before } = await startWithOlderStore();
    await lab.pass(120);
    expect(await api.getCluster({ params })).toMatchObject({
      members: { db: { names: ['db-1', 'db-2', 'db-3'] } },
      olderStore: { awaitsSpec: true, message: expect.stringMatching(/gone back in time.*revoked tokens/) },
    });
    expect([etcd.changes, disks()]).toEqual([['join db-2', 'join db-3'], before]);
  });

  it.each([0, 5])('keeps the disks and the quorum if the spec comes after %i s', async (seconds) => {
    const { lab, api, etcd, put, disks, before } = await startWithOlderStore();
    await lab.pass(seconds);
    const { plan } = await put({ count: 3 });
    expect(plan.join).toBeUndefined();
    expect(plan.notes.join()).toContain('db-2, db-3. Skep stops those machines one at a time');
    const ended = await lab.finish(() => {
      expect(lab.membersOf('db').filter(({ isRunning }) => isRunning).length).toBeGreaterThan(1);
    });
    expect(ended).toMatchObject({ state: 'complete' });
    expect(disks().map((disk, at) => disk === before[at])).toEqual([true, true, true]);
    expect(etcd.changes).toEqual(['join db-2', 'join db-3']);
    expect(await api.listNodes({ params })).toMatchObject(Array(3).fill({ health: 'healthy' }));
  });
});

describe('during an update', () => {
  it('a kill of the new node does not blame its version', async () => {
    const { lab, api, put } = await start({ minReady: '10s' });
    await put(correctedCheck);
    await lab.pass(5);
    await api.killNode(node('db-3'));
    expect(await lab.finish()).toMatchObject({ state: 'complete', done: expect.arrayContaining(['db-3@2']) });
  });

  it('a deletion of the cluster ends the wait for the update', async () => {
    const { lab, api, put } = await start();
    await put(correctedCheck);
    lab.world.launcher.stop = () => new Promise(() => undefined);
    await api.deleteCluster({ params });
    await expect(api.getUpdate({ params })).rejects.toThrow('is being deleted');
  });
});

describe('a restart', () => {
  it('takes the programs in turn on their machines, with the leader last', async () => {
    const { lab, api, etcd, launched, gaps } = await start({ leader: 'leader' });
    etcd.leader = 'db-3';
    await api.restartNodes({ params, body: { nodes: 'db' } });
    expect(await lab.finish()).toMatchObject({ state: 'complete', done: ['db-1@1', 'db-2@1', 'db-3@1'] });
    expect([launched(), gaps().map((gap) => gap > 1)]).toEqual([
      ['db-2', 'db-1', 'db-3'],
      [true, true],
    ]);
  });

  it('keeps the version of an outdated node', async () => {
    const { lab, api } = await start();
    const body = etcdSpec({ count: 3, ...correctedCheck });
    await api.applySpec({ params, query: { rollingUpdate: 'false' }, body });
    await api.restartNodes({ params, body: { nodes: 'db', maxUnavailable: '100%' } });
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    expect(await api.listNodes({ params })).toMatchObject(
      Array(3).fill({ specVersion: 1, program: { starts: 2 } }),
    );
  });

  it('is refused while another node is unready from a failed update', async () => {
    const { lab, api, etcd, apply, launched } = await start();
    etcd.brokenChecks = ['check more'];
    expect(await apply(correctedCheck)).toMatchObject({ state: 'failed' });
    const restart = (nodes: string) => api.restartNodes({ params, body: { nodes } });
    await expect(restart('db-1')).rejects.toThrow('has failed at db-3, which is still not ready');
    etcd.brokenChecks = [];
    await lab.pass(10);
    await restart('db-1');
    expect([(await lab.finish()).state, launched()]).toEqual(['complete', ['db-3', 'db-1']]);
  });

  it('starts a program that a fault has ended, and refuses one that is stopped', async () => {
    const { lab, api, launched, stop } = await start();
    await api.injectFault({ params, body: { kind: 'crash', nodes: 'db-1' } });
    await lab.pass(3);
    await api.restartNodes({ params, body: { nodes: 'db-1' } });
    expect([(await lab.finish()).state, launched()]).toEqual(['complete', ['db-1']]);
    await stop('db-1');
    await expect(api.restartNodes({ params, body: { nodes: 'db-1' } })).rejects.toThrow('skep nodes start');
  });
});
