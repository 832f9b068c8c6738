/** Observations as data: their table, windows, and new questions about a finished study. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-observations-'));
afterAll(() => rmSync(directory, { recursive: true }));
const skep = (...args: string[]) => runCli(args, join(directory, 'state'));

/** Runs `step` about ten times per second. `seconds` counts from the start of the timeline. */
async function run(name: string, step: string, fields: object) {
  const program = `import json, os, time
say = lambda **line: print(json.dumps(line), flush=True)
index, start = int(os.environ["SKEP_INDEX"]), os.environ["SKEP_START"]
while not os.path.exists(start): time.sleep(0.02)
while True:
    seconds = time.time() - os.path.getmtime(start)
    ${step}
    time.sleep(0.1)`;
  writeFileSync(join(directory, `${name}.py`), program);
  const app = { count: 2, command: ['/usr/bin/python3', `${name}.py`] };
  const file = join(directory, `${name}.yaml`);
  writeFileSync(file, JSON.stringify({ name, cluster: { groups: { app } }, limit: '60s', ...fields }));
  const { code, stdout, stderr } = await skep('run', file, '--out', join(directory, name));
  const bundles = globSync(join(directory, name, '**/run.json')).map(dirname);
  expect(bundles, stdout + stderr).not.toEqual([]);
  const records = bundles.map(
    (bundle): RunRecord => JSON.parse(readFileSync(join(bundle, 'run.json'), 'utf8')),
  );
  return { code, stdout, bundles, records };
}

/** Everything succeeds, except from 2 s to 6 s. */
const withOutage =
  'say(observe={"okShare": int(not 2 <= seconds < 6), "index": index}, metrics={"height": index})';

it.concurrent('saves each observation, and answers a new question without a new run', async () => {
  const { code, stdout, bundles, records } = await run('study', withOutage, {
    measure: [
      { metric: 'app.okShare.mean', from: '3.5s', until: '5.5s', label: 'Success in the outage' },
      'app.okShare.mean',
      'app.okShare.count',
    ],
    for: '9s',
    repeats: 2,
  });
  expect(code, stdout).toBe(0);
  expect(stdout).toContain('Success in the outage: 0 %');
  const table = join(bundles[0]!, 'observations.csv');
  const [header, ...lines] = readFileSync(table, 'utf8').trim().split('\n');
  expect(header).toBe('atMs,node,name,value');
  const values = lines.filter((line) => line.includes(',okShare,')).map((line) => Number(line.split(',')[3]));
  expect(records[0]!.metrics['app.okShare.count']).toBe(values.length);
  expect(records[0]!.metrics['app.okShare.mean']).toBeCloseTo(
    values.filter(Boolean).length / values.length,
    9,
  );

  const study = dirname(dirname(bundles[0]!));
  const saved = () =>
    globSync(join(study, '**/{*.json,*.csv,report.html}')).map((path) => readFileSync(path, 'utf8'));
  const before = saved();
  const ask = (...args: string[]) => skep('study', 'report', study, '--metric', ...args);
  expect((await ask('app.okShare.p25', '--from', '7.5s')).stdout).toContain('from 7.5 s to the end: 100 %');
  expect((await ask('app.height.sum')).stdout).toContain('app.height.sum: 1.');
  expect(saved()).toEqual(before);

  const refusals = {
    'app.height.mean --from 1s': "a node's current value",
    'app.okShare.max': 'is an observation',
    'app.okay.p50': 'these observations: okShare, index',
    'app.cpuMs.sum': 'only if the scenario names it',
    'app.okShare.p50 --until 50s': 'observations only until',
    reach: 'no messages',
    'downloadMedian --from 1s': 'has one value for the whole run',
    'app.height.max --until 3s': 'has one value for the whole run',
    uploaded: 'seederUpload',
  };
  for (const [args, reason] of Object.entries(refusals))
    expect(await ask(...args.split(' '))).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) });
  writeFileSync(table, [header, ...lines.slice(1), ''].join('\n'));
  expect((await ask('app.okShare.p25')).stderr).toContain('observations.csv is damaged');
}, 120_000);

it.concurrent('judges windows, and notices a node that observes nothing in one', async () => {
  const window = { from: '3.5s', until: '5.5s' };
  const step = `${withOutage}\n    if index == 0 or seconds < 2: say(observe={"hops": 1})`;
  const metrics = [
    { metric: 'app.okShare.mean', ...window, atLeast: '50%' },
    { metric: 'app.okShare.mean', from: '7.5s', until: '9s', atLeast: '100%' },
    { metric: 'app.hops.p99', ...window, atMost: 1 },
    { metric: 'app.hops.p99', ...window, atMost: 1, missing: 'ignore' },
    { metric: 'app.height.mean', ...window, atMost: 0.5 },
  ];
  const { records } = await run('judged', step, { expect: { metrics } });
  expect(records[0]!.expectations.map(({ outcome, detail }) => `${outcome}: ${detail}`)).toEqual([
    expect.stringMatching(/^failed: 0 % from \d+ observations, expected .* from 3500ms until 5500ms$/),
    expect.stringMatching(/^passed: 100 %/),
    expect.stringMatching(/^failed: no observation on app-2 until 5.5 s/),
    expect.stringMatching(/^passed: 1 from/),
    expect.stringMatching(/^passed: 0.5/),
    'passed: no program failed',
  ]);
}, 60_000);
