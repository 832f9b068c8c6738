/** Simulates studies through the daemon that `skep up` starts. */
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApiClient, bundleFiles, createApiClient } from '@skep/contract';
import { identifyProcess } from '@skep/host/process-identity';
import { readDaemonRecord } from 'skep/api/records';
import { runCli } from 'skep/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { fetchOnNewConnection } from '../setup/fetch.ts';

const SCENARIO = `name: small
question: How fast is it?
cluster: { bootstrap: 1, peers: 2 }
content: [{ name: a.bin, bytes: 1 MiB, seeders: 1 }]
repeats: 2
expect: { downloads: { within: 1m } }
`;
const ENDLESS =
  'name: long\ncluster: { bootstrap: 1, peers: 2 }\nfor: 10h\nlimit: 11h\nexpect: { invariants: true }\n';
const state = mkdtempSync(join(tmpdir(), 'skep-studies-'));
const skep = (...args: string[]) => runCli(args, state);
const patience = { timeout: 50_000 };
let api: ApiClient;
let viewer: ApiClient;
let daemon: number;

async function up(): Promise<void> {
  expect(await skep('up', '--bootstrap', '1', '--peers', '0')).toMatchObject({ code: 0 });
  const { url, token, process } = readDaemonRecord(state)!;
  api = createApiClient({ baseUrl: url, token, fetch: fetchOnNewConnection });
  viewer = createApiClient({
    baseUrl: url,
    token: (await api.getViewerToken({})).token!,
    fetch: fetchOnNewConnection,
  });
  daemon = process.pid;
}

const reaches = (run: string, view: object) =>
  expect.poll(() => api.getRun({ params: { run } }), patience).toMatchObject(view);
const exits = (pid: number) => expect.poll(() => identifyProcess(pid), patience).toBeUndefined();

/** Waits until the run makes progress, and returns the process id of the simulator. */
async function simulatorOf(run: string, attempts = 1): Promise<number> {
  await reaches(run, { state: 'running', attempts, progress: { phase: expect.any(String) } });
  const { stdout } = spawnSync('ps', ['-A', '-ww', '-o', 'ppid=,pid=,args='], { encoding: 'utf8' });
  return Number(new RegExp(`^ *${daemon} +(\\d+) .*sim-worker`, 'm').exec(stdout)![1]);
}

beforeAll(up);
afterAll(async () => {
  await skep('down');
  rmSync(state, { recursive: true });
});

it('lists the example scenarios with the runners that can perform them', async () => {
  const runners = Object.fromEntries((await api.listScenarios({})).map((each) => [each.name, each.runners]));
  expect(runners).toMatchObject({ 'first-swarm': ['sim', 'process'], kraken: ['sim'], clients: [] });
});

it('writes the same bundles as `skep run`, and serves the answer and the replay', async () => {
  const study = await api.createStudy({ body: { id: 'a', scenario: SCENARIO, runner: 'sim' } });
  expect(study).toMatchObject({ runner: 'sim', question: 'How fast is it?' });
  const answer = () => api.getStudyAnswer({ params: { study: 'a' } });
  expect(await answer()).toMatchObject({ verdict: 'inconclusive', warnings: [], scenario: SCENARIO });
  expect(await viewer.getStudyAnswer({ params: { study: 'a' } })).toMatchObject({ scenario: '' });
  writeFileSync(join(state, 'small.yaml'), SCENARIO);
  await skep('run', join(state, 'small.yaml'), '--jobs', '1', '--out', join(state, 'out'));
  await reaches('a-2', { state: 'finished', record: { runner: 'sim', verdict: 'passed' } });
  for (const file of Object.values(bundleFiles)) {
    const copies = globSync(`${state}/{out,control-api/studies}/**/runs/0002-*/${file}`);
    expect(copies).toHaveLength(2);
    expect(readFileSync(copies[0]!, 'utf8')).toBe(readFileSync(copies[1]!, 'utf8'));
  }
  expect(await api.getStudy({ params: { study: 'a' } })).toMatchObject({ verdict: 'passed' });
  expect(await answer()).toMatchObject({
    scenario: SCENARIO,
    variants: [{ runs: [{ id: 'a-1' }, { id: 'a-2' }] }],
  });
  for (const list of [api.listRunEvents, api.listRunSamples]) {
    expect((await list({ params: { run: 'a-1' } })).items).not.toEqual([]);
  }
});

it('continues after a crash of the simulator, a cancelled run, `skep down` and kill -9', async () => {
  await api.createStudy({ body: { id: 'b', scenario: ENDLESS, runner: 'sim', repeats: 3 } });
  const crashing = await simulatorOf('b-1');
  expect(getPriority(crashing)).toBeGreaterThan(0);
  process.kill(crashing, 'SIGKILL');
  await reaches('b-1', { record: { verdict: 'inconclusive', problem: expect.stringContaining('SIGKILL') } });
  expect(await (await api.getStudyTable({ params: { study: 'b' } })).text()).toContain('SIGKILL');

  const cancelled = await simulatorOf('b-2');
  await api.cancelRun({ params: { run: 'b-2' } });
  await reaches('b-2', { state: 'cancelled' });
  await exits(cancelled);

  const paused = await simulatorOf('b-3');
  expect((await skep('down')).stdout).toContain('Paused the unfinished study b.');
  await exits(paused);
  await up();

  const orphan = await simulatorOf('b-3', 2);
  process.kill(daemon, 'SIGKILL');
  await exits(orphan);
}, 240_000);
