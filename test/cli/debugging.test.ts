/** Debugging on processes, and the logs that a run leaves. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';
import { describeDebugging } from './program-debugging.ts';

describeDebugging('processes', { prepare: async () => ({ flags: ['--runner', 'process'] }) });

const folder = mkdtempSync(join(tmpdir(), 'skep-logs-'));
afterAll(() => rmSync(folder, { recursive: true }));
const state = join(folder, 'state');
const read = (pattern: string) => readFileSync(globSync(join(folder, pattern))[0]!, 'utf8');

function run(name: string, command: string, fields: object, ...flags: string[]): string[] {
  const path = join(folder, `${name}.yaml`);
  const cluster = {
    reportInterval: '200ms',
    groups: { app: { count: 2, command, ready: { log: 'first' } } },
  };
  writeFileSync(path, JSON.stringify({ name, cluster, ...fields }));
  return ['run', path, '--runner', 'process', '--out', folder, ...flags];
}

it('keeps megabytes of a node that has left, and deletes the cluster of a run that passes', async () => {
  const command = `trap 'echo last; exit' TERM; seq -f '%0200.0f' 12000; echo first; while :; do sleep 1; done`;
  const fields = { timeline: [{ at: '1s', leave: 'app-1' }], for: '3s' };
  expect((await runCli(run('long', command, fields, '--keep'), state)).code).toBe(0);
  const log = read('long-*/logs/app-1.log');
  expect(log.match(/ \d{200}$/gm)!.map(Number)).toEqual(Array.from({ length: 12_000 }, (_, at) => at + 1));
  expect(log).toMatch(/ last$/m);
  expect((await runCli(['status'], state)).stderr).toContain('No control API is running');
}, 120_000);

it('keeps the logs of an interrupted run of a study, and names them', async () => {
  const command = 'echo first; sleep 3; echo waiting; touch "$SKEP_SLOT"; sleep 600';
  const running = startCli(run('stuck', command, { for: '5m', limit: '10m', repeats: 2 }), state);
  await vi.waitUntil(() => globSync(join(folder, 'app-?')).length === 2, 60_000);
  running.child.kill('SIGINT');
  const { code, stderr } = await running.finished;
  expect(code).toBe(130);
  expect(JSON.parse(read('stuck-*/*/*/run.json')).groups).toMatchObject([{ name: 'app' }]);
  expect(readFileSync(/\S+merged\.log/.exec(stderr)![0], 'utf8')).toMatch(/app-2 +\| waiting.*interrupted/s);
}, 120_000);

it('refuses the metrics of traffic where the kernel does not count', async () => {
  const path = join(folder, 'simulated.yaml');
  const cluster = { peers: 2, groups: { some: { count: 1 } } };
  writeFileSync(
    path,
    JSON.stringify({
      name: 'simulated',
      cluster,
      for: '1s',
      expect: { metrics: [{ metric: 'some.sentBytes', atLeast: 1 }] },
    }),
  );
  expect(await runCli(['run', path, '--out', folder], state)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/sentBytes.*kernel/),
  });
});
