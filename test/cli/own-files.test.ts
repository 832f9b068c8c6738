/** A node on processes has its own /tmp, /run, /dev/shm and IPC. Needs root and Redis. */
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { startCli } from 'skep/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { asOrdinaryUser } from './ordinary-user.ts';
import { type MachineRunner, machineBench } from './program-machine.ts';

/** A folder of the computer with the file `old`. Every user may write there. */
function existingFolder(parent: string): string {
  const folder = mkdtempSync(join(parent, 'skep-existing-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, 0o777);
  writeFileSync(join(folder, 'old'), 'old\n');
  return folder;
}

/** Runs Skep in a mount namespace, after a shell script has changed that. */
const afterMounts = (script: string): MachineRunner => ({
  start: (args, state) =>
    startCli(args, state, {}, ['unshare', '--mount', 'sh', '-ec', `${script}; exec "$@"`, 'sh']),
});

const withoutRoot = { start: asOrdinaryUser() };

/** Each runner gets an existing folder in /tmp. */
const cases: [title: string, runnerFor: (inTmp: string) => MachineRunner, group?: object][] = [
  ['as root', () => ({})],
  ['as another user', () => ({}), { user: 'nobody' }],
  ['without root', () => withoutRoot],
  // As in WSL. A user namespace can then put no overlay on /tmp itself.
  ['with a mount below /tmp', (inTmp) => afterMounts(`mkdir ${inTmp}/sub; mount -t tmpfs none ${inTmp}/sub`)],
];

describe.each(cases)('a node %s', { timeout: 120_000 }, (_, runnerFor, group) => {
  it('meets no other node at a fixed path, and keeps its files after a crash', async () => {
    const existing = ['/tmp', '/run', '/dev/shm'].map(existingFolder);
    const runner = runnerFor(existing[0]!);
    const { folder, startRun } = machineBench(runner);
    // Only its owner can change a folder of the computer through an overlay.
    if (runner === withoutRoot) execFileSync('chown', ['nobody:', ...existing]);
    const name = basename(folder);
    const places = [
      ...existing.map((each) => `${each}/new`),
      `/tmp/${name}.new`,
      `/dev/shm/${name}.new`,
      'dump.rdb',
    ];
    const socket = `/tmp/${name}.socket`;
    const command = `for file in ${places.join(' ')}; do echo $SKEP_SLOT >>$file; done
      ipcmk --queue; echo $SKEP_SLOT >>${folder}/shared
      exec redis-server --port 0 --dir $SKEP_DATA --unixsocket ${socket}`;
    const expectations = [
      `test "$(redis-cli -s ${socket} config get dir | tail -n 1)" = "$(realpath $SKEP_DATA)"`,
      'test "$(ipcs --queues | grep -c ^0x)" = 2',
      ...places.map((file) => `test "$(xargs <${file})" = "$SKEP_SLOT $SKEP_SLOT"`),
      ...existing.map((each) => `grep old ${each}/old`),
      `test -e shared -a -e ../${basename(existing[0]!)}/old`,
    ];
    writeFileSync(join(folder, 'shared'), '');
    chmodSync(join(folder, 'shared'), 0o666);
    chmodSync(folder, 0o777);
    const db = { count: 2, command, ready: { log: 'accept connections' }, ...group };
    const timeline = [
      { at: '0s', fault: { kind: 'restart', nodes: 'db', disk: 'keep' } },
      { at: 'end', script: { nodes: 'db', command: `set -ex; ${expectations.join('; ')}` } },
    ];
    const run = startRun({ name: 'paths', cluster: { groups: { db } }, timeline, recovery: '1s' });
    const { code, stdout, stderr } = await run.finished;
    expect(code, stdout + stderr).toBe(0);
    expect(stdout).not.toContain('share');
    expect([...places, socket].filter((path) => existsSync(resolve(folder, path)))).toEqual([]);
    // The scenario's folder lies in /tmp too.
    const lines = readFileSync(join(folder, 'shared'), 'utf8').trim().split('\n');
    expect(lines.toSorted()).toEqual(['db-1', 'db-1', 'db-2', 'db-2']);
  });
});

describe('the folders of a node', { timeout: 120_000 }, () => {
  it('are the same for skep exec and for an update', async () => {
    const { folder, skep, startRun } = machineBench();
    const program = `/tmp/${basename(folder)}.sh`;
    const app = { count: 2, command: `ipcmk --queue; cp /bin/echo ${program}; exec sleep 99` };
    const update = { groups: { app: { command: `${program} updated && exec sleep 99` } } };
    const timeline = [{ at: '0s', update: { to: 'new', nodes: 1 } }];
    startRun({ name: 'exec', cluster: { groups: { app } }, update, timeline, for: '99s' });
    await vi.waitFor(async () => expect((await skep('logs', 'app-2')).stdout).toContain('| updated'), {
      timeout: 60_000,
      interval: 500,
    });
    const { stdout } = await skep('exec', 'app-1', `${program} $(ipcs --queues | grep -c ^0x)`);
    expect(stdout).toBe('1\n');

    // Many editors replace the file that they save.
    for (const text of ['first', 'second']) {
      writeFileSync(join(folder, 'draft'), text);
      renameSync(join(folder, 'draft'), join(folder, 'note'));
      expect((await skep('exec', 'app-1', 'cat note')).stdout).toBe(text);
    }
  });

  it('keep what a lasting node has written, and show the edits of a script that it has made executable', async () => {
    const { folder, skep } = machineBench();
    const app = { command: 'chmod +x run.sh && exec ./run.sh', minReady: '1s' };
    const edit = (version: number) =>
      writeFileSync(join(folder, 'run.sh'), `#!/bin/sh\necho ${version} >>seen; exec sleep 1d`);
    const succeed = (...args: string[]) => skep(...args).then(expectSuccess);
    onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
    writeFileSync(join(folder, 'lab.yaml'), JSON.stringify({ name: 'lab', groups: { app } }));
    writeFileSync(join(folder, 'seen'), '0\n');
    edit(1);
    await succeed('up', join(folder, 'lab.yaml'));
    edit(2);
    await succeed('nodes', 'restart', 'app');
    edit(3);
    writeFileSync(join(folder, 'seen'), 'later\n');
    await succeed('nodes', 'redeploy', 'app');
    expect(await succeed('exec', 'app-1', 'xargs <seen')).toBe('0 1 2 3\n');
  });

  const sleepers = {
    name: 'sleepers',
    cluster: { groups: { app: { count: 2, command: 'sleep 99' } } },
    for: '1s',
  };

  it('are shared with a warning, if the kernel allows no overlay', async () => {
    // Linux stacks at most two overlays.
    const layers = existingFolder('/tmp');
    const overlay = (name: string) =>
      `mkdir ${layers}/${name}; mount -t overlay -o lowerdir=/dev/shm:${layers}/${name} none /dev/shm`;
    const { startRun, recordOf } = machineBench(afterMounts(`${overlay('one')}; ${overlay('two')}`));
    await startRun(sleepers).finished;
    expect(recordOf('sleepers').warnings).toEqual([expect.stringContaining('The nodes share /dev/shm')]);
  });

  it('are shared with a warning, if the scenario lies directly in one', async () => {
    const { folder, skep } = machineBench();
    const file = `${folder}.yaml`;
    writeFileSync(file, JSON.stringify(sleepers));
    onTestFinished(() => rmSync(file));
    expect((await skep('run', file, '--out', folder)).stdout).toContain('The nodes share /tmp');
  });
});
