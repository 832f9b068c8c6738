/** The rules of docs/how-to/keep-data.md that the control API decides, each with its smallest example. */
import { formatMachineId } from '@skep/contract';
import { EndUnconfirmed, type Launcher } from '@skep/control-api';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Lab, params } from './lab.ts';

const specWith = (fields: object = {}) => ({
  groups: { db: { count: 2, image: 'one', command: 'serve', ready: { command: 'check' }, ...fields } },
});
const first = { params: { ...params, slot: 'db-1' } };
const firstDisk = { params: { disk: 'vol-1' } };
const secondDisk = { params: { disk: 'vol-2' } };
const second = { params: { ...params, slot: 'db-2' } };

async function start(
  fields: object = {},
  runner: 'docker' | 'kubernetes' | 'aws' = 'kubernetes',
  query = {},
) {
  const lab = await Lab.open(runner);
  onTestFinished(() => lab.close());
  const { api } = lab;
  const { launcher } = lab.world;
  const put = (changed: object, more = {}) => api.applySpec({ params, query: more, body: specWith(changed) });
  await put(fields, query);
  await lab.pass(10);
  return {
    lab,
    api,
    launcher,
    put,
    apply: (changed: object, more = {}) => put(changed, more).then(() => lab.finish()),
    machines: async () => (await api.listNodes({ params })).map(formatMachineId).join(' '),
    disks: () =>
      [...launcher.volumes.values()].map(({ slot, id, sizeGiB }) => `${slot} ${id} ${sizeGiB}`).sort(),
  };
}

const firstDisks = ['db-1 vol-1 10', 'db-2 vol-2 10'];

it('gives no disks to a run', async () => {
  const { launcher, disks } = await start({ disk: '50GiB' }, 'kubernetes', { owner: 'run' });
  expect([launcher.living('db-1')!.emptyDisk, disks()]).toEqual([undefined, []]);
});

describe('disk: none', () => {
  it('gives each machine an empty folder, and the plan says so', async () => {
    const { launcher, put, disks } = await start({ disk: 'none' });
    expect([launcher.living('db-1')!.emptyDisk, disks()]).toEqual([true, []]);
    const { plan } = await put({ disk: 'none', image: 'two' });
    expect(plan.notes).toEqual(['These programs have no disk, so they lose their data: db-1, db-2.']);
  });

  it.each([
    ['none', '10GiB'],
    [undefined, 'none'],
  ])('refuses the change from %s to %s', async (before, after) => {
    const { put } = await start({ disk: before });
    await expect(put({ disk: after })).rejects.toThrow('cannot change groups.db.disk');
  });

  it('is refused for a group that returns, until its old disks are deleted', async () => {
    const { lab, api, put } = await start({ count: 1 });
    await api.applySpec({ params, body: { groups: { other: { command: 'serve' } } } });
    await lab.finish();
    await expect(put({ disk: 'none' })).rejects.toThrow('skep disks delete db-1 --cluster lab');
    await api.deleteDisk(firstDisk);
    await put({ disk: 'none' });
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
  });
});

describe('a size', () => {
  it('grows in a rolling update, and never shrinks', async () => {
    const { apply, put, machines, disks } = await start();
    expect(await apply({ disk: '20GiB' })).toMatchObject({ state: 'complete', warnings: [] });
    expect((await put({ disk: '5GiB' })).update).toBeUndefined();
    await apply({ disk: '5GiB', count: 3 });
    expect(disks()).toEqual(['db-1 vol-1 20', 'db-2 vol-2 20', 'db-3 vol-3 5']);
    await apply({ disk: '20GiB', count: 3 });
    expect(await machines()).toBe('db-1@2 db-2@2 db-3@2');
  });

  it('is not spread by healing', async () => {
    const { lab, api, put, disks } = await start();
    await put({ disk: '20GiB' }, { rollingUpdate: 'false' });
    await api.killNode(first);
    await lab.pass(40);
    expect(await api.listNodes({ params })).toMatchObject([{ generation: 2, outdated: ['disk'] }, {}]);
    expect(disks()).toEqual(firstDisks);
  });

  it('that cannot be reached leaves the old one, and the update says so', async () => {
    const { launcher, apply, machines, disks } = await start();
    launcher.growthProblem = 'Too often.';
    expect(await apply({ disk: '20GiB' })).toMatchObject({
      state: 'complete',
      warnings: ['db-2', 'db-1'].map((slot) => `The disk of ${slot} has kept its old size. Too often.`),
    });
    expect([await machines(), disks()]).toEqual(['db-1@2 db-2@2', firstDisks]);
  });

  it('changes nothing on a local runner', async () => {
    const { put } = await start({}, 'docker');
    expect((await put({ disk: '20GiB' })).update).toBeUndefined();
  });
});

