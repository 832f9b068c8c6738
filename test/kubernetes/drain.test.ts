/** A drain takes all pods of a Kubernetes node, so this file has its own project in vitest.config.ts. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeView } from '@skep/contract';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ETCD } from '../cli/kept-data.ts';
import { run } from './cluster.ts';
import { openLab, patiently } from './lab.ts';

vi.setConfig({ testTimeout: 900_000 });

/**
 * Each member writes keys, and notes on its disk those that etcd has acknowledged. It also notes when it first serves, and when it is
 * told to end. All pods share one clock. The slow start leaves time for a drain to take a second member too early.
 */
const MEMBER = `note() { echo "$(date +%s%3N) $1" >>$SKEP_DATA/life; }
trap 'note down; wait; exit' TERM
sleep 6
(${ETCD}) &
(for n in $(seq 99999); do
  key=key-$SKEP_SLOT-$SKEP_GENERATION-$n
  if etcdctl put $key x >/dev/null; then
    [ -e /tmp/serves ] || { note up; touch /tmp/serves; }
    echo $key >>$SKEP_DATA/acknowledged
  fi
  sleep 0.5
done) &
wait`;

it('drains the Kubernetes node of all members and of the control API while etcd takes writes', async () => {
  // The namespaces of earlier tests may still be on their way out.
  await expect
    .poll(() => run('kubectl', ['get', 'pods', '--all-namespaces', '--output=name']), patiently)
    .toBe('');
  const { skep, json, kubectl, name, addDisks, addVolume, write, flags } = await openLab();
  onTestFinished(async () => {
    await run('kubectl', ['uncordon', 'node1', 'node2']);
    await skep('down', '--delete-disks', '--yes');
  }, 300_000);
  await kubectl('delete', 'pv', `${name}-skep`);
  await addVolume('skep', ['node1', 'node2']);
  const disks = await addDisks(3);
  const linesOf = (file: string) =>
    disks.flatMap((disk) =>
      readFileSync(join(disk, 'program', file), 'utf8')
        .trim()
        .split('\n'),
    );
  const ready = { command: 'test -e /tmp/serves && etcdctl endpoint health', within: '3m' };
  const db = { count: 3, disk: '1GiB', command: MEMBER, ready, minReady: '1s' };
  await run('kubectl', ['cordon', 'node1']);
  const up = await skep('up', write('lab.yaml', JSON.stringify({ name: 'lab', groups: { db } })), ...flags);
  expect(up.code, up.stderr).toBe(0);
  const nodes = (): Promise<NodeView[]> => json('nodes');
  const allowed = () => kubectl('get', 'pdb', '--output=jsonpath={..disruptionsAllowed}');
  await expect.poll(allowed, patiently).toBe('1');
  const mustStay = '--output=jsonpath={..annotations.karpenter\\.sh/do-not-disrupt}';
  await expect
    .poll(() => kubectl('get', 'pods', '--selector=skep.group=db', mustStay), patiently)
    .toBe('false false false');
  await run('kubectl', ['uncordon', 'node1']);

  const before = linesOf('acknowledged').length;
  await run('kubectl', ['drain', 'node2', '--ignore-daemonsets', '--delete-emptydir-data']);
  await run('kubectl', ['uncordon', 'node2']);
  await expect
    .poll(nodes, patiently)
    .toMatchObject(Array(3).fill({ health: 'healthy', kubernetesNode: 'node1' }));

  // The first three lines are the first starts. After those, each member must be back before the next one ends.
  const life = linesOf('life')
    .sort()
    .slice(3)
    .map((line) => line.split(' ')[1]);
  const moves = (await nodes()).reduce((sum, { generation }) => sum + generation - 1, 0);
  expect(moves).toBeGreaterThanOrEqual(3);
  expect(life).toEqual(Array(moves).fill(['down', 'up']).flat());
  const acknowledged = linesOf('acknowledged');
  expect(acknowledged.length).toBeGreaterThan(before);
  for (const slot of ['db-1', 'db-2', 'db-3']) {
    const { stdout } = await skep('exec', slot, 'etcdctl get key- --prefix --keys-only');
    const keys = new Set(stdout.split(/\s+/));
    expect(acknowledged.filter((key) => !keys.has(key))).toEqual([]);
  }
  const { stdout: status } = await skep('status');
  expect(status).toMatch(/lab is well.*All 3 nodes of db run on the Kubernetes node node1/s);
  expect(status).not.toMatch(/crash|failure/);

  // A pod follows its program, so a stopped member uses up the budget.
  expect(await skep('nodes', 'stop', 'db-1')).toMatchObject({ code: 0 });
  await expect.poll(allowed, patiently).toBe('0');

  // The control API cannot start while no Kubernetes node accepts pods.
  await run('kubectl', ['cordon', 'node1', 'node2']);
  await kubectl('delete', 'pod', '--selector=app.kubernetes.io/component=control-api');
  expect(await skep('status')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/control API .* cannot start .*unschedulable/),
  });
  await kubectl('scale', 'deployment/skep', '--replicas=0');
  expect((await skep('nodes')).stderr).toMatch(/has no pod.*kubectl scale deployment\/skep --replicas=1/);
  await run('kubectl', ['uncordon', 'node1', 'node2']);
  await kubectl('scale', 'deployment/skep', '--replicas=1');
  await expect.poll(nodes, patiently).toHaveLength(3);
});
