/** Examples for the rules of docs/how-to/change-members.md. members.properties.test.ts mixes them. */
import { expect, it, onTestFinished } from 'vitest';
import { etcdSpec } from './etcd.ts';
import { Lab, params } from './lab.ts';

const node = (slot: string) => ({ params: { ...params, slot } });

async function start(fields: object) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const { api, etcd } = lab;
  const put = (changes: object) => api.applySpec({ params, body: etcdSpec({ ...fields, ...changes }) });
  await put({});
  await lab.pass(10);
  const launches: string[] = [];
  lab.onLaunch = (slot) => launches.push(slot);
  return {
    lab,
    api,
    etcd,
    launches,
    apply: (changes: object) => put(changes).then(() => lab.finish()),
    members: async () => (await api.getCluster({ params })).members!.db!.names,
    health: async () =>
      Object.fromEntries((await api.listNodes({ params })).map(({ slot, health }) => [slot, health])),
  };
}

const threeHealthy = { 'db-1': 'healthy', 'db-2': 'healthy', 'db-3': 'healthy' };

it('changes one member at a time', async () => {
  const { etcd, apply } = await start({ count: 1 });
  for (const count of [3, 1]) expect(await apply({ count })).toMatchObject({ state: 'complete' });
  expect(etcd.changes).toEqual(['join db-2', 'join db-3', 'leave db-3', 'leave db-2']);
  expect(etcd.violations).toEqual([]);
});

it('keeps a node whose `leave` fails, and stops the update with the output', async () => {
  const { etcd, apply, health, launches } = await start({ count: 3 });
  etcd.troubleOf = () => 'fails';
  const { state, message } = await apply({ count: 1 });
  expect(state).toBe('failed');
  expect(message).toContain('etcdserver: request timed out');
  expect(message).toContain('db-3 keeps running');
  expect(await health()).toEqual(threeHealthy);
  expect(launches).toEqual([]);
});

it('keeps the disk of a member whose `leave` fails, and says so', async () => {
  const { lab, api, etcd, apply } = await start({ count: 3 });
  etcd.troubleOf = () => 'fails';
  await api.startUpdate({ params, body: { nodes: 'db-2', emptyDisk: true } });
  expect(await lab.finish()).toMatchObject({
    state: 'failed',
    message: expect.stringMatching(/^`leave`.*db-2 keeps running/),
  });
  etcd.troubleOf = () => undefined;
  expect(await apply({ count: 4 })).toMatchObject({ state: 'complete' });
  expect(etcd.changes).toEqual(['join db-4']);
});

it.each(['db-1', 'db-3'])(
  'founds a new group if only the disk of %s is left, which has left the old one',
  async (slot) => {
    const { lab, api, health, members } = await start({ count: 3 });
    await api.removeNode(node(slot));
    await lab.pass(20);
    await api.deleteCluster({ params });
    await lab.pass(20);
    const { volumes } = lab.world.launcher;
    for (const [key, volume] of volumes) if (volume.slot !== slot) volumes.delete(key);
    const [kept] = volumes.keys();
    await api.applySpec({ params, body: etcdSpec({ count: 2 }) });
    await lab.pass(40);
    expect(await health()).toEqual({ 'db-1': 'healthy', 'db-2': 'healthy' });
    expect(await members()).toEqual(['db-1', 'db-2']);
    expect(volumes.has(kept!)).toBe(true);
  },
);

it('stalls if `leave` fails after its effect, and goes on with the next apply', async () => {
  const { etcd, apply, health } = await start({ count: 3 });
  etcd.troubleOf = () => 'acts and fails';
  expect((await apply({ count: 2 })).message).toContain('Skep cannot tell whether db-3 is still a member');
  etcd.troubleOf = () => undefined;
  expect(await apply({ count: 3 })).toMatchObject({ state: 'complete' });
  expect(await health()).toEqual(threeHealthy);
});

