/** The commands and files around a cluster of programs: `setup`, `skep up`, selectors and the output of a run. */
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';

const RING_WORDS = /elect|lease|heal|redeploy|replace|download|upload|torrent|leech|seeder|DHT/i;
const directory = mkdtempSync(join(tmpdir(), 'skep-commands-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);
const read = (pattern: string) => readFileSync(globSync(at(pattern))[0]!, 'utf8');
const command = `rank() { echo '{"metrics":{"rank":'$SKEP_INDEX'}}'; }
rank; echo I am $SKEP_SLOT; while sleep 1; do rank; done`;
const cluster = { reportInterval: '200ms', groups: { app: { count: 2, command, ready: { log: 'I am' } } } };

async function skep(...args: string[]) {
  const { code, stdout, stderr } = await runCli(args, at('state'));
  return { code, said: (stdout + stderr).replaceAll(directory, '') };
}

function file(name: string, fields: object): string {
  writeFileSync(at(`${name}.yaml`), JSON.stringify({ name, ...fields }, undefined, 1));
  return at(`${name}.yaml`);
}

it('runs the setup once for a study, and reports nothing about a ring', async () => {
  const path = file('plain', {
    cluster,
    setup: 'echo made | tee -a made',
    repeats: 2,
    timeline: [{ at: '500ms', fault: { kind: 'crash', nodes: { lowest: 'app.rank' }, for: '200ms' } }],
    expect: { metrics: [{ metric: 'app.rank.max', atLeast: 1 }] },
  });
  const flags = ['--runner', 'process', '--out', at('out')];
  expect((await skep('study', 'check', path)).code).toBe(0);
  expect((await skep('run', path, ...flags, '--dry-run')).said).toContain('on this computer: `echo made');
  expect(existsSync(at('made'))).toBe(false);
  const study = await skep('run', path, ...flags);
  expect(study).toMatchObject({ code: 0, said: expect.stringMatching(/^made$/m) });
  expect(read('made')).toBe('made\n');
  const single = await skep('run', path, ...flags, '--repeats', '1');
  const { metrics, faults } = JSON.parse(read('out/plain-1-process/run.json'));
  expect(faults).toMatchObject([{ nodes: ['app-1'] }]);
  const reports = ['1', 'study'].map((name) =>
    read(`out/plain-${name}-process/report.html`).replace(/<style>.*?<\/style>/gs, ''),
  );
  for (const text of [study.said, single.said, JSON.stringify(metrics), read('out/*/*.csv'), ...reports])
    expect(text).not.toMatch(RING_WORDS);
}, 120_000);

it('stops if the setup fails, and ends its processes after Ctrl-C', async () => {
  const failed = await skep('up', file('failing', { setup: 'exit 3' }));
  expect(failed).toMatchObject({ code: 9, said: expect.stringContaining('ended with exit code 3') });
  // The output closes only when the background process has ended too.
  const slow = startCli(['up', file('slow', { setup: 'sleep 600 & touch started; wait' })], at('state'));
  await vi.waitUntil(() => existsSync(at('started')), 30_000);
  slow.child.kill('SIGINT');
  expect((await slow.finished).code).toBe(130);
}, 60_000);

it('names the line and the new form of a field in a cluster file', async () => {
  const { code, said } = await skep('up', file('old', { reportIntervalMs: 250 }));
  expect(code).toBe(2);
  expect(said).toMatch(/old.yaml:3: .* write reportInterval, and add the unit/);
});

it('starts the cluster of a scenario, and explains its selectors', async () => {
  const path = file('lab', { cluster, network: { latency: '1ms' }, for: '1s', setup: 'touch lab' });
  onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
  for (const _ of ['new', 'existing'])
    expect(await skep('up', path)).toMatchObject({ code: 0, said: expect.stringContaining('but not its') });
  expect(existsSync(at('lab'))).toBe(true);
  expect(await skep('nodes', '--cluster', 'lab')).toMatchObject({ code: 0 });
  expect((await skep('logs', 'app')).said).toMatch(
    /^(?=.*^app-1 \| I am app-1$)(?=.*^app-2 \| I am app-2$)/ms,
  );
  expect((await skep('kill', 'leader')).said).toContain('{ highest: app.isLeader }');
  for (const args of [
    ['logs', 'ap'],
    ['kill', 'peer-1'],
    ['fault', '{kind: stop, nodes: app-9}'],
  ])
    expect((await skep(...args)).said).toContain('name a node such as app-1, or use app.');
  const refused = await fetch(new URL('/v1/studies', JSON.parse(read('state/control-api.json')).url), {
    method: 'POST',
    headers: {
      authorization: `Bearer ${read('state/admin-token').trim()}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ scenario: read('lab.yaml') }),
  });
  expect(await refused.text()).toContain('The control API runs no setup.');
}, 120_000);
