/** Runs studies through the real program, with real agents as processes. */

import { type ChildProcess, execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type ApiClient, createApiClient, studyEndpoints } from '@skep/contract';
import { identifyProcess } from '@skep/host/process-identity';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { currentBuild } from '../../tools/current-build.ts';
import { expectSeparateRuns, SEPARATE_RUNS } from './separate-runs.ts';

vi.setConfig({ testTimeout: 240_000 });

const SCENARIO = `name: small
cluster: { bootstrap: 1, peers: 2 }
content: [{ name: a.bin, bytes: 1 MiB, seeders: 1 }]
expect: { downloads: { within: 1m } }
`;
const ENDLESS =
  'name: long\ncluster: { bootstrap: 1, peers: 0 }\nfor: 10m\nlimit: 20m\nexpect: { invariants: true }\n';
const directory = mkdtempSync(join(tmpdir(), 'skep-server-'));
const tokenOf = (who: string) => readFileSync(join(directory, `${who}-token`), 'utf8');
let child: ChildProcess;
let baseUrl: string;
let api: ApiClient;

async function start(): Promise<void> {
  child = spawn(process.execPath, [join(await currentBuild(), 'control-api.mjs')], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: {
      ...process.env,
      SKEP_STATE_DIRECTORY: directory,
      SKEP_LISTEN: '127.0.0.1:0',
      SKEP_EXIT_WITH_PARENT: '1',
    },
  });
  baseUrl = JSON.parse((await once(createInterface(child.stdout!), 'line'))[0]).url;
  api = createApiClient({ baseUrl, token: tokenOf('admin'), fetch });
}

async function stop(signal: NodeJS.Signals): Promise<void> {
  child.kill(signal);
  await once(child, 'exit');
}

const show = (run: string) => api.getRun({ params: { run } });
const reaches = (run: string, view: object) =>
  expect.poll(() => show(run), { timeout: 120_000 }).toMatchObject(view);

/** Waits until the run's cluster has a process for each node, and returns their ids. */
function processesOf(run: string): Promise<number[]> {
  return vi.waitFor(async () => {
    const nodes = await api.listNodes({ params: { cluster: `run-${run}` } });
    expect(nodes.every(({ machine }) => machine !== undefined)).toBe(true);
    return nodes.map(({ machine }) => Number(machine));
  }, 120_000);
}

async function expectGone(processes: number[]): Promise<void> {
  expect(await api.listClusters({})).toEqual([]);
  expect(processes.filter((pid) => identifyProcess(pid) !== undefined)).toEqual([]);
}

beforeAll(start);
afterAll(async () => {
  await stop('SIGTERM');
  rmSync(directory, { recursive: true });
});

it('keeps finished runs after kill -9, and repeats the interrupted run on a new cluster', async () => {
  const body = { id: 'a', scenario: SCENARIO, repeats: 2 };
  await api.createStudy({ body });
  const processes = await processesOf('a-2');
  const first = await show('a-1');
  expect(first).toMatchObject({ state: 'finished', attempts: 1, record: { verdict: 'passed' } });
  await stop('SIGKILL');
  await start();
  await reaches('a-2', { state: 'finished' });
  expect(await show('a-2')).toMatchObject({ attempts: 2, seed: '2', verdict: 'passed' });
  expect(await show('a-1')).toEqual(first);
  await expectGone(processes);
  expect(await api.createStudy({ body })).toMatchObject({
    state: 'finished',
    verdict: 'passed',
    runs: { finished: 2 },
  });
});

it('serves the results in pages', async () => {
  const params = { run: 'a-1' };
  for (const list of [api.listRunEvents, api.listRunSamples, api.listRuns]) {
    const { items } = await list({ params });
    const first = await list({ params, query: { limit: 1 } });
    expect(first.items).toEqual([items[0]]);
    expect(await list({ params, query: { cursor: first.next! } })).toEqual({ items: items.slice(1) });
  }
  const study = { params: { study: 'a' } };
  expect(await (await api.getRunReport({ params })).text()).toContain('</html>');
  expect(await (await api.getStudyReport(study)).text()).toContain('</html>');
  expect((await (await api.getStudyTable(study)).text()).trim().split('\n')).toHaveLength(3);
});