it('founds a group before it removes one of the founders', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await lab.api.applySpec({ params, body: etcdSpec({ count: 3 }) });
  await lab.api.removeNode(node('db-2'));
  await lab.pass(15);
  expect(lab.etcd.names).toEqual(['db-1', 'db-3']);
});

it('lets a node found its group, even if it was stopped before its first start', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await lab.api.applySpec({ params, body: etcdSpec({ count: 1 }) });
  await lab.api.stopNode(node('db-1'));
  await lab.pass(5);
  await lab.api.startNode(node('db-1'));
  await lab.pass(5);
  expect(lab.etcd.names).toEqual(['db-1']);
});

it('takes out a new member that never becomes ready', async () => {
  const { etcd, apply, health, members } = await start({ count: 3 });
  etcd.broken = ['db-4'];
  const { state, message } = await apply({ count: 5 });
  expect(state).toBe('failed');
  expect(message).toContain('db-4 did not become ready');
  expect(etcd.changes).toEqual(['join db-4', 'leave db-4']);
  expect(await members()).toEqual(['db-1', 'db-2', 'db-3']);
  expect(await health()).toEqual(threeHealthy);
});

it('updates the leader last', async () => {
  const { etcd, apply, launches } = await start({ count: 3, leader: 'leader' });
  etcd.leader = 'db-3';
  expect(await apply({ env: { VERSION: '2' } })).toMatchObject({ state: 'complete' });
  expect(launches).toEqual(['db-2', 'db-1', 'db-3']);
});

it('asks for the leader again before each node', async () => {
  const { lab, etcd, apply, launches } = await start({ count: 3, leader: 'leader' });
  etcd.leader = 'db-1';
  lab.onLaunch = (slot) => {
    launches.push(slot);
    etcd.leader = 'db-2';
  };
  expect(await apply({ env: { VERSION: '2' } })).toMatchObject({ state: 'complete' });
  expect(launches).toEqual(['db-3', 'db-1', 'db-2']);
});

it('starts the recorded members first if the count is lower after `count: 0`', async () => {
  const { etcd, apply, health, launches } = await start({ count: 3 });
  expect(await apply({ count: 0 })).toMatchObject({ state: 'complete' });
  expect(etcd.changes).toEqual([]);
  etcd.hasBeenReady = true;
  expect(await apply({ count: 1 })).toMatchObject({ state: 'complete' });
  expect(launches.toSorted()).toEqual(['db-1', 'db-2', 'db-3']);
  expect(etcd.changes).toEqual(['leave db-3', 'leave db-2']);
  expect(await health()).toEqual({ 'db-1': 'healthy' });
  expect(etcd.violations).toEqual([]);
});

it('runs no command for a forced removal, or for a forced return with the old disk', async () => {
  const { lab, api, etcd, members, health } = await start({ count: 3 });
  const commands: string[] = [];
  etcd.troubleOf = ({ name }) => {
    commands.push(name);
    return undefined;
  };
  await api.removeNode({ ...node('db-3'), query: { force: 'true' } });
  await lab.pass(20);
  expect(await members()).toEqual(['db-1', 'db-2']);
  await api.addNode({ params, body: { group: 'db', slot: 'db-3', force: true } });
  await lab.pass(20);
  expect(await health()).toEqual(threeHealthy);
  expect(commands).toEqual([]);
});

it('undoes a removal that makes the rest of a group without `members` unready', async () => {
  const { lab, apply, health } = await start({ count: 3, command: 'quorum', members: undefined });
  lab.quorumSize = 3;
  const { disk } = lab.living().get('db-2')!;
  const { state, message } = await apply({ count: 1 });
  expect(state).toBe('failed');
  expect(message).toContain('So Skep has brought db-2 back');
  expect(await health()).toEqual({ 'db-1': 'healthy', 'db-2': 'healthy' });
  expect(lab.living().get('db-2')!.disk).toBe(disk);
});
