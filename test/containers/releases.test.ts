/** Rehearsals on Docker. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runRehearsalExample } from '../cli/portable-examples.ts';
import { rehearseRelease, writeRelease } from '../cli/releases.ts';
import { productImage } from './image.ts';

vi.setConfig({ testTimeout: 600_000 });
beforeAll(() => void productImage(), 900_000);

function openBench() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-releases-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const owners: string[] = [];
  function start(args: string[]) {
    const options = ['--runner', 'docker', '--image', productImage()];
    const running = startCli([...args, ...options], join(folder, 'state'), { TMPDIR: folder });
    owners.push(`command.${running.child.pid}.`);
    return running;
  }
  function listDisks() {
    const args = ['volume', 'ls', '--filter=label=skep.created-by', '--format={{.Label "skep.control-api"}}'];
    const lines = execFileSync('docker', args, { encoding: 'utf8' }).split('\n');
    return lines.filter((line) => owners.some((owner) => line.startsWith(owner)));
  }
  return { folder, start, listDisks, run: (args: string[]) => start(args).finished };
}

it('rehearses a changed build', () => rehearseRelease('build', openBench()));

it('runs the example of a rehearsal', () => runRehearsalExample(openBench().run));

it.each(['SIGINT', 'SIGKILL'] as const)('deletes the disks after the command has got %s', async (signal) => {
  const { start, listDisks } = openBench();
  const { child, finished } = start(writeRelease('files').args);
  await expect.poll(listDisks, { timeout: 120_000, interval: 1_000 }).toHaveLength(2);
  child.kill(signal);
  await finished;
  await expect.poll(listDisks, { timeout: 60_000, interval: 1_000 }).toEqual([]);
});

it('deletes the disks in the next run, if the control API has died with the command', async () => {
  const { folder, start, run, listDisks } = openBench();
  const { child, finished } = start(writeRelease('files').args);
  await expect.poll(listDisks, { timeout: 120_000, interval: 1_000 }).toHaveLength(2);
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ');
  for (const pid of [...children, child.pid]) process.kill(Number(pid), 'SIGKILL');
  await finished;
  const file = join(folder, 'next.yaml');
  writeFileSync(
    file,
    JSON.stringify({ name: 'next', cluster: { groups: { app: { command: 'sleep 99' } } }, for: '1s' }),
  );
  expect(await run(['run', file, '--out', join(folder, 'out')])).toMatchObject({ code: 0 });
  expect(listDisks()).toEqual([]);
});