it('deletes the cluster of a cancelled study, and skips its other runs', async () => {
  await api.createStudy({ body: { id: 'b', scenario: ENDLESS, repeats: 3, only: [1, 3] } });
  const processes = await processesOf('b-1');
  await reaches('b-1', { progress: { phase: 'running' } });
  const live = await api.listLiveEvents({ params: { run: 'b-1' } });
  expect(live.items.map(({ kind }) => kind)).toContain('cluster-serving');
  expect(await api.cancelRun({ params: { run: 'b-3' } })).toMatchObject({ state: 'cancelled' });
  await api.cancelStudy({ params: { study: 'b' } });
  await reaches('b-1', { state: 'cancelled' });
  await expectGone(processes);
  expect((await api.listRuns({ query: { study: 'b' } })).items).toMatchObject([
    { attempts: 1 },
    { attempts: 0 },
  ]);
  expect((await show('b-1')).record).toMatchObject({ verdict: 'inconclusive', interrupted: true });
  const { items } = await api.listRunEvents({ params: { run: 'b-1' } });
  expect(items.map(({ kind }) => kind)).toContain('cluster-serving');
  await expect(api.listRunEvents({ params: { run: 'b-3' } })).rejects.toMatchObject({ status: 409 });
});

it('gives up on a run after three interruptions', async () => {
  const { id } = await api.createRun({ body: { scenario: ENDLESS } });
  for (const attempts of [1, 2, 3]) {
    await reaches(id, { attempts });
    await stop(attempts === 1 ? 'SIGTERM' : 'SIGKILL');
    await start();
  }
  await reaches(id, {
    state: 'finished',
    verdict: 'inconclusive',
    problem: expect.stringContaining('3 attempts'),
  });
  await expectGone([]);
});

const idle = (time: string) =>
  `name: idle\ncluster: { groups: { app: { command: sleep 999 } } }\nfor: ${time}\n`;
const ended = (run: string) => api.getRun({ params: { run }, query: { wait: '3m' } });

it('keeps the names, values and faults of parallel runs apart', async () => {
  await api.createStudy({ body: { id: 'build-8', scenario: SEPARATE_RUNS, jobs: 2 } });
  const runs = await Promise.all(['build-8-1', 'build-8-2'].map(ended));
  const histories = runs.map(async ({ id }) => (await api.getRunHistory({ params: { run: id } })).text());
  expectSeparateRuns(
    runs.map(({ record }) => record!),
    await Promise.all(histories),
  );
});

it('lets a run with one job be alone, and lets no later run overtake it', async () => {
  const ids = [];
  for (const jobs of [3, 3, 1, 3])
    ids.push((await api.createRun({ body: { scenario: idle('1s'), jobs } })).id);
  const runs = await Promise.all(ids.map(ended));
  expect(runs.map(({ record }) => record!.wasShared)).toEqual([true, true, false, false]);
});

it('repeats all parallel runs after kill -9, and leaves no process after a cancel', async () => {
  const params = { study: 'pair' };
  await api.createStudy({ body: { id: 'pair', scenario: idle('4m'), repeats: 3, jobs: 2 } });
  const processesIn = async (attempts: number) => {
    for (const run of ['pair-1', 'pair-2']) await reaches(run, { attempts, progress: { phase: 'running' } });
    return [...(await processesOf('pair-1')), ...(await processesOf('pair-2'))];
  };
  const first = await processesIn(1);
  await stop('SIGKILL');
  await start();
  const second = await processesIn(2);
  expect((await api.getStudy({ params, query: { wait: '100ms' } })).runs).toMatchObject({
    running: 2,
    queued: 1,
  });
  await expect(api.removeStudy({ params })).rejects.toMatchObject({ status: 409 });
  await api.cancelStudy({ params });
  expect((await api.getStudy({ params, query: { wait: '3m' } })).state).toBe('cancelled');
  await expectGone([...first, ...second]);
});

