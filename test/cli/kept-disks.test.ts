/** An operator's slips on the process runner. None of them may cost data. */

import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { COUNTER, destroyStore, expectEtcdToOutlastDown, patiently } from './kept-data.ts';

vi.setConfig({ testTimeout: 300_000 });

function newState() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-disks-'));
  const place = { state: join(folder, 'state') };
  const skep = (...args: string[]) => runCli(args, place.state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  /** Writes the spec of the cluster `lab` to a project's folder. */
  function specIn(project: string, groups: object): string {
    mkdirSync(join(folder, project), { recursive: true });
    writeFileSync(join(folder, project, 'lab.yaml'), JSON.stringify({ name: 'lab', groups }));
    return join(folder, project, 'lab.yaml');
  }
  const starts = async () => (await skep('exec', '-c', 'lab', 'db-1', 'cat $SKEP_DATA/starts')).stdout;
  const run = (...args: string[]) =>
    skep(...args).then(({ code, stdout, stderr }) => `${stdout}${stderr}exit ${code}`);
  return { folder, place, skep, run, specIn, starts, deploy: (...args: string[]) => skep('up', ...args) };
}

const db = { command: COUNTER, ready: { log: 'starts' }, minReady: '1s' };
const refusal = (text: RegExp) => ({ code: 2, stderr: expect.stringMatching(text) });

it('etcd keeps its keys through `skep down`', () => expectEtcdToOutlastDown(newState()));

it('a program keeps its data through the loss of the store', async () => {
  const { place, skep, run, specIn, starts } = newState();
  const up = () => run('up', specIn('one', { db }), '--yes');
  async function loseStore(): Promise<void> {
    await destroyStore(place.state);
    expect(await run('status')).toMatch(/does not list.*db-1/s);
  }
  await up();
  await loseStore();
  expect(await run('disks', 'delete', 'db-1', '--yes')).toMatch(/still runs on the disk.*exit [^0]$/s);
  expect(await up()).toMatch(/machines? that the store does not list.*exit 0$/s);
  expect(await starts()).toBe('xx');

  await loseStore();
  expect(await run('down')).toMatch(/exit 0$/);
  expect(JSON.parse((await skep('disks', '--json')).stdout)).toMatchObject([{ state: 'unused' }]);
  expect(await up()).toMatch(/exit 0$/);
  expect(await starts()).toBe('xxx');
});

it('a stopped node stays stopped for as long as it has its disk', async () => {
  const { place, skep, run, specIn, starts } = newState();
  const up = () => run('up', specIn('one', { db: { ...db, count: 3 } }), '--yes');
  await up();
  expect(await run('nodes', 'stop', 'db-1')).toMatch(/^db-1 is stopped(?!.*quorum).*exit 0$/s);
  expect(await run('nodes', 'stop', 'db-1')).toMatch(/^db-1 was already stopped.*exit 0$/s);
  expect(await run('nodes', 'redeploy', 'db-2')).toMatch(/skep nodes start db-1.*exit 5$/s);
  for (const end of [() => run('down', '--yes'), () => destroyStore(place.state)]) {
    await end();
    expect(await up()).toMatch(/Stopped: db-1.*exit 0$/s);
    expect(await starts()).toBe('x');
  }
  await expect
    .poll(() => run('status'), patiently)
    .toMatch(/^Cluster lab is well, and db-1 is stopped on request\./);

  expect(await run('nodes', 'stop', 'db-2')).toMatch(/2 of 3 nodes.*maxUnavailable.*quorum.*exit 0$/s);
  await run('nodes', 'stop', 'db');
  expect(JSON.parse((await skep('status', '--json')).stdout).clusters).toMatchObject([{ isWell: false }]);
  expect(await run('status')).toMatch(/^Cluster lab is stopped/);
  expect(await run('nodes', 'start', 'db')).toMatch(/exit 0$/);
  expect(await starts()).toBe('xx');
});

it('Ctrl-C in the first `skep up` only ends the waiting', async () => {
  const { place, specIn, starts } = newState();
  const slow = { command: 'exec sleep 1d', ready: { command: 'false', within: '1h' } };
  const up = startCli(['up', specIn('one', { db, slow })], place.state);
  await expect.poll(starts, patiently).toBe('x');
  up.child.kill('SIGINT');
  expect((await up.finished).stderr).toContain('skep down');
  expect(await starts()).toBe('x');
});

it('a kept disk outlasts another project, a run with its names and a move of the state folder', async () => {
  const { folder, place, skep, specIn, starts } = newState();
  await skep('up', specIn('one', { db }));
  await skep('down');
  expect(await skep('up', specIn('two', { db }))).toMatchObject(
    refusal(/another project, in \S+one.*--yes/s),
  );
  expect(await skep('disks', 'delete', 'db-1')).toMatchObject(refusal(/project in \S+one.*--yes/s));

  const scenario = join(folder, 'scenario.yaml');
  writeFileSync(scenario, JSON.stringify({ name: 'lab', cluster: { groups: { db } }, for: '1s' }));
  expect(await skep('run', scenario, '--out', join(folder, 'runs'))).toMatchObject({ code: 0 });
  renameSync(place.state, join(folder, 'moved'));
  place.state = join(folder, 'moved');

  const larger = specIn('one', { db: { ...db, count: 3 } });
  expect(await skep('up', larger)).toMatchObject(refusal(/start empty.*db-2, db-3.*--yes/s));
  expect(await skep('up', larger, '--yes')).toMatchObject({ code: 0 });
  expect(await starts()).toBe('xx');
  const [disk] = JSON.parse((await skep('disks', '--json')).stdout);
  expect(await skep('down', '--delete-disks', '--yes')).toMatchObject({ code: 0 });
  expect(existsSync(disk.folder)).toBe(false);
});

it('starts a program when its lasting stop is cancelled, and lets commands use a new disk before that', async () => {
  const { skep, specIn, starts } = newState();
  expect(await skep('up', specIn('shop', { db }))).toMatchObject({ code: 0 });
  expect(await skep('fault', '{kind: stop, nodes: db-1}')).toMatchObject({ code: 0 });
  await expect.poll(async () => (await skep('status')).stdout, patiently).toMatch(/^Cluster lab is stopped/);
  expect(await skep('nodes', 'redeploy', 'db-1', '--empty-disk', '--yes')).toMatchObject({ code: 0 });
  await expect.poll(() => skep('exec', 'db-1', 'test -d $SKEP_DATA'), patiently).toMatchObject({ code: 0 });
  expect(await starts()).toBe('');
  expect(await skep('fault', 'cancel', '1')).toMatchObject({ code: 0 });
  expect(await starts()).not.toBe('');
});
