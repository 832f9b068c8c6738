/** The verdicts of real programs. test/verdicts has many more histories. Needs bindings/python/scripts/install-tools. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExpectationOutcome, RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ testTimeout: 120_000, maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-verdicts-'));
afterAll(() => rmSync(directory, { recursive: true }));
const python = join(import.meta.dirname, '../../bindings/python/.venv/bin/python');
const prelude = `import json, os, time
say = lambda **values: print(json.dumps({"metrics": values}))
number, start = int(os.environ["SKEP_INDEX"]) + 1, int(os.environ["SKEP_INCARNATION"])`;

/** Values expire, so a program must print now and then. */
const keepPrinting = 'while True: say(alive=1); time.sleep(0.5)';

async function run(name: string, scenario: object, runner = 'process') {
  const path = join(directory, name);
  writeFileSync(`${path}.yaml`, JSON.stringify({ name, limit: '50s', ...scenario }));
  const { stdout, stderr } = await runCli(
    ['run', `${path}.yaml`, '--runner', runner, '--out', path],
    `${path}.state`,
  );
  const [file] = globSync(`${path}/*/run.json`);
  expect(file, stdout + stderr).toBeDefined();
  const record: RunRecord = JSON.parse(readFileSync(file!, 'utf8'));
  const lineOf = ({ outcome, detail }: ExpectationOutcome) => `${outcome}: ${detail}`;
  /** The lines about the expectations with this name and these bounds. If there are several, the failed ones come first. */
  const about = (title: string) =>
    record.expectations
      .filter(({ expectation, expected }) => [expectation, expected].join(' ').trim() === title)
      .map(lineOf)
      .sort();
  return { ...record, lines: record.expectations.map(lineOf), about };
}

const matching = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

function runProgram(name: string, program: string, fields: object, count = 3) {
  writeFileSync(join(directory, `${name}.py`), `${prelude}\n${program}\ntime.sleep(99)`);
  return run(name, {
    cluster: { grace: '2s', groups: { app: { count, command: [python, `${name}.py`] } } },
    ...fields,
  });
}

it.concurrent('judges each node, each value and each gap', async () => {
  const program = `say(lost_writes=500 * (number == 3), errors=0, up=1, hash="b" if number == 2 else "a")
if number != 2: say(height=50)
time.sleep(4)
if number == 1: say(errors=9); say(errors=0); say(up=None)
${keepPrinting}`;
  const metrics = [
    { metric: 'app.lost_writes', atMost: 0 },
    { metric: 'app.lost_writes.median', atMost: 0 },
    { metric: 'app.height.min', atLeast: 10 },
    { metric: 'app.height.min', atLeast: 10, missing: 'ignore' },
    { metric: 'app.errors.max', atMost: 0, holds: 'always' },
    { metric: 'app.up', atLeast: 1, holds: 'always' },
    { metric: 'app.hash.distinct', atMost: 1 },
    { metric: 'app.hash', atMost: 1 },
  ];
  const { lines, about, coverage } = await runProgram('rules', program, { for: '12s', expect: { metrics } });
  expect(about('app.lost_writes at most 0')).toEqual(
    matching(/^failed: 500 on app-3 at [\d.]+ s, expected app.lost_writes at most 0/),
  );
  expect(about('app.lost_writes.median at most 0')).toEqual(matching(/^passed/));
  expect(about('app.height.min at least 10')).toEqual(
    matching(/^failed: no value on app-2 /, /^passed: 50 \(skipped app-2\)/),
  );
  expect(about('app.errors.max at most 0 at all times')).toEqual(matching(/^failed: 9 on app-1 at /));
  expect(about('app.up at least 1 at all times')).toEqual(
    matching(/^failed: no value on app-1 for over 5 s/),
  );
  expect(about('app.hash.distinct at most 1')).toEqual(matching(/^failed: 2 at /));
  expect(about('app.hash at most 1')).toEqual(matching(/^failed: the text "a"/));
  expect(about('programs')).toEqual(['passed: no program failed']);
  expect(lines).toHaveLength(metrics.length + 1);
  expect(coverage?.['app.height.min']).toEqual({ withValue: 2, nodes: 3 });
});

it.concurrent('merges the observations of all nodes and starts into percentiles within 1 %', async () => {
  const program = `for at in range(250): print(json.dumps({"observe": {"delayMs": (at * 4 + number + 2 * start - 2) / 100}}))`;
  const timeline = [{ at: '0s', fault: { kind: 'restart', nodes: 'app', disk: 'lose' } }];
  const { metrics, distributions } = await runProgram('delays', program, { timeline }, 2);
  expect(distributions?.['app.delayMs']?.count).toBe(1_000);
  for (const percent of [50, 90, 99])
    expect(metrics[`app.delayMs.p${percent}`]! / (percent / 10)).toBeCloseTo(1, 1.7);
});