describe('a removed node', () => {
  it('keeps its disk, and comes back with it', async () => {
    const { lab, api, put, disks } = await start();
    expect((await put({ count: 1 })).plan.notes.join()).toMatch(/keep their disks .*: db-2/);
    await lab.finish();
    expect(await api.listDisks({})).toMatchObject([{ state: 'in-use' }, { slot: 'db-2', state: 'unused' }]);
    expect((await put({})).plan.notes).toEqual([
      expect.stringMatching(
        /earlier disks.*db-2 \(\d+ seconds old\).*`skep disks delete db-2 --cluster lab`/,
      ),
    ]);
    await lab.finish();
    expect([lab.world.launcher.living('db-2')!.disk!.isUsed, disks()]).toEqual([true, firstDisks]);
  });

  it('gets a new disk and a new address after the deletion of its disk', async () => {
    const { api, apply, disks } = await start();
    const [, { address } = {}] = await api.listNodes({ params });
    await expect(api.deleteDisk(secondDisk)).rejects.toThrow('still uses its disk');
    await apply({ count: 1 });
    await api.deleteDisk(secondDisk);
    await apply({});
    expect(disks()).toEqual(['db-1 vol-1 10', 'db-2 vol-3 10']);
    expect((await api.listNodes({ params }))[1]!.address).not.toEqual(address);
  });

  it('keeps its disk even if it has never joined', async () => {
    const { lab, api, put, apply, disks } = await start();
    lab.isCutOff = (slot) => slot === 'db-3';
    await put({ count: 3 });
    await lab.pass(5);
    expect(disks()).toHaveLength(3);
    await apply({});
    expect((await api.listDisks({}))[2]).toMatchObject({ slot: 'db-3', state: 'unused', mayHaveData: false });
  });

  it('cannot return while its old machine may still write', async () => {
    const { lab, api, launcher, machines } = await start();
    const stop = launcher.stop.bind(launcher);
    (launcher as Launcher).stop = (machine, { needsProof }) =>
      needsProof ? Promise.reject(new EndUnconfirmed('Its node is silent.')) : stop(machine);
    lab.isCutOff = (slot) => slot === 'db-2';
    await api.removeNode(second);
    await lab.pass(60);
    expect((await api.listNodes({ params }))[1]!.reason).toContain('skep nodes remove db-2 --force');
    await api.removeNode({ ...second, query: { force: 'true' } });
    await lab.pass(20);
    expect(await machines()).toBe('db-1@1');
  });
});

describe('an empty disk', () => {
  it('replaces a lost one only on request', async () => {
    const { lab, api, launcher, disks } = await start();
    launcher.volumes.delete('vol-1');
    await api.killNode(first);
    await lab.pass(600);
    const reason = expect.stringMatching(/is lost.*skep nodes redeploy db-1 --empty-disk/);
    expect(await api.listNodes({ params })).toMatchObject([{ state: 'failed', reason }, {}]);
    await api.redeployNode({ ...first, query: { emptyDisk: 'true' } });
    await lab.pass(30);
    expect(await api.listNodes({ params })).toMatchObject([{ health: 'healthy' }, {}]);
    expect(disks()).toEqual(['db-1 vol-3 10', 'db-2 vol-2 10']);
  });

  it('comes after the end of the running machine, and only once', async () => {
    const { lab, api, disks } = await start();
    await api.redeployNode({ ...first, query: { emptyDisk: 'true' } });
    await lab.world.restart(1_000);
    await lab.pass(30);
    await api.killNode(first);
    await lab.pass(60);
    expect([disks(), lab.world.errors]).toEqual([['db-1 vol-3 10', 'db-2 vol-2 10'], []]);
  });
});

