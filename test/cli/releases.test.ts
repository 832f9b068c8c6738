/** Rehearsals on real processes. A program with its own `user` needs root. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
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

it.each([
  ['Ctrl-C', 'SIGINT'],
  ['the death of the command', 'SIGKILL'],
  ['the death of the command and of its control API', 'SIGKILL'],
] as const)('deletes the disks after %s', { tags: ['needs-root'] }, async (end, signal) => {
  const { scratch, start, listDisks } = openBench();
  const { child, finished } = start(writeRelease('files', { group: { user: 'nobody' } }).args);
  // The data of another user lies outside the run's folder.
  const dataFolders = () => listDisks().flatMap((disk) => globSync(`/var/lib/skep-${disk.slice(-8)}-db-*`));
  const histories = () => dataFolders().flatMap((folder) => globSync(join(folder, 'program/history')));
  await expect.poll(histories, { timeout: 60_000 }).toHaveLength(2);
  const folders = dataFolders();
  const links = folders.map((folder) => folder.replace('/var/lib', '/tmp'));
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ');
  child.kill(signal);
  if (end.endsWith('control API')) for (const pid of children) process.kill(Number(pid), signal);
  await finished;
  const leftovers = () => [...listDisks(), ...globSync([...folders, ...links]), ...processesOf(scratch)];
  await expect.poll(leftovers, { timeout: 120_000 }).toEqual([]);
});
