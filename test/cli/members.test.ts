/** Real programs change their members on processes. test/bug-search/spec-changes/ has the rare paths. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openExamples } from './examples.ts';
import { patiently } from './kept-data.ts';
import { openQuorum, readmeEtcd } from './quorum.ts';

vi.setConfig({ testTimeout: 600_000 });

function onProcesses() {
  const state = mkdtempSync(join(tmpdir(), 'skep-members-'));
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  });
  return { skep, deploy: (...args: string[]) => skep('up', ...args, '--runner', 'process') };
}

it('etcd goes 1, 3, 5, 3, 1 under a workload, and loses a disk at five', async () => {
  const { resize, run, node, expectMembers } = openQuorum(onProcesses());
  for (const count of [1, 3, 5]) await resize(count);
  await run('exec', 'db-2', 'rm -r $SKEP_DATA/etcd; pkill -KILL -f "^etcd --name db-2"');
  await expect.poll(async () => (await node('db-2'))?.health, patiently).not.toBe('healthy');
  expect(await run('nodes', 'redeploy', 'db-2', '--empty-disk', '--yes')).toMatch(/exit 0$/);
  await expectMembers(1, 2, 3, 4, 5);
  for (const count of [3, 1]) await resize(count);
});

it('etcd changes by single nodes, keeps a member whose `leave` fails, and finds its members after `skep down`', async () => {
  const { resize, run, up, expectMembers } = openQuorum(onProcesses());
  await resize(3);
  expect(await run('nodes')).toMatch(/ready \(leader\)/);
  expect(await run('nodes', 'remove', 'db-1')).toMatch(/db-1 has left db.*exit 0$/s);
  await expectMembers(2, 3);
  expect(await run('nodes', 'add')).toMatch(/db-1 is serving.*exit 0$/s);

  const members = { ...readmeEtcd.members, leave: 'echo not today; exit 3', within: '3s' };
  expect(await up(2, { members })).toMatch(/not today.*db-3 keeps running.*exit 1$/s);
  expect(await run('nodes', 'remove', 'db-3')).toMatch(/not today.*exit 1$/s);
  await expectMembers(1, 2, 3);

  expect(await run('down')).toMatch(/exit 0$/);
  await resize(1);
});

const { copyExample } = openExamples();

it('a rehearsal fails an etcd whose `leave` does nothing, and names the step', async () => {
  const { path } = await copyExample('members', 'store-rehearsal.yaml');
  const file = join(path, '../store.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace('etcdctl member remove $id', 'true'));
  const { code, stdout } = await onProcesses().skep(
    'run',
    path,
    '--runner',
    'process',
    '--out',
    `${path}.out`,
  );
  expect(stdout).toMatch(/✓ stage 1 .*✗ stage \d .*`leave`/s);
  expect(code).toBe(1);
});

it('a timeline’s `join` and `leave` run the commands, and a selector finds the leader', async () => {
  const { runWith } = await copyExample('members', 'store-rehearsal.yaml');
  const hasMembers = (count: number) =>
    `test $(etcdctl member list | grep -c ', started, .*false$') = ${count}`;
  const timeline = [
    { at: '1s', join: { group: 'db', count: 2 } },
    { at: '3s', leave: { highest: 'db.isLeader' } },
    { at: 'end', script: hasMembers(4) },
  ];
  expect(await runWith({ update: undefined, loseDisk: undefined, timeline })).toMatchObject({
    verdict: 'passed',
  });
});

it.each(['store-rehearsal.yaml', 'sentinel/rehearsal.yaml', 'nats/rehearsal.yaml'])(
  'the example %s goes 3, 5, 3',
  async (file) => {
    const { runWith } = await copyExample('members', file);
    expect(JSON.stringify(await runWith({}))).toContain('"slots":["db-4","db-5"]');
  },
);

it('Redis Sentinel is updated after a failover, with its primary last', async () => {
  const { path } = await copyExample('members', 'sentinel/cluster.yaml');
  const { skep, deploy } = onProcesses();
  const up = async (version: number) => {
    const text = readFileSync(path, 'utf8');
    writeFileSync(`${path}.next.yaml`, `${text}    minReady: 1s\n    env: { VERSION: ${version} }\n`);
    const { code, stderr } = await deploy(`${path}.next.yaml`);
    expect(code, stderr).toBe(0);
    return stderr;
  };
  const leaders = async () => (await skep('nodes')).stdout.match(/^db-\d(?=.*\(leader\))/gm);
  await up(1);
  // Without `leader`, an update would begin with db-3.
  await skep('exec', 'db-2', 'redis-cli config set replica-priority 0');
  await expect
    .poll(async () => {
      if ((await leaders())?.includes('db-3')) return leaders();
      await skep('exec', 'db-1', 'redis-cli -p 26379 sentinel failover store; sleep 5');
      return leaders();
    }, patiently)
    .toEqual(['db-3']);
  expect((await up(2)).match(/(?<=Starting )db-\d/g)).toEqual(['db-2', 'db-1', 'db-3']);
});