it('keeps results after a repeated cancel, and frees the id when it removes them', async () => {
  const params = { study: 'pair' };
  const folder = join(directory, 'studies/results/pair');
  await api.cancelStudy({ params });
  expect([existsSync(folder), (await show('pair-1')).record?.interrupted]).toEqual([true, true]);
  await api.removeStudy({ params });
  expect(existsSync(folder)).toBe(false);
  await expect(show('pair-1')).rejects.toMatchObject({ status: 404 });
  await api.createStudy({ body: { id: 'pair', scenario: SCENARIO, runner: 'sim', repeats: 4, jobs: 2 } });
  expect(await api.getStudy({ params, query: { wait: '3m' } })).toMatchObject({ verdict: 'passed' });
});

it('warns that a scenario with hunt gets no faults', async () => {
  const scenario = `${SCENARIO}hunt: { nodes: peer }\nrecovery: 10s`;
  const { id, study } = await api.createRun({ body: { scenario, runner: 'sim' } });
  const warnings = [expect.stringContaining('adds no faults')];
  expect(await ended(id)).toMatchObject({ verdict: 'passed', warnings, record: { warnings } });
  expect(await api.getStudy({ params: { study } })).toMatchObject({ warnings });
});

it.each([
  [{ scenario: SCENARIO, jobs: 2 }, /disturb each other/],
  [{ scenario: `${SCENARIO}colour: red` }, /scenario:5: .*colour/],
  [{ scenario: `${SCENARIO}runners: [sim]` }, /only on sim/],
  [{ scenario: '#'.repeat(1_100_000) }, /longer than/],
  [{ scenario: SCENARIO, repeats: 1_001 }, /at most 1000/],
  [{ scenario: SCENARIO, only: [2] }, /has 1 runs/],
  [{ scenario: SCENARIO, id: '../a' }, /letters and digits/],
  [{ scenario: SCENARIO, id: 'a' }, /different study/],
])('refuses invalid study %#', async (body, message) => {
  await expect(api.createStudy({ body })).rejects.toThrow(message);
});

it('does not read a script from its own disk', async () => {
  const file = join(directory, 'secret.sh');
  writeFileSync(file, 'true');
  const body = { scenario: `${SCENARIO}timeline: [{ at: 1s, script: { file: ${file} } }]` };
  for (const create of [api.createStudy, api.createRun]) {
    await expect(create({ body })).rejects.toThrow('text of the script is missing');
  }
});

it('lets viewers only read, and refuses all other tokens', async () => {
  for (const { method, path } of Object.values(studyEndpoints)) {
    const url =
      baseUrl +
      path
        .replace('{study}', 'a')
        .replace('{run}', 'a-1')
        .replace('{slot}', 'peer-1')
        .replace('{table}', 'messages.csv');
    // A run that passes keeps no logs of Skep's own nodes.
    const found = path.includes('/logs/') ? 404 : 200;
    const statusFor = async (token: string) =>
      (await fetch(url, { method, headers: { authorization: `Bearer ${token}` } })).status;
    expect(await statusFor(tokenOf('viewer')), url).toBe(method === 'GET' ? found : 403);
    expect(await statusFor('other'), url).toBe(401);
  }
});

it('runs a program from one ordinary archive, and refuses a study without it', async () => {
  const app = { files: ['./app.sh', 'lib/'], command: 'sh app.sh', ready: { log: 'hello' } };
  const metrics = [{ metric: 'app.hello', atLeast: 1, within: '20s' }];
  const scenario = JSON.stringify({
    name: 'own',
    cluster: { groups: { app } },
    for: '1s',
    expect: { metrics },
  });
  const cwd = mkdtempSync(join(directory, 'program-'));
  writeFileSync(join(cwd, 'app.sh'), 'echo hello; while cat lib/metrics; do sleep 1; done');
  const body = execSync(`mkdir lib; echo '{"metrics": {"hello": 1}}' > lib/metrics; tar czf - .`, { cwd });
  const packs = await api.storePack({ body });

  await expect(api.createStudy({ body: { scenario } })).rejects.toThrow('no pack with app.sh, lib');
  const unknown = { ...packs, lib: { ...packs.lib!, id: '0'.repeat(64) } };
  await expect(api.createStudy({ body: { scenario, packs: unknown } })).rejects.toThrow('does not have lib');
  const { id } = await api.createRun({ body: { scenario, packs } });
  await reaches(id, { state: 'finished' });
  expect(await show(id)).toMatchObject({ verdict: 'passed' });
});
