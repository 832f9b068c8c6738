/** The rules of docs/how-to/keep-data.md#restore-a-group that the control API decides, each with its smallest example. */
import type { NewRestore } from '@skep/contract';
import { EndUnconfirmed, type Launcher } from '@skep/control-api';
import { expect, it, onTestFinished } from 'vitest';
import { etcdSpec } from './etcd.ts';
import { Lab, params } from './lab.ts';

const zones = ['north-a', 'north-b', 'north-c'];
const specWith = (fields: object = {}) => ({ groups: { db: { count: 3, command: 'serve', ...fields } } });
const node = (slot: string) => ({ params: { ...params, slot } });

/** Each node has the snapshot `snap-N`, and lies in a zone of its own. */
async function start(fields: object = {}) {
  const lab = await Lab.open('aws');
  onTestFinished(() => lab.close());
  const { api } = lab;
  const { launcher } = lab.world;
  let addresses = 0;
  const inZones: Pick<Launcher, 'zones' | 'zoneOf' | 'allocate'> = {
    zones,
    zoneOf: (host) => zones[Number(host.split('.')[2])],
    allocate: async (_count, _taken, { slots }) =>
      slots.map(({ disk }) => {
        const zone = disk?.zone ? zones.indexOf(disk.zone) : addresses % zones.length;
        addresses += 1;
        return {
          listen: { host: `10.0.${zone}.${addresses}`, port: 6881 },
          ringPort: 6882,
          healthPort: 6883,
        };
      }),
  };
  Object.assign(launcher, inZones);
  await api.applySpec({ params, body: specWith(fields) });
  await lab.pass(10);
  const slots = (await api.listNodes({ params })).map(({ slot }) => slot);
  const all = slots.map((slot) => ({ slot, from: slot.replace('db', 'snap') }));
  for (const { slot, from } of all)
    launcher.sources.push({
      id: from,
      isSnapshot: true,
      cluster: 'lab',
      slot,
      takenAtMs: 5_000,
      sizeGiB: 10,
    });

  /** The runner cannot confirm the end of this node's machine, until the returned function is called. */
  function cutOff(slot: string): () => void {
    const { token } = launcher.living(slot)!.machine;
    const stop = launcher.stop.bind(launcher);
    (launcher as Launcher).stop = async (machine, { isForced }) => {
      if (machine.token !== token) return stop(machine);
      if (!isForced) throw new EndUnconfirmed('Its zone does not answer.');
    };
    lab.isCutOff = (other) => other === slot && launcher.living(slot)?.machine.token === token;
    return () => Object.assign(launcher, { stop });
  }
  return {
    lab,
    api,
    launcher,
    all,
    cutOff,
    restore: (nodes: NewRestore['nodes'], more: Partial<NewRestore> = {}) =>
      api.restoreNodes({ params, body: { nodes, start: true, ...more } }),
    plan: (...nodes: NewRestore['nodes']) =>
      api.restoreNodes({ params, query: { dryRun: 'true' }, body: { nodes, start: true } }),
    /** The living machines, each with its disk. */
    running: () =>
      [...launcher.machines.values()]
        .filter(({ alive }) => alive)
        .map(({ request: { machine }, volume }) => `${machine.slot}@${machine.generation} ${volume!.id}`)
        .sort(),
    disks: async () =>
      (await api.listDisks({})).map(({ id, assignment, state }) => `${id} ${assignment ?? state}`).sort(),
  };
}

const before = ['db-1@1 vol-1', 'db-2@1 vol-2', 'db-3@1 vol-3'];
const restored = ['db-1@2 vol-4', 'db-2@2 vol-5', 'db-3@2 vol-6'];

it('starts no member before all have stopped, also through a restart of the control API', async () => {
  const { lab, all, restore, cutOff, running, disks } = await start();
  const reconnect = cutOff('db-2');
  await restore(all);
  await lab.pass(60);
  await lab.world.restart(1_000);
  await lab.pass(60);
  expect(running()).toEqual(['db-2@1 vol-2']);
  reconnect();
  await lab.pass(30);
  expect(running()).toEqual(restored);
  expect(await disks()).toEqual([
    ...[1, 2, 3].map((n) => `vol-${n} replaced`),
    ...[4, 5, 6].map((n) => `vol-${n} in-use`),
  ]);
});

