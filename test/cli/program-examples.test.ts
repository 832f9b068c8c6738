/**
 * The examples with programs that we did not write. They need etcd, etcdctl, Redis, Syncthing, Go, jq and curl. npm installs
 * WebTorrent, TinyBase and Hocuspocus, micromamba installs Kubo, and pip installs PySyncObj and kademlia.
 */
import { execFile } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { runGossipsub, runRedis } from './portable-examples.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-examples-'));
afterAll(() => rmSync(directory, { recursive: true }));
const examples = join(import.meta.dirname, '../../examples');

async function run(path: string, runner = 'process') {
  const args = ['run', path, '--runner', runner, '--out', join(directory, 'runs'), '--json'];
  const { code, stdout, stderr } = await runCli(args, join(directory, 'state'));
  expect(code, stdout + stderr).toBe(0);
  return JSON.parse(stdout);
}

/** Copies an example and installs its dependencies. Its study becomes a single run, which a test can shrink. */
async function copyExample(name: string, file = 'scenario.yaml') {
  const copy = join(directory, name);
  cpSync(join(examples, name), copy, { recursive: true, filter: (path) => !path.endsWith('node_modules') });
  if (existsSync(join(copy, 'package.json')))
    await promisify(execFile)('npm', ['ci', '--ignore-scripts'], { cwd: copy });
  const path = join(copy, file);
  const { vary: _vary, repeats: _repeats, ...scenario } = parse(readFileSync(path, 'utf8'));
  const runWith = (fields: object, runner?: string) => {
    writeFileSync(path, stringify({ ...scenario, ...fields }));
    return run(path, runner);
  };
  return { path, scenario, runWith };
}

it("runs the README's Redis scenario, and says that it did not use the Dockerfile", async () => {
  const { warnings } = await runRedis((args) => runCli(args, join(directory, 'state')), { builds: false });
  expect(warnings).toContain(
    "The Dockerfile of redis was not used. Its nodes ran this computer's own programs.",
  );
}, 240_000);

it('runs the small gossipsub of all runners', async () => {
  await runGossipsub((args) => runCli(args, join(directory, 'state')));
}, 600_000);

it('cuts off the leader of etcd, which interrupts the writes', async () => {
  const { faults, metrics } = await run(join(examples, 'etcd/scenario.yaml'));
  expect(faults).toMatchObject([{ kind: 'partition', nodes: [expect.any(String)] }]);
  expect(metrics.longestOutage).toBeGreaterThan(800);
}, 120_000);

it('makes Redis lose acknowledged writes, and fewer with min-replicas-to-write', {
  timeout: 240_000,
}, async () => {
  const { scenario, runWith } = await copyExample('redis-sentinel');
  const lostWith = async (MIN_REPLICAS: number) => {
    scenario.cluster.groups.redis.env = { MIN_REPLICAS };
    const { metrics } = await runWith({ expect: undefined });
    return metrics.lost;
  };
  expect(await lostWith(1)).toBeLessThan((await lostWith(0)) / 2);
});

it('makes PySyncObj lose acknowledged writes', { timeout: 240_000 }, async () => {
  const { scenario, runWith } = await copyExample('pysyncobj');
  const { metrics } = await runWith({ workload: { ...scenario.workload, promises: [] } });
  expect(metrics.lost).toBeGreaterThan(0);
});

// Both runs mostly wait, so they overlap.
it.concurrent.each([
  ['tinybase', 'but each is on another node'],
  ['hocuspocus', 'No node has them'],
])('fails the saved finding of %s', { timeout: 240_000 }, async (name, symptom) => {
  const { path } = await copyExample(name, 'hunt.found-1.yaml');
  const state = join(directory, `state-${name}`);
  const { stdout } = await runCli(['run', path, '--out', join(directory, 'runs')], state);
  expect(stdout).toMatch(new RegExp(`durable .*${symptom}`));
});

it('measures the lookups of Kademlia during its churn', { timeout: 240_000 }, async () => {
  const { runWith } = await copyExample('kademlia');
  const { metrics } = await runWith({});
  expect(metrics['dht.foundShare.mean@3s-13s']).toBeGreaterThan(0);
  expect(metrics['dht.foundShare.mean@3s-13s']).toBeLessThan(1);
});

it('finds every file on every node of Syncthing', { timeout: 240_000 }, async () => {
  const { runWith } = await copyExample('syncthing');
  const { metrics } = await runWith({});
  expect(metrics.acknowledged).toBeGreaterThan(0);
});

it('measures gossipsub in agreement with theory, and would notice an impossible delay', {
  timeout: 600_000,
}, async () => {
  const { scenario, runWith } = await copyExample('gossipsub');
  scenario.cluster.groups.node.count = 16;
  const { folder } = await runWith({
    vary: { 'cluster.groups.node.env.D': [3, 6] },
    expect: { metrics: [{ metric: 'reach', atLeast: '100%' }] },
  });
  const check = () => promisify(execFile)('python3', [join(examples, 'gossipsub/check.py'), folder]);
  expect((await check()).stdout).toContain('2 of 2 runs agree');

  const [deliveries] = globSync(join(folder, 'runs/*/deliveries.csv'));
  appendFileSync(deliveries!, 'forged,node-1,20000,node-2,1,1,1\n');
  await expect(check()).rejects.toMatchObject({ stdout: expect.stringContaining('1 of 2 runs agree') });
});

it.each(['sim', 'process'])(
  'keeps leeches behind NAT from trading pieces on %s',
  async (runner) => {
    const { scenario, runWith } = await copyExample('nat');
    scenario.cluster.peers = 3;
    scenario.cluster.groups.home.count = 2;
    scenario.content[0].bytes = '1 MiB';
    const { metrics } = await runWith({}, runner);
    expect(metrics.homeUpload).toBe(0);
  },
  120_000,
);

it('lets WebTorrent finish its download after a partition', {
  timeout: 300_000,
}, async () => {
  const { scenario, runWith } = await copyExample('webtorrent');
  scenario.cluster.peers = 3;
  scenario.cluster.groups.skep.count = 2;
  scenario.cluster.groups.webtorrent.count = 1;
  scenario.content[0].bytes = '2 MiB';
  const fault = { ...scenario.timeline[0].fault, for: '3s' };
  const { faults, metrics } = await runWith({ timeline: [{ at: '1s', fault }] });
  expect(faults).toMatchObject([{ kind: 'partition', nodes: [expect.any(String)] }]);
  expect(metrics.webtorrentDownload).toBeGreaterThan(0);
});

it('makes the origin send every copy to IPFS nodes behind NAT', { timeout: 300_000 }, async () => {
  const { stdout: kubo } = await promisify(execFile)(join(import.meta.dirname, 'install-kubo'));
  const { scenario, runWith } = await copyExample('ipfs');
  const { origin, home } = scenario.cluster.groups;
  for (const group of [origin, home]) group.env = { PATH: `${kubo.trim()}/bin:$PATH` };
  home.count = 2;
  const { metrics } = await runWith({});
  expect(metrics).toHaveProperty(['home.getMs.p50']);
  expect(metrics['origin.sentBytes.sum']).toBeGreaterThan(2 * 4 * 2 ** 20);
});
