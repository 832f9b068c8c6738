/** The figures of --dry-run for the runners whose machines are elsewhere. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'skep-estimates-'));
afterAll(() => rmSync(folder, { recursive: true }));
const MINUTE_MS = 60_000;

async function dryRun(count: number, flags: string[], fields = {}) {
  const path = join(folder, 'large.yaml');
  const cluster = { groups: { app: { count, command: 'sleep 600', ...fields } } };
  writeFileSync(path, JSON.stringify({ name: 'large', cluster, for: '12s' }));
  const { code, stdout, stderr } = await runCli(['run', path, '--dry-run', ...flags], join(folder, 'state'));
  expect(code, stderr).toBe(0);
  return stdout;
}

it('counts the launches of instances in the time and the price, and shows their vCPUs', async () => {
  const plan = JSON.parse(await dryRun(5_000, ['--runner', 'aws', '--json']));
  expect(plan.timeMs / MINUTE_MS).toBeCloseTo(4 + 16.7 + 0.2, 0);
  expect(plan.dollars).toBeGreaterThan(40);
  expect(plan.reserved).toEqual({ cpus: 10_000 });
});

it('lets the runs that go at once share the rate of launches', async () => {
  const plan = JSON.parse(await dryRun(600, ['--runner', 'aws', '--json', '--repeats', '3', '--jobs', '5']));
  expect(plan.timeMs / MINUTE_MS).toBeCloseTo(4 + 3 * 2 + 0.2, 0);
  expect(plan.reserved).toEqual({ cpus: 3_600 });
});

it("counts the launches of pods, and sums their requests with the user's values", async () => {
  const values = join(folder, 'values.yaml');
  writeFileSync(values, 'nodes: { resources: { requests: { memory: 0.5Gi } } }');
  const said = await dryRun(1_000, ['--runner', 'kubernetes', '--values', values]);
  expect(said).toMatch(/time +about 3 ?m/);
  expect(said).toMatch(/reserved +50 vCPUs and 500(\.0)? GiB/);
});

it("counts the containers of a group's image and of the network helper", async () => {
  const said = await dryRun(100, ['--runner', 'kubernetes', '--json'], { image: 'app', nat: 'symmetric' });
  expect(JSON.parse(said).reserved).toEqual({ cpus: 11, memoryBytes: 100 * (2 * 128 + 16) * 2 ** 20 });
});