describe('a new cluster', () => {
  async function stopped(fields: object = {}, query = {}) {
    const started = await start(fields, 'aws', query);
    await started.api.deleteCluster({ params });
    await started.lab.pass(10);
    return started;
  }

  it('finds the disks of an earlier one, and formats none', async () => {
    const { lab, launcher, put, disks } = await stopped();
    const { plan } = await put({});
    expect(plan.notes).toEqual([
      expect.stringContaining('`skep disks delete --all --cluster lab`'),
      expect.stringContaining('If that tag has moved'),
    ]);
    await lab.pass(10);
    expect([disks(), launcher.living('db-1')!.disk!.isUsed]).toEqual([firstDisks, true]);
  });

  it.each([
    ['allowEmptyMembers', { count: 3 }, {}, 'start empty, although others of their group have data: db-3'],
    ['allowOtherProject', {}, { project: '/toy' }, 'come from another project, in /lab'],
  ])('needs %s', async (parameter, fields, query, text) => {
    const { api, put } = await stopped({}, { project: '/lab' });
    const { plan } = await put(fields, { ...query, dryRun: 'true' });
    expect(plan.risks).toEqual([{ parameter, text: expect.stringContaining(text) }]);
    await expect(put(fields, query)).rejects.toThrow(parameter);
    expect(await api.listClusters({})).toEqual([]);
    await put(fields, { ...query, [parameter]: 'true' });
  });

  it('asks before the spec of another project changes a running cluster', async () => {
    const { put } = await stopped({}, { project: '/lab' });
    await put({}, { project: '/lab' });
    await expect(put({}, { project: '/toy' })).rejects.toThrow(
      /another project, in \/lab.*allowOtherProject/,
    );
    await put({}, { project: '/toy', allowOtherProject: 'true' });
    await put({}, { project: '/toy' });
  });

  it('does not advise to delete the disks of another project', async () => {
    const { put } = await stopped({}, { project: '/lab' });
    const { plan } = await put({}, { project: '/toy', dryRun: 'true' });
    expect(plan.notes.join()).not.toContain('delete');
  });

  it('refuses two candidates, until one is deleted', async () => {
    const { api, launcher, put } = await stopped();
    launcher.volumes.set('vol-9', { ...launcher.volumes.get('vol-1')!, id: 'vol-9' });
    await expect(put({})).rejects.toThrow('db-1 has 2 disks, vol-1 and vol-9');
    await api.deleteDisk({ params: { disk: 'vol-9' } });
    await put({});
  });

  it('refuses a disk in a zone that the deployment lacks', async () => {
    const { launcher, put } = await stopped();
    Object.assign(launcher, { zones: ['north-a', 'north-b'] });
    Object.assign(launcher.volumes.get('vol-2')!, { zone: 'north-c' });
    await expect(put({})).rejects.toThrow(
      /db-2 \(vol-2\) is in north-c, but this deployment lacks that zone/,
    );
  });

  it('refuses a disk that a machine of somebody else has', async () => {
    const { launcher, put } = await stopped();
    const { list } = launcher.disks;
    launcher.disks.list = async () =>
      (await list()).map((disk) => ({ ...disk, state: 'in-use', machine: 'i-7' }));
    await expect(put({})).rejects.toThrow('in use by i-7');
  });

  it('of a run leaves the disks alone, and a run never deletes a lasting cluster', async () => {
    const { lab, api, launcher, put, disks } = await stopped();
    const byRun = { params, query: { owner: 'run' } } as const;
    await put({}, byRun.query);
    await lab.pass(10);
    expect(launcher.living('db-1')!.disk).toBeUndefined();
    await expect(api.deleteCluster({ params, query: { deleteDisks: 'true' } })).rejects.toThrow(
      'not its own',
    );
    await api.deleteCluster(byRun);
    await lab.pass(10);
    await put({});
    await expect(api.deleteCluster(byRun)).rejects.toThrow('does not belong to a run');
    expect(disks()).toEqual(firstDisks);
  });
});