const assertions = `from antithesis.assertions import always, sometimes, unreachable
always(True, "sums match", {})
sometimes(False, "a log is compacted", {})
sometimes(number == 2, "a node leads", {})`;

it.concurrent('lists the assertions of the Antithesis SDK that never held', async () => {
  const { lines, assertions: seen } = await runProgram('quiet', assertions, { for: '1s' });
  expect(lines.sort()).toEqual([
    'passed: Skep saw 3 assertions, and none failed',
    'passed: no program failed',
  ]);
  expect(seen).toEqual([
    { message: 'sums match', place: expect.stringMatching(/quiet.py:5$/), hasHeld: true },
    { message: 'a log is compacted', place: expect.stringMatching(/quiet.py:6$/), hasHeld: false },
    { message: 'a node leads', place: expect.stringMatching(/quiet.py:7$/), hasHeld: true },
  ]);
});

it.concurrent.each(['always(False, "sums match", {})', 'unreachable("sums match", {})'])(
  'fails on %s after a restart',
  async (call) => {
    const timeline = [{ at: '0s', fault: { kind: 'restart', nodes: 'app', disk: 'keep' } }];
    const name = call.split('(')[0]!;
    const { lines } = await runProgram(
      name,
      `${assertions}\nif start == 2: ${call}`,
      { timeline, for: '40s' },
      1,
    );
    expect(lines.filter((line) => line.startsWith('failed'))).toEqual([
      expect.stringMatching(/^failed: "sums match" failed on app-1 at .*\.py:8$/),
    ]);
  },
);

/** The second command empties the file at once, as the SDKs for Go, Rust and C++ do when they start. */
const breakAndErase = `${python} -c 'from antithesis.assertions import always; always(False, "sums match", {})'
: >$ANTITHESIS_SDK_LOCAL_OUTPUT`;
const add = 'echo $SKEP_VALUE >>$SKEP_DATA/values';

it.concurrent.each([
  ['program', `${breakAndErase}; sleep 99`, { for: '20s' }],
  ['script', 'sleep 99', { timeline: [{ at: '0s', script: { nodes: 'app', command: breakAndErase } }] }],
  ['read', 'sleep 99', { workload: { nodes: 'app', add, read: `${breakAndErase}; cat $SKEP_DATA/values` } }],
])('fails on an assertion of a %s, which the next process cannot erase', async (name, command, fields) => {
  const { lines } = await run(`erased-${name}`, { cluster: { groups: { app: { command } } }, ...fields });
  expect(lines).toContainEqual(expect.stringMatching(/^failed: "sums match" failed on app-1/));
});

it.concurrent('lets a fault and a script wait for the end of an election', async () => {
  const program = `for tick in range(200): say(isLeader=int(number == 2 and tick > 8)); time.sleep(0.5)`;
  const nodes = { highest: 'app.isLeader' };
  const timeline = [
    { at: '0s', fault: { kind: 'pause', nodes, for: '500ms' } },
    { at: '0s', script: { nodes, command: 'test $SKEP_SLOT = app-2' } },
  ];
  const { verdict, faults } = await runProgram('election', program, { timeline });
  expect([verdict, faults]).toMatchObject(['passed', [{ nodes: ['app-2'] }]]);
});

it.concurrent('applies the same rules to strategies in the simulator', async () => {
  const strategy = `export default ({ record, defaults }) => ({
    pickPiece(choice) { record('errors', 1); record('errors', 0); return defaults.pickPiece(choice); } });`;
  const { about } = await run(
    'strategy',
    {
      cluster: { bootstrap: 1, peers: 2, groups: { mine: { count: 2, strategy: 'mine.ts' } } },
      sources: { 'mine.ts': strategy },
      content: [{ name: 'file', bytes: '1 MiB' }],
      expect: {
        metrics: [
          { metric: 'mine.errors', atMost: 0 },
          { metric: 'mine.errors', atMost: 0, holds: 'always', missing: 'ignore' },
        ],
      },
    },
    'sim',
  );
  expect(about('mine.errors at most 0')).toEqual(matching(/^failed: no value on peer-1 /));
  expect(about('mine.errors at most 0 at all times')).toEqual(
    matching(/^failed: 1 on peer-2 .*skipped peer-1 only at times without a value/),
  );
});

it.concurrent('dates a recovery by the line of the program, not by the next sample', async () => {
  const { metrics, about } = await runProgram(
    'quick',
    `say(up=1)\n${keepPrinting}`,
    {
      sampleInterval: '8s',
      timeline: [{ at: '0s', fault: { kind: 'crash', nodes: 'app-1', for: '1s' } }],
      expect: { metrics: [{ metric: 'app.up', atLeast: 1, within: '5s', from: 'lastFault' }] },
    },
    2,
  );
  expect(about('app.up at least 1 within 5s of the last fault’s end')).toEqual(matching(/^passed/));
  expect(metrics.recoveryTime).toBeGreaterThan(0);
});
