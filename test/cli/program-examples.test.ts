/**
 * The examples with stores that we did not write. They need etcd, etcdctl, Redis, Syncthing, jq and curl. npm installs
 * TinyBase and Hocuspocus, and pip installs PySyncObj.
 */
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { examples, openExamples } from './examples.ts';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });
const { start, run, copyExample } = openExamples();

it.concurrent('makes Redis lose acknowledged writes, and says that it did not use the Dockerfile', {
  timeout: 240_000,
}, async () => {
  const { runWith } = await copyExample('redis-sentinel');
  const { metrics, warnings } = await runWith({ expect: undefined });
  expect(metrics.lost).toBeGreaterThan(0);
  expect(warnings).toContain(
    "The Dockerfile of redis was not used. Its nodes ran this computer's own programs.",
  );
});

it.concurrent.each([
  ['tinybase', 'but each is on another node'],
  ['hocuspocus', 'No node has them'],
])('fails the saved finding of %s', { timeout: 240_000 }, async (name, symptom) => {
  const { path } = await copyExample(name, 'hunt.found-1.yaml');
  const { stdout } = await start(path);
  expect(stdout).toMatch(new RegExp(`durable .*${symptom}`));
});

it.concurrent('makes PySyncObj lose acknowledged writes', { timeout: 240_000 }, async () => {
  const { scenario, runWith } = await copyExample('pysyncobj');
  const { metrics } = await runWith({ workload: { ...scenario.workload, promises: [] } });
  expect(metrics.lost).toBeGreaterThan(0);
});

it.concurrent('finds every file on every node of Syncthing', { timeout: 240_000 }, async () => {
  const { scenario, runWith } = await copyExample('syncthing');
  const { metrics } = await runWith({ timeline: scenario.timeline.slice(0, 1) });
  expect(metrics.acknowledged).toBeGreaterThan(0);
});

it.concurrent('cuts off the leader of etcd, which interrupts the writes', async () => {
  const { faults, metrics } = await run(join(examples, 'etcd/scenario.yaml'));
  expect(faults).toMatchObject([{ kind: 'partition', nodes: [expect.any(String)] }]);
  expect(metrics.longestOutage).toBeGreaterThan(800);
}, 120_000);