it('raises the alarm for a node that two disks keep down', async () => {
  const { lab, api, launcher } = await start({}, 'aws');
  launcher.volumes.set('vol-9', { ...launcher.volumes.get('vol-1')!, id: 'vol-9' });
  await api.redeployNode(first);
  await lab.pass(60);
  for (let minute = 0; minute < 10; minute++) {
    await lab.pass(60);
    expect(lab.world.api.countHealth().UnreadyPrograms).toBe(1);
  }
  expect((await api.listNodes({ params }))[0]!.reason).toContain('db-1 has 2 disks');
});

describe('after the loss of the store', () => {
  async function lost() {
    const started = await start();
    await started.lab.restoreStore([]);
    await started.lab.pass(60);
    return started;
  }

  it('the machines keep running, and count for the alarm', async () => {
    const { lab, api } = await lost();
    expect([...lab.living().keys()]).toEqual(['db-1', 'db-2']);
    expect(await api.listDisks({})).toMatchObject(Array(2).fill({ state: 'unknown-machine' }));
    expect(lab.world.api.countHealth().UnreadyPrograms).toBe(2);
    await expect(api.deleteDisk(firstDisk)).rejects.toThrow('still runs on the disk of db-1');
  });

  it('the spec takes them back', async () => {
    const { lab, api, put, disks } = await lost();
    expect((await put({})).plan.notes.join()).toContain('machines that the store does not list: db-1, db-2');
    await lab.pass(20);
    expect(await api.listNodes({ params })).toMatchObject(Array(2).fill({ health: 'healthy' }));
    expect([disks(), lab.world.launcher.maxAlive, lab.world.api.countHealth().UnreadyPrograms]).toEqual([
      firstDisks,
      1,
      0,
    ]);
  });

  it.each([
    ['false', firstDisks],
    ['true', []],
  ] as const)('a deletion with deleteDisks=%s ends them', async (deleteDisks, left) => {
    const { lab, api, disks } = await lost();
    await api.deleteCluster({ params, query: { deleteDisks } });
    await lab.pass(5);
    expect([lab.living().size, disks()]).toEqual([0, left]);
  });
});

it('refuses a store of a later format, and leaves it as it is', async () => {
  const { lab } = await start();
  const rows = await lab.world.store.list('');
  const newer = rows.map((row) =>
    row.key === 'name/lab' ? { ...row, value: { ...Object(row.value), format: 9 } } : row,
  );
  await expect(lab.restoreStore(newer)).rejects.toThrow(/name\/lab has the format 9.*has not changed it/);
  expect([(await lab.world.store.list('')).map(({ value }) => value), lab.living().size]).toEqual([
    newer.map(({ value }) => value),
    2,
  ]);
});

it('empties a disk in a fault only on request', async () => {
  const { api } = await start();
  const request = { params, body: { kind: 'restart' as const, nodes: ['db-1'], disk: 'lose' as const } };
  await expect(api.injectFault(request)).rejects.toThrow(/data of db-1.*emptyDisk=true/);
  expect(await api.listFaults({ params })).toEqual([]);
  await api.injectFault({ ...request, query: { emptyDisk: 'true' } });
});

it('needs no such request in a rehearsal, whose disks end with it', async () => {
  const lab = await Lab.open('kubernetes');
  onTestFinished(() => lab.close());
  const { api } = lab;
  await api.createCluster({
    query: { owner: 'run' },
    body: { name: params.cluster, ...specWith({}), run: { isRehearsal: true } },
  });
  await lab.pass(10);
  const body = { kind: 'restart' as const, nodes: ['db-1'], disk: 'lose' as const };
  expect(await api.injectFault({ params, body })).toMatchObject({ fault: body });
});

it('a plan names the programs that have no file on their disks', async () => {
  const { lab, put } = await start();
  lab.usageOf = () => ({ usedBytes: 0, totalBytes: 100, emptyData: {} });
  await lab.pass(2);
  const { plan } = await put({ image: 'two' });
  expect(plan.notes).toEqual([expect.stringMatching(/^These programs have no file .*db-1, db-2/)]);
});

it('counts the disks that are nearly full', async () => {
  const { lab } = await start();
  lab.usageOf = ({ slot }) => ({ usedBytes: slot === 'db-1' ? 90 : 89, totalBytes: 100 });
  await lab.pass(2);
  expect(lab.world.api.countHealth().NearlyFullDisks).toBe(1);
});
