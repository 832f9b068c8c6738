/** Rehearsals on Docker, and the cleaning up after a run that has not reached its end. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runRehearsalExample } from '../cli/portable-examples.ts';
import { writeRelease } from '../cli/releases.ts';
import { productImage } from './image.ts';

vi.setConfig({ testTimeout: 600_000 });
beforeAll(() => void productImage(), 900_000);

const patiently = { timeout: 120_000, interval: 1_000 };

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
  /** Lists the Docker objects of one kind that belong to this test's runs. */
  function list(kind: string, ...options: string[]) {
    const args = [kind, 'ls', ...options, '--format={{.Label "skep.control-api"}}'];
    const lines = execFileSync('docker', args, { encoding: 'utf8' }).split('\n');
    return lines.filter((line) => owners.some((owner) => line.startsWith(owner)));
  }
  const listDisks = () => list('volume', '--filter=label=skep.created-by');
  return {
    folder,
    listAll: () => [...list('container', '--all'), ...list('network'), ...list('volume')],
    run: (args: string[]) => start(args).finished,
    /** Starts a rehearsal, and waits until it has its disks and a container. */
    async startRehearsal() {
      const running = start(writeRelease('files').args);
      await expect.poll(listDisks, patiently).toHaveLength(2);
      await expect.poll(() => list('container'), patiently).not.toEqual([]);
      return running;
    },
  };
}

it('runs the example of a rehearsal, which changes a build', async () => {
  const { run, listAll } = openBench();
  await runRehearsalExample(run);
  expect(listAll()).toEqual([]);
});

it('deletes its containers and disks before it ends after SIGINT', async () => {
  const { startRehearsal, listAll } = openBench();
  const { child, finished } = await startRehearsal();
  child.kill('SIGINT');
  expect((await finished).code).toBe(130);
  expect(listAll()).toEqual([]);
});

it('deletes them after SIGKILL', async () => {
  const { startRehearsal, listAll } = openBench();
  const { child, finished } = await startRehearsal();
  child.kill('SIGKILL');
  await finished;
  await expect.poll(listAll, patiently).toEqual([]);
});

it('deletes them in the next run, if the control API has died with the command', async () => {
  const { folder, startRehearsal, run, listAll } = openBench();
  const { child, finished } = await startRehearsal();
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ');
  for (const pid of [...children, child.pid]) process.kill(Number(pid), 'SIGKILL');
  await finished;
  const file = join(folder, 'next.yaml');
  writeFileSync(
    file,
    JSON.stringify({ name: 'next', cluster: { groups: { app: { command: 'sleep 99' } } }, for: '1s' }),
  );
  expect(await run(['run', file, '--out', join(folder, 'out')])).toMatchObject({ code: 0 });
  // The run of another test may have found them first, and still be deleting them.
  await expect.poll(listAll, patiently).toEqual([]);
});
