/**
 * The examples with swarms that we did not write. They need Go. npm installs WebTorrent, micromamba installs Kubo, and pip
 * installs kademlia.
 */
import { execFile } from 'node:child_process';
import { appendFileSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, vi } from 'vitest';
import { examples, openExamples } from './examples.ts';

// The small swarms mostly wait, so they overlap. That of gossipsub runs alone, because it measures delays.
vi.setConfig({ maxConcurrency: 2 });
const { copyExample } = openExamples();

it('measures gossipsub in agreement with theory, and would notice an impossible delay', {
  timeout: 600_000,
}, async () => {
  const { scenario, runWith } = await copyExample('gossipsub');
  scenario.cluster.groups.node.count = 10;
  // The last of these messages is sent before 35 s.
  scenario.cluster.groups.node.env.MESSAGES = 8;
  const fields = {
    for: '35s',
    vary: { 'cluster.groups.node.env.D': [3, 6] },
    expect: { metrics: [{ metric: 'reach', atLeast: '100%' }] },
  };
  const { folder } = await runWith(fields, 'process', '--jobs', '2');
  const check = () => promisify(execFile)('python3', [join(examples, 'gossipsub/check.py'), folder]);
  expect((await check()).stdout).toContain('2 of 2 runs agree');

  const [deliveries] = globSync(join(folder, 'runs/*/deliveries.csv'));
  appendFileSync(deliveries!, 'forged,node-1,20000,node-2,1,1,1\n');
  await expect(check()).rejects.toMatchObject({ stdout: expect.stringContaining('1 of 2 runs agree') });
});

it.concurrent('measures the lookups of Kademlia during its churn', { timeout: 240_000 }, async () => {
  const { scenario, runWith } = await copyExample('kademlia');
  const { seed, dht } = scenario.cluster.groups;
  // With small buckets, the churn makes some lookups fail even among few nodes.
  scenario.cluster.groups.dht = { ...seed, count: 14, after: dht.after, env: { ...seed.env, K: 2 } };
  const { metrics } = await runWith({});
  expect(metrics['dht.foundShare.mean@3s-13s']).toBeGreaterThan(0);
  expect(metrics['dht.foundShare.mean@3s-13s']).toBeLessThan(1);
});

it.concurrent('lets WebTorrent finish its download after a partition', {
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

it.concurrent('makes the origin send every copy to IPFS nodes behind NAT', { timeout: 300_000 }, async () => {
  const { stdout: kubo } = await promisify(execFile)(join(import.meta.dirname, 'install-kubo'));
  const { scenario, runWith } = await copyExample('ipfs');
  const { origin, home } = scenario.cluster.groups;
  for (const group of [origin, home]) group.env = { PATH: `${kubo.trim()}/bin:$PATH` };
  home.count = 2;
  const { metrics } = await runWith({});
  expect(metrics).toHaveProperty(['home.getMs.p50']);
  expect(metrics['origin.sentBytes.sum']).toBeGreaterThan(2 * 4 * 2 ** 20);
});

it.concurrent.each(['sim', 'process'])(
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
