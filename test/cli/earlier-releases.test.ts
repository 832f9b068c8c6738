/** A user of a real release before the previous one pulls this version, on the process runner. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isAlive } from '@skep/host/process-identity';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkoutOf, FORMAT_1, FORMAT_2, PREVIOUS, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { patiently } from './kept-data.ts';

vi.setConfig({ testTimeout: 400_000 });

const counter = {
  command: 'printf x >>$SKEP_DATA/starts; echo ready; exec sleep 1d',
  ready: { log: 'ready' },
};
const refusalFor = (running: string) => ({
  code: 5,
  stderr: expect.stringMatching(
    `runs ${running}. First upgrade to 0.2.0, and run .skep nodes redeploy GROUP.`,
  ),
});

function newState(db: object) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-earlier-'));
  const state = join(folder, 'state');
  const skep = (...args: string[]) => runCli(args, state);
  const skepOf = (release: string, ...args: string[]) => runRelease(release, args, state);
  /** Kills the processes that these files of the state folder name. */
  async function kill(...patterns: string[]): Promise<void> {
    const records = patterns.flatMap((pattern) => globSync(join(state, pattern)));
    const running = records.map((path) => JSON.parse(readFileSync(path, 'utf8'))).filter(isAlive);
    for (const { pid } of running) process.kill(pid, 'SIGKILL');
    await expect.poll(() => running.some(isAlive), patiently).toBe(false);
  }
  const killControlApi = () => kill('supervisor.json', 'control-api.json');
  const killMachines = () => kill('control-api/machines/*/*/*/machine.json');
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    await killControlApi();
    await killMachines();
    rmSync(folder, { recursive: true });
  });
  const spec = join(folder, 'lab.yaml');
  writeFileSync(spec, JSON.stringify({ name: 'lab', groups: { db: { minReady: '1s', ...db } } }));
  return { spec, skep, skepOf, killControlApi, killMachines };
}

it('a cluster of format 1 stays untouched while it runs, and starts with its data once it is down', async () => {
  const { spec, skep, skepOf, killControlApi, killMachines } = newState({ ...counter, count: 2 });
  expectSuccess(await skepOf(FORMAT_1, 'up', spec));
  for (const args of [['upgrade'], ['up', spec], ['down', '--yes'], ['status']])
    expect(await skep(...args)).toMatchObject(refusalFor('the control API'));
  expect((await skepOf(FORMAT_1, 'status')).stdout).toContain('2 ready');

  await killControlApi();
  expect((await skep('up', spec)).stderr).toContain('runs db-1, db-2 of lab. First upgrade');
  await killMachines();
  expect(expectSuccess(await skep('up', spec))).toContain(
    'Migrated cluster lab to the format 2, with 2 disks.',
  );
  for (const slot of ['db-1', 'db-2'])
    expect((await skep('exec', slot, 'cat $SKEP_DATA/starts')).stdout).toBe('xx');
});

it('the steps of the refusal lead from format 2 to this version, which goes back only one release', async () => {
  const { spec, skep, skepOf } = newState(counter);
  expectSuccess(await skepOf(FORMAT_2, 'up', spec));
  expect(await skep('upgrade')).toMatchObject(refusalFor('the control API'));
  expectSuccess(await skepOf(PREVIOUS, 'upgrade'));
  expect(await skep('up', spec)).toMatchObject(refusalFor('db-1 of lab'));
  expectSuccess(await skepOf(PREVIOUS, 'nodes', 'redeploy', 'db'));
  expectSuccess(await skep('up', spec));
  expect((await skep('exec', 'db-1', 'cat $SKEP_DATA/starts')).stdout).toBe('xx');
  expect(await skep('upgrade', '--back', checkoutOf(FORMAT_2))).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('goes back only as far as Skep 0.2.0'),
  });
});
