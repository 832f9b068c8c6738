/** The claims of programs. builds.test.ts has the whole life of a cluster. */
import { execFileSync, spawn } from 'node:child_process';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk, NodeView } from '@skep/contract';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openLab, patiently } from './lab.ts';

vi.setConfig({ testTimeout: 600_000 });

async function openCluster() {
  const lab = await openLab();
  onTestFinished(() => lab.skep('down', '--delete-disks', '--yes').then(() => undefined), 300_000);
  const up = (disk: string, ...args: string[]) => {
    const app = { disk, command: 'echo $SKEP_GENERATION >>$SKEP_DATA/starts; exec sleep 1d', minReady: '1s' };
    return lab.skep(
      'up',
      lab.write('lab.yaml', JSON.stringify({ name: 'lab', groups: { app } })),
      ...lab.flags,
      ...args,
    );
  };
  return { ...lab, up, node: async (): Promise<NodeView> => (await lab.json('nodes'))[0] };
}

it('says early that there is no storage', async () => {
  const { up } = await openCluster();
  const { code, stderr } = await up('1TiB');
  expect([code, stderr]).toEqual([7, expect.stringMatching(/no storage for its disk.*1Ti.*`disk: none`/)]);
});

it('starts with the old size if a claim cannot grow, and finds the claim again after helm uninstall', async () => {
  const { up, name, addDisks, addVolume, helm, kubectl, json, write, node } = await openCluster();
  const [volume] = await addDisks(1);
  const starts = () => readFileSync(join(volume!, 'program/starts'), 'utf8').trim().split('\n');
  async function uninstall(...args: string[]): Promise<void> {
    await helm('uninstall', 'skep', ...args);
    await expect.poll(() => kubectl('get', 'pods', '--output=name'), patiently).toBe('');
  }
  await up('1GiB');
  const { code, stderr } = await up('20GiB');
  expect([code, stderr]).toEqual([
    0,
    expect.stringMatching(/app-1 has kept its old size. Kubernetes says: .*resize/),
  ]);
  await uninstall('--cascade=foreground');
  expect(await kubectl('get', 'pvc', '--selector=skep.slot=app-1', '--no-headers')).toContain('Bound');
  await kubectl('delete', 'pvc', 'skep', '--ignore-not-found');
  // This cluster has no storage class, so the test provides the next control API with an empty volume.
  await kubectl('delete', 'pv', `${name}-skep`);
  const store = await addVolume('skep', ['node1']);
  for (const entry of readdirSync(store)) rmSync(join(store, entry), { recursive: true });
  expect(await json('disks')).toMatchObject([{ cluster: 'lab', slot: 'app-1', state: 'unused' }]);
  const again = await up('1GiB');
  expect(again.code, again.stderr).toBe(0);
  expect(starts()).toHaveLength(3);

  // This time the store stays, and the next installation resumes its cluster.
  await uninstall();
  expect(await up('1GiB', '--values', write('values.yaml', 'oldClusters: resume'))).toMatchObject({
    code: 0,
  });
  await expect.poll(node, patiently).toMatchObject({ health: 'healthy' });
  await expect.poll(starts, patiently).toHaveLength(4);
});

it('starts no program on a disk that another pod still uses, also if that pod has vanished unseen', async () => {
  const { up, addDisks, kubectl, skep, node } = await openCluster();
  const [volume] = await addDisks(1);
  await up('1GiB');
  const starts = () => readFileSync(join(volume!, 'program/starts'), 'utf8');
  /** The process gets the lock when the agent ends. It stands for a pod that still runs after a deletion by force. */
  function holdDisk() {
    const holder = spawn('flock', [join(volume!, 'lock'), 'cat']);
    const release = () => void holder.stdin.end();
    onTestFinished(release);
    return release;
  }

  const releaseFirst = holdDisk();
  await kubectl('delete', 'pod', (await node()).machine!);
  await expect
    .poll(async () => (await skep('events')).stdout, patiently)
    .toContain('an earlier pod still uses its disk');
  expect(starts()).toBe('1\n');
  releaseFirst();
  await expect.poll(node, patiently).toMatchObject({ generation: 2, health: 'healthy' });
  await expect.poll(starts, patiently).toBe('1\n2\n');

  const { machine } = await node();
  const releaseSecond = holdDisk();
  await kubectl('scale', 'deployment/skep', '--replicas=0');
  await kubectl('delete', 'pods', '--selector=app.kubernetes.io/component=control-api');
  await kubectl('delete', 'pods', '--selector=skep.slot');
  await kubectl('scale', 'deployment/skep', '--replicas=1');
  await expect
    .poll(node, patiently)
    .toMatchObject({ reason: expect.stringMatching(/may still run.*--force/) });
  expect(await kubectl('get', 'pods', '--selector=skep.slot', '--output=name')).toBe(
    `pod/${machine}-end-check`,
  );
  releaseSecond();
  await expect.poll(node, patiently).toMatchObject({ generation: 3, health: 'healthy' });

  expect(await skep('down')).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/app-1 \(skep-.*--yes/s),
  });
  expect(await skep('down', '--delete-disks', '--yes')).toMatchObject({ code: 0 });
  await expect
    .poll(() => kubectl('get', 'pvc', '--output=name'), patiently)
    .toBe('persistentvolumeclaim/skep');
});

it('gives a node the claim of a backup, then an empty one, and keeps its old claims', async () => {
  const { up, skep, json, addDisks, addVolume, apply, name, kubectl } = await openCluster();
  const [first] = await addDisks(1);
  await up('1GiB');
  const starts = async () => (await skep('exec', 'app-1', 'xargs <$SKEP_DATA/starts')).stdout.trim();
  execFileSync('cp', ['--archive', `${first}/.`, await addVolume('restored-1', ['node1', 'node2'])]);
  await skep('exec', 'app-1', 'echo ruined >$SKEP_DATA/starts');
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  await apply({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'restored-1', namespace: name },
    spec,
  });

  const restore = () => skep('nodes', 'restore', 'app-1', '--backup', 'restored-1', '--yes');
  expect((await restore()).stderr).toContain('kubectl label pvc restored-1 skep.control-api=skep');
  await kubectl('label', 'pvc', 'restored-1', 'skep.control-api=skep');
  await kubectl('wait', 'pvc/restored-1', '--for=jsonpath={.status.phase}=Bound');
  const restored = await restore();
  expect(restored.code, restored.stderr).toBe(0);
  expect(await starts()).toBe('1');
  expect(await skep('nodes', 'start', 'app-1')).toMatchObject({ code: 0 });
  expect(await starts()).toBe('1 2');

  await addDisks(1);
  expect(await skep('nodes', 'move', 'app-1', '--empty-disk', '--yes')).toMatchObject({ code: 0 });
  expect(await starts()).toBe('3');
  const disks: Disk[] = await json('disks');
  expect(disks.map(({ assignment }) => assignment ?? 'current').sort()).toEqual([
    'current',
    'replaced',
    'replaced',
  ]);
  expect(readFileSync(join(first!, 'program/starts'), 'utf8')).toBe('ruined\n');
});
