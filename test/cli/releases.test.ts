/** Rehearsals on real processes. A program with its own `user` needs root. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { processesOf } from './leftovers.ts';
import { rehearseRelease, writeRelease } from './releases.ts';

vi.setConfig({ testTimeout: 300_000 });

/** A run keeps its disks in its temporary folder. */
function openBench() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-releases-'));
  const scratch = mkdtempSync(join(folder, 'tmp-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const start = (args: string[]) => startCli(args, join(folder, 'state'), { TMPDIR: scratch });
  const listDisks = () => globSync(join(scratch, '*/state/disks/*'));
  return { scratch, start, listDisks, run: (args: string[]) => start(args).finished };
}

it('rehearses changed files', () => rehearseRelease('files', openBench()));

it('keeps the data of a failed rehearsal on request', async () => {
  const { run, listDisks } = openBench();
  const timeline = [
    { at: '0s', update: { to: 'new' } },
    { at: '1s', script: 'false' },
  ];
  const { args, out } = writeRelease('files', { scenario: { timeline } });
  const { code, stdout, stderr } = await run([...args, '--keep-data']);
  expect(code, stdout + stderr).toBe(1);
  const histories = globSync(`${out}/**/data/*/history`).map((path) => readFileSync(path, 'utf8'));
  expect(histories).toEqual([' old stop new', ' old stop new']);
  expect(listDisks()).toEqual([]);
});

/** The ways in which a run can end early. Each gets the process IDs of the command and of its control API. */
const ends: Record<string, (command: number, controlApi: number) => unknown> = {
  'Ctrl-C': (command) => process.kill(command, 'SIGINT'),
  'a second Ctrl-C, if the control API dies before its clean-up': async (command, controlApi) => {
    process.kill(controlApi, 'SIGSTOP');
    process.kill(command, 'SIGINT');
    await setTimeout(2_000);
    process.kill(command, 'SIGINT');
    process.kill(controlApi, 'SIGKILL');
  },
  'the death of the command': (command) => process.kill(command, 'SIGKILL'),
  'the death of the command and of its control API': (command, controlApi) => {
    process.kill(controlApi, 'SIGKILL');
    process.kill(command, 'SIGKILL');
  },
};

it.each(Object.keys(ends))('deletes the disks after %s', { tags: ['needs-root'] }, async (end) => {
  const { scratch, start, listDisks } = openBench();
  const { child, finished } = start(writeRelease('files', { group: { user: 'nobody' } }).args);
  // The data of another user lies outside the run's folder.
  const dataFolders = () => listDisks().flatMap((disk) => globSync(`/var/lib/skep-${disk.slice(-8)}-db-*`));
  const histories = () => dataFolders().flatMap((folder) => globSync(join(folder, 'program/history')));
  await expect.poll(histories, { timeout: 60_000 }).toHaveLength(2);
  const folders = dataFolders();
  const links = folders.map((folder) => folder.replace('/var/lib', '/tmp'));
  const controlApi = Number.parseInt(
    readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8'),
    10,
  );
  await ends[end]!(child.pid!, controlApi);
  await finished;
  // The command itself must do this. The agents clean up only after a minute.
  if (end.includes('Ctrl-C')) expect(globSync(folders)).toEqual([]);
  const leftovers = () => [...listDisks(), ...globSync([...folders, ...links]), ...processesOf(scratch)];
  await expect.poll(leftovers, { timeout: 120_000 }).toEqual([]);
});
