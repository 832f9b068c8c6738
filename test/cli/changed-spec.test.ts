import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { COUNTER, openProject, patiently } from './kept-data.ts';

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
  return { skep, json, fileWith, start: (...args: string[]) => startCli(args, join(folder, 'state')) };
}

it('a node whose disk has vanished gets an empty one only on request', async () => {
  const { skep } = newState();
  const { apply, run, disks } = openProject({ deploy: (...args) => skep('up', ...args), skep });
  const groups = { app: { command: COUNTER, ready: { log: 'starts' }, minReady: '1s', disk: '1GiB' } };
  expect(await apply(groups)).toMatch(/exit 0$/);
  await expect.poll(() => run('nodes'), patiently).toMatch(/DISK.*\napp-1 .* \d+ ?% of /);
  expect(await run('nodes', 'remove', 'app-1')).toMatch(/Its disk stays.*exit 0$/s);
  await expect.poll(() => run('status'), patiently).toContain('Unused disks: app-1');
  rmSync((await disks())[0]!.folder!, { recursive: true });
  expect(await apply(groups)).toMatch(/disk of app-1 is lost.*--empty-disk.*exit [^0]$/s);
  expect(await run('nodes', 'redeploy', 'app-1', '--empty-disk')).toMatch(/Use --yes.*exit 2$/s);
  expect(await run('nodes', 'redeploy', 'app-1', '--empty-disk', '--yes')).toMatch(/exit 0$/);
  expect(await run('exec', 'app-1', 'cat $SKEP_DATA/starts')).toBe('xexit 0');
});

it('another user gets the data of the program, and keeps it if a reboot empties /tmp', async () => {
  const { skep, json, fileWith } = newState();
  const command = 'umask 077; id -un >>$SKEP_DATA/users && exec sleep 600';
  const upAs = (user?: string) => json('up', fileWith({ app: { command, user, minReady: '1s' } }));
  await upAs();
  await upAs('nobody');
  const [{ id }] = await json('disks');
  rmSync(`/tmp/skep-${id.slice(-8)}-app-1`, { recursive: true, force: true });
  await json('nodes', 'redeploy', 'app');
  await upAs();
  expect((await skep('exec', 'app-1', 'cat $SKEP_DATA/users')).stdout).toBe('root\nnobody\nnobody\nroot\n');
});

it('`skep up` mentions a hidden crash, and each command that stops a program says if it had to kill it', async () => {
  const { skep, json, fileWith } = newState();
  const command = 'echo $$ >$SKEP_DATA/pid; trap "" TERM; exec sleep 1d';
  const file = fileWith({ app: { command, stopGracePeriod: '1s', minReady: '1s' } });
  await json('up', file);
  await skep('exec', 'app-1', 'kill -9 $(cat $SKEP_DATA/pid)');
  await expect.poll(() => json('nodes'), patiently).toMatchObject([{ program: { starts: 2 } }]);
  expect(await skep('up', file)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('app-1: 1 failure'),
  });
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

it('a removal outlasts its command until a cancellation, and `skep down` ends the wait for a restart', async () => {
  const { skep, json, fileWith, start } = newState();
  const members = { leave: 'false', within: '5m' };
  const db = { count: 2, command: 'exec sleep 1d', ready: { command: 'true' }, minReady: '1m', members };
  await json('up', fileWith({ db }));
  const status = async () => (await skep('update', 'status')).stdout;
  const removal = start('nodes', 'remove', 'db-2');
  await expect.poll(status, patiently).toMatch(/The removal of db-2 is open.*`skep update cancel`/s);
  removal.child.kill('SIGTERM');
  expect((await removal.finished).stderr).toContain('Skep goes on with the change');
  expect((await skep('update', 'cancel')).stdout).toContain('Cancelled the removal of db-2.');
  await expect.poll(status, patiently).toBe('');

  const restart = skep('nodes', 'restart', 'db');
  await expect
    .poll(() => json('nodes'), patiently)
    .toMatchObject([{}, { generation: 1, program: { starts: 2 } }]);
  await json('down');
  expect(await restart).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Someone has stopped the cluster'),
  });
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
