/** `skep up` on a cluster of processes that already runs. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeView } from '@skep/contract';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectToFollowItsSpec } from './changed-spec.ts';
import { expectToManageDisks, patiently } from './kept-data.ts';

vi.setConfig({ testTimeout: 300_000 });

function newState() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-up-'));
  const skep = (...args: string[]) => runCli(args, join(folder, 'state'));
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  async function json(...args: string[]) {
    const { code, stdout, stderr } = await skep(...args, '--json');
    expect(code, stderr + stdout).toBe(0);
    return JSON.parse(stdout);
  }
  function fileWith(groups: object): string {
    writeFileSync(join(folder, 'lab.yaml'), JSON.stringify({ groups }));
    return join(folder, 'lab.yaml');
  }
  const start = (...args: string[]) => startCli(args, join(folder, 'state'));
  return { skep, start, json, fileWith };
}

it('a cluster follows its spec', () => {
  const { skep } = newState();
  return expectToFollowItsSpec({ deploy: (...args) => skep('up', ...args), skep, code: 'files' });
});

it('a node leaves, returns and loses its disk', () => {
  const { skep } = newState();
  return expectToManageDisks({ deploy: (...args) => skep('up', ...args), skep }, ({ folder }) =>
    rmSync(folder!, { recursive: true }),
  );
});

it('a program with its own user keeps its data if a reboot empties /tmp', async () => {
  const { skep, json, fileWith } = newState();
  const app = { user: 'nobody', command: 'echo x >>$SKEP_DATA/starts; exec sleep 1d', minReady: '1s' };
  await json('up', fileWith({ app }));
  const [{ id }] = await json('disks');
  rmSync(`/tmp/skep-${id.slice(-8)}-app-1`, { recursive: true, force: true });
  await json('nodes', 'redeploy', 'app');
  expect((await skep('exec', 'app-1', 'cat $SKEP_DATA/starts')).stdout).toBe('x\nx\n');
});

it('`skep up` mentions a crash that a restart has hidden', async () => {
  const { skep, json, fileWith } = newState();
  const file = fileWith({ app: { command: 'echo $$ >$SKEP_DATA/pid; exec sleep 1d' } });
  await json('up', file);
  await skep('exec', 'app-1', 'kill -9 $(cat $SKEP_DATA/pid)');
  await expect.poll(() => json('nodes'), patiently).toMatchObject([{ program: { starts: 2 } }]);
  expect(await skep('up', file)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('app-1: 1 failure'),
  });
});

it('`skep update` shows and cancels a rolling update, and says if there is none', async () => {
  const { skep, json, fileWith } = newState();
  // The new version becomes ready only when the test has cancelled the update.
  const ready = { command: 'test $VERSION = 1 || test -e $SKEP_DATA/go' };
  const version = (VERSION: string) =>
    fileWith({ app: { count: 2, command: 'exec sleep 1d', env: { VERSION }, ready, minReady: '1s' } });
  await json('up', version('1'));
  for (const command of ['status', 'cancel'])
    expect(await skep('update', command)).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('has had no rolling update. To start one'),
    });

  expect((await skep('up', version('2'), '--timeout', '1s')).stderr).toContain(
    '`skep update cancel --cluster',
  );
  const status = async () => (await skep('update', 'status')).stdout;
  await expect
    .poll(status, patiently)
    .toMatch(/update 1 is running\. 0 of 2.*starting +app-.*to update +app-/s);
  const cancelling = skep('update', 'cancel');
  await expect.poll(status, patiently).toContain('is stopping');
  for (const node of ['app-1', 'app-2']) await skep('exec', node, 'touch $SKEP_DATA/go');
  expect(await cancelling).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Cancelled rolling update 1. It has left 1 old machine alone.'),
  });
  expect(await json('update', 'status')).toMatchObject({ id: 1, state: 'cancelled' });
  expect((await skep('update', 'cancel')).stdout).toContain('has already ended');
});

it('an option changes only its own field, and a dry run nothing', async () => {
  const { json } = newState();
  const options = ['-c', 'lab', '--bootstrap', '1', '--peers', '1', '--upload-limit', '1M'];
  expect((await json('up', ...options, '--dry-run')).plan.add).toEqual(['bootstrap-1', 'peer-1']);
  const { spec } = (await json('up', ...options)).cluster;
  const { plan } = await json('up', '--peers', '2', '--dry-run');
  expect(plan).toMatchObject({ changed: ['peers'], add: ['peer-2'], replace: [] });
  expect(await json('up', '--peers', '2')).toMatchObject({ plan, cluster: { spec: { ...spec, peers: 2 } } });
});

it('another user gets the data of the program', async () => {
  const { skep, json, fileWith } = newState();
  const command = 'umask 077; id -un >>$SKEP_DATA/users && exec sleep 600';
  for (const user of [undefined, 'nobody', undefined])
    await json('up', fileWith({ app: { command, user, minReady: '1s' } }));
  expect((await skep('exec', 'app-1', '--', 'sh', '-c', 'cat $SKEP_DATA/users')).stdout).toBe(
    'root\nnobody\nroot\n',
  );
});

it('one `skep up` repairs three etcd members that are all down, with their data', async () => {
  const { skep, json, fileWith } = newState();
  const etcd = `exec etcd --name $SKEP_SLOT --data-dir $SKEP_DATA/etcd \\
    --initial-cluster db-1=http://db-1:2380,db-2=http://db-2:2380,db-3=http://db-3:2380 \\
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$SKEP_SLOT:2380`;
  const group = {
    count: 3,
    minReady: '1s',
    ready: { command: 'etcdctl --command-timeout 1s endpoint health' },
  };
  await json('up', fileWith({ db: { ...group, command: `[ ! -e $SKEP_DATA/broken ] && ${etcd}` } }));
  await skep('exec', 'db-1', 'etcdctl put colour green');
  const health = async () => (await json('nodes')).map((node: NodeView) => node.health).join(' ');
  const breakNode = (slot: string) => skep('exec', slot, 'touch $SKEP_DATA/broken');
  for (const slot of ['db-1', 'db-2', 'db-3']) await breakNode(slot);
  await json('fault', '{ kind: restart, disk: keep, nodes: [db-1, db-2] }');
  await expect.poll(health, patiently).toBe('failed failed unready');
  expect((await skep('status')).stdout).toMatch(
    /problem db-3: its ready command ended with exit code 1.*unhealthy/,
  );
  await json('fault', '{ kind: restart, disk: keep, nodes: db-3 }');
  await expect.poll(health, patiently).toBe('failed failed failed');

  await json('up', fileWith({ db: { ...group, command: etcd } }));
  expect((await skep('exec', 'db-3', 'etcdctl get colour --print-value-only')).stdout).toBe('green\n');
});

it('each command that stops a program says if it had to kill it', async () => {
  const { skep, json, fileWith } = newState();
  const app = { command: 'trap "" TERM; exec sleep 600', stopGracePeriod: '1s', minReady: '1s' };
  await json('up', fileWith({ app }));
  const commands = [
    ['redeploy', 'app-1'],
    ['redeploy', 'app-1', '--force'],
    ['remove', 'app-1'],
  ];
  for (const [at, words] of commands.entries()) {
    await json('up');
    expect((await skep('nodes', ...words)).stderr).toContain(`Skep killed the program of app-1@${at + 1}`);
  }
});

it('Redis in protected mode accepts a forwarded port, at whichever address it listens', async () => {
  const { skep, start, json, fileWith } = newState();
  const redis = (options: string) => ({ command: `redis-server ${options}`, ready: { tcp: 6379 } });
  await json('up', fileWith({ any: redis(''), own: redis('--bind $SKEP_ADDRESS') }));
  await skep('fault', '{kind: partition, nodes: own-1, for: 5m}');
  for (const node of ['any-1', 'own-1']) {
    const forward = start('port-forward', node, ':6379', '--json');
    onTestFinished(() => void forward.child.kill('SIGINT'));
    const { port } = JSON.parse(await forward.line());
    expect(execFileSync('redis-cli', ['-p', String(port), 'ping'], { encoding: 'utf8' })).toBe('PONG\n');
  }
});
