/** Sabotages studies: kills the command and its workers, and fills the disk. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { bundleFiles } from '@skep/contract';
import type { Running } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

vi.setConfig({ testTimeout: 180_000 });
const patiently = { timeout: 120_000, interval: 10 };
const FOLDER = 'tiny-study-sim';

const workerOf = ({ child }: Running) =>
  vi.waitFor(() => Number(execFileSync('pgrep', ['-P', `${child.pid}`, '-f', 'sim-worker'])), patiently);
const isAlive = (pid: number) =>
  existsSync(`/proc/${pid}`) && !/\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

it.each(['SIGINT', 'SIGKILL'] as const)(
  'after %s, the next start keeps the finished runs',
  async (signal) => {
    const { root, file, at, start, skep } = studyBench('vary: { for: [0, 2m] }');
    const args = ['run', file, '--jobs', '1', '--out', root];
    const running = start(...args);
    const worker = await workerOf(running);
    const first = () => statSync(at(`${FOLDER}/runs/0001-for-0-seed-1/run.json`)).mtimeMs;
    const writtenAt = await vi.waitFor(first, patiently);
    running.child.kill(signal);
    expect((await running.finished).code).toBe(signal === 'SIGINT' ? 130 : null);
    await vi.waitFor(() => expect(isAlive(worker)).toBe(false), patiently);

    expect(await skep(...args)).toMatchObject({ code: 0, stderr: expect.stringContaining('1 run to do') });
    expect(first()).toBe(writtenAt);
    expect(readdirSync(at(`${FOLDER}/runs`))).toHaveLength(2);
  },
);

it.each([
  ['a simulated run', ['--runner', 'sim']],
  ['a simulated study', ['--repeats', '2', '--jobs', '1']],
  ['a BitTorrent run on processes', ['--runner', 'process']],
])('Ctrl-C keeps the data of %s', async (_, options) => {
  const { root, file, start } = studyBench('for: 5h\nlimit: 6h\nsampleInterval: 100ms');
  const running = start('run', file, '--out', root, ...options);
  const isSampled = (path: string) =>
    path.endsWith(bundleFiles.samples) && statSync(join(root, path)).size > 0;
  await vi.waitUntil(
    () => readdirSync(root, { recursive: true, encoding: 'utf8' }).some(isSampled),
    patiently,
  );
  running.child.kill('SIGINT');
  const { code, stderr } = await running.finished;
  expect(code).toBe(130);
  expect(stderr).toContain('The data of the interrupted run is in');
  const read = (name: string) => readFileSync(join(/run is in (\S+)/.exec(stderr)![1]!, name), 'utf8');
  expect(JSON.parse(read(bundleFiles.run))).toMatchObject({
    verdict: 'inconclusive',
    interrupted: true,
    downloads: [{ content: 'a.bin' }],
  });
  expect(read(bundleFiles.events)).toContain('cluster-serving');
});

it('a crashed worker makes its run inconclusive, and the next start retries that run', async () => {
  const { root, file, start, skep, read } = studyBench();
  const args = ['run', file, '--jobs', '1', '--out', root];
  const running = start(...args);
  process.kill(await workerOf(running), 'SIGKILL');
  expect((await running.finished).code).toBe(9);
  expect(read(`${FOLDER}/runs.csv`)).toMatch(/inconclusive.*crashed \(SIGKILL\).*\n.*passed/);

  expect(await skep(...args)).toMatchObject({ code: 0, stderr: expect.stringContaining('1 run to do') });
  expect(read(`${FOLDER}/attempts/0001-seeders-1-seed-1/run.json`)).toContain('crashed');
});

it('a full disk makes a study and a single run inconclusive, and the study continues with more space', async () => {
  const { file, at, skep } = studyBench('');
  const disk = at('disk');
  mkdirSync(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16k', 'tmpfs', disk]);
  onTestFinished(() => void execFileSync('umount', [disk]));
  const run = (repeats: string) => skep('run', file, '--repeats', repeats, '--jobs', '1', '--out', disk);
  for (const repeats of ['1', '2']) {
    const { code, stdout, stderr } = await run(repeats);
    expect([code, stdout + stderr]).toEqual([9, expect.stringContaining('no space left')]);
    expect(stdout + stderr).not.toContain('passed');
  }
  execFileSync('mount', ['-o', 'remount,size=8m', disk]);
  expect((await run('2')).code).toBe(0);
  expect(readdirSync(disk)).toEqual([FOLDER]);
});
