/** Real programs change their members on processes. test/bug-search/spec-changes/ has the rare paths. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openExamples } from './examples.ts';
import { patiently } from './kept-data.ts';
import { openQuorum } from './quorum.ts';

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

const { copyExample, start } = openExamples();

it('etcd loses a disk, changes by single nodes, and finds its members after `skep down`', async () => {
  const { resize, run, node, expectMembers } = openQuorum(onProcesses());
  await resize(3);
  expect(await run('nodes')).toMatch(/ready \(leader\)/);
  await run('exec', 'db-2', 'rm -r $SKEP_DATA/etcd; pkill -KILL -f "^etcd --name db-2"');
  await expect.poll(async () => (await node('db-2'))?.health, patiently).not.toBe('healthy');
  expect(await run('nodes', 'redeploy', 'db-2', '--empty-disk', '--yes')).toMatch(/exit 0$/);
  expect(await run('nodes', 'remove', 'db-1')).toMatch(/db-1 has left db.*exit 0$/s);
  await expectMembers(2, 3);
  expect(await run('nodes', 'add')).toMatch(/db-1 is serving.*exit 0$/s);
  expect(await run('down')).toMatch(/exit 0$/);
  await resize(1);
});

it.concurrent('a rehearsal fails an etcd whose `leave` does nothing, and names the step', async () => {
  const { path } = await copyExample('members', 'store-rehearsal.yaml');
  const file = join(path, '../store.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace('etcdctl member remove $id', 'true'));
  const { code, stdout } = await start(path, '--runner', 'process');
  expect(stdout).toMatch(/✓ stage 1 .*✗ stage \d .*`leave`/s);
  expect(code).toBe(1);
});

it.concurrent('a timeline’s `join` and `leave` run the commands, and a selector finds the leader', async () => {
  const { runWith } = await copyExample('members', 'store-rehearsal.yaml');
  const hasMembers = (count: number) =>
    `test $(etcdctl member list | grep -c ', started, .*false$') = ${count}`;
  const timeline = [
    { at: '1s', join: { group: 'db', count: 1 } },
    { at: '3s', leave: { highest: 'db.isLeader' } },
    { at: 'end', script: hasMembers(3) },
  ];
  expect(await runWith({ update: undefined, loseDisk: undefined, timeline })).toMatchObject({
    verdict: 'passed',
  });
});