it('runs no restored program before its start, also through a restart of the control API', async () => {
  const { lab, api, all, running } = await start();
  const launched: string[] = [];
  lab.onLaunch = (slot) => launched.push(slot);
  const { warnings } = await api.restoreNodes({ params, body: { nodes: all } });
  expect(warnings.join()).toContain('signed or acknowledged');
  await lab.world.restart(1_000);
  await lab.pass(60);
  expect([running(), launched]).toEqual([restored, []]);
  expect(await api.listNodes({ params })).toMatchObject(Array(3).fill({ stop: 'complete' }));
  await api.startNode(node('db-2'));
  await lab.pass(10);
  expect(launched).toEqual(['db-2']);
});

it('restores a group that is too large for one commit', async () => {
  const { lab, api, launcher, all, restore } = await start({ count: 40 });
  const launch = launcher.launch.bind(launcher);
  let overlaps = 0;
  launcher.launch = (request) => {
    if (all.some(({ slot }) => launcher.living(slot)?.machine.generation === 1)) overlaps += 1;
    return launch(request);
  };
  await restore(all);
  await lab.pass(30);
  expect(await api.listNodes({ params })).toMatchObject(Array(40).fill({ generation: 2, health: 'healthy' }));
  expect(overlaps).toBe(0);
});

it('completes a restore when the cluster goes down, and never finds the old disks again', async () => {
  const { lab, api, all, restore, running } = await start();
  await restore(all);
  await api.deleteCluster({ params });
  await lab.pass(60);
  await api.applySpec({ params, body: specWith() });
  await lab.pass(10);
  expect(running()).toEqual(['db-1@1 vol-4', 'db-2@1 vol-5', 'db-3@1 vol-6']);
});

it('goes back to a replaced disk, and empties only the current one', async () => {
  const { lab, api, restore, running, disks } = await start({ count: 1 });
  await restore([{ slot: 'db-1', from: 'snap-1' }]);
  await lab.pass(20);
  await restore([{ slot: 'db-1', from: 'vol-1' }]);
  await lab.pass(20);
  expect(running()).toEqual(['db-1@3 vol-1']);
  await api.redeployNode({ ...node('db-1'), query: { emptyDisk: 'true' } });
  await lab.pass(20);
  expect(await disks()).toEqual(['vol-2 replaced', 'vol-3 in-use']);
});

it('chooses between a disk and its copy, which has the same tags', async () => {
  const { lab, launcher, restore, running, disks } = await start({ count: 1 });
  launcher.volumes.set('vol-9', { ...launcher.volumes.get('vol-1')!, id: 'vol-9' });
  await restore([{ slot: 'db-1', from: 'vol-9' }]);
  await lab.pass(20);
  expect([running(), await disks()]).toEqual([['db-1@2 vol-9'], ['vol-1 replaced', 'vol-9 in-use']]);
});

it('waits while the listing still shows the old disk', async () => {
  const { lab, launcher, restore, running } = await start({ count: 1 });
  const { assign } = launcher.restorer;
  let showChange = async () => {};
  launcher.restorer.assign = async (disks) => {
    showChange = () => assign(disks);
  };
  await restore([{ slot: 'db-1', from: 'snap-1' }]);
  await lab.pass(30);
  expect(running()).toEqual([]);
  await showChange();
  await lab.pass(20);
  expect(running()).toEqual(['db-1@2 vol-2']);
});

it('keeps a stopped node stopped, and protects the disk that a node waits for', async () => {
  const { lab, api, restore, cutOff } = await start({ count: 1 });
  await api.stopNode(node('db-1'));
  const reconnect = cutOff('db-1');
  await restore([{ slot: 'db-1', from: 'snap-1' }], { start: false });
  await expect(api.deleteDisk({ params: { disk: 'vol-2' } })).rejects.toThrow('still uses its disk');
  await expect(api.redeployNode({ ...node('db-1'), query: { emptyDisk: 'true' } })).rejects.toThrow(
    'A restore is',
  );
  reconnect();
  await lab.pass(60);
  expect(await api.listNodes({ params })).toMatchObject([{ generation: 2, stop: 'complete' }]);
});

it('lets a member that moves with an empty disk leave and join', async () => {
  const { lab, restore } = await start(etcdSpec({}).groups.db);
  await restore([{ slot: 'db-2', from: null, zone: 'north-a' }]);
  await lab.pass(60);
  expect(lab.etcd.changes).toEqual(['leave db-2', 'join db-2']);
  expect([lab.etcd.names.toSorted(), lab.etcd.violations]).toEqual([['db-1', 'db-2', 'db-3'], []]);
});

it.each([true, false])(
  'keeps the members through a restore of the whole group (with data: %s)',
  async (hasData) => {
    const { lab, api, restore, all } = await start(etcdSpec({}).groups.db);
    // The restore creates vol-4 to vol-6.
    for (const number of hasData ? [1, 2, 3] : [])
      lab.disks.set(`vol-${number + 3}`, lab.disks.get(`vol-${number}`)!);
    await restore(all);
    await lab.pass(30);
    expect((await api.getCluster({ params })).members).toEqual({ db: { names: ['db-1', 'db-2', 'db-3'] } });
    expect(lab.etcd.changes).toEqual([]);
  },
);

it('moves a node out of a failed zone only by force', async () => {
  const { lab, api, restore, cutOff, running, disks } = await start();
  cutOff('db-2');
  const move = [{ slot: 'db-2', from: null, zone: 'north-a' }];
  await restore(move);
  await lab.pass(60);
  expect((await api.listNodes({ params }))[1]!.reason).toMatch(/may still run.*--force/);
  expect(running()).toEqual(before);

  const { warnings, nodes } = await restore(move, { force: true });
  expect(warnings.join()).toMatch(/The loss of north-a will then take 2 of (the )?3 nodes.*Two copies/);
  await lab.pass(30);
  expect(running()).toContain(`db-2@3 ${nodes[0]!.disk}`);
  expect((await api.listNodes({ params }))[1]!.address!.host).toMatch(/^10\.0\.0\./);
  expect(await disks()).toContain('vol-2 replaced');
  await expect(api.deleteDisk({ params: { disk: 'vol-2' } })).rejects.toThrow('still has the replaced disk');
});

it('keeps the disk that an earlier request could not delete in its failed zone', async () => {
  const { lab, api, launcher, restore, cutOff, running } = await start();
  cutOff('db-2');
  await api.redeployNode({ ...node('db-2'), query: { emptyDisk: 'true' } });
  await lab.pass(60);
  await restore([{ slot: 'db-2', from: 'snap-2', zone: 'north-a' }], { force: true });
  await lab.pass(30);
  expect(running()).toContain('db-2@3 vol-4');
  expect(launcher.volumes.get('vol-2')).toMatchObject({ assignment: 'replaced' });
});

it('warns of different times, of a part of a group, and of another node’s data', async () => {
  const { launcher, all, plan } = await start();
  const forgetting = expect.stringContaining('A validator can then sign twice');
  expect((await plan(...all)).warnings).toEqual([forgetting]);
  expect((await plan({ slot: 'db-1', from: 'snap-2' })).warnings.join()).toMatch(
    /data of db-2.*harm a quorum/,
  );
  launcher.sources[1]!.takenAtMs! += 7_200_000;
  expect((await plan(...all)).warnings).toEqual(
    expect.arrayContaining([forgetting, expect.stringContaining('differ by 2 hours')]),
  );
});

it.each([
  [{ slot: 'db-3', from: 'snap-9' }, 'There is no snap-9'],
  [{ slot: 'db-3', from: 'vol-2' }, 'is using vol-2'],
  [{ slot: 'db-1', from: 'snap-1' }, 'names db-1 twice'],
  [{ slot: 'db-9', from: 'snap-1' }, 'no slot db-9'],
  [{ slot: 'db-3', from: 'snap-3', zone: 'south-a' }, 'can use only north-a, north-b, north-c'],
])('changes nothing for %o', async (wrong, message) => {
  const { lab, launcher, restore, running } = await start();
  await expect(restore([{ slot: 'db-1', from: 'snap-1' }, wrong])).rejects.toThrow(message);
  await lab.pass(10);
  expect([running(), launcher.volumes.size]).toEqual([before, 3]);
});

it('stops no node if a new disk cannot be created', async () => {
  const { lab, launcher, all, restore, running } = await start();
  launcher.restorer.prepare = () => Promise.reject(new Error('VolumeLimitExceeded'));
  await expect(restore(all)).rejects.toThrow('VolumeLimitExceeded');
  await lab.pass(10);
  expect(running()).toEqual(before);
});
