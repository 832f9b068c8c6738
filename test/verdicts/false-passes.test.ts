/** What Skep has noticed decides the result. Each rule has a wrong program, and a correct one that still passes. */
import { RunRecord } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { coverageOf, metricOf } from '../../experiments/src/statistics/values.ts';
import { type ProgramScript, scriptedRun } from './scripted-run.ts';

type Script = Omit<ProgramScript, 'offsetMs'>;

const from = (fromMs: number, forMs = Infinity) => ({ fromMs, forMs });
const starved = {
  ...from(0),
  is: { forMs: 2_000, waiting: 0.9, running: 0.1, busyCores: 2, cores: 2, ownCores: 0.1, computer: 'one' },
};
const partition = (fields = {}) => ({
  at: '10s',
  fault: { kind: 'partition', nodes: 'app-2', for: '8s', ...fields },
});

/** app-2 follows the script, beside a healthy app-1. The result has the verdict and the first reason. */
async function resultOf(script: Script, expectation: object | undefined, fields = {}): Promise<string> {
  const scripts = [{ offsetMs: 0 }, { offsetMs: 300, ...script }];
  const { record } = await scriptedRun(scripts, {
    for: '30s',
    expect: { metrics: expectation && [expectation] },
    ...fields,
  });
  const saved = RunRecord.parse(JSON.parse(JSON.stringify(record)));
  const [first] = saved.expectations;
  return `${saved.verdict}: ${saved.problem ?? first!.detail}`;
}

describe('a number without a bound', () => {
  const special = (is: number, span = from(10_000)) => ({ special: { ...span, is } });

  it.each([
    [{ metric: 'app.queued', atMost: 200 }, /^failed: \+Inf on app-2/],
    [{ metric: 'app.queued.sum', atMost: 200 }, /^failed: \+Inf/],
    [{ metric: 'app.queued.median', atMost: 200 }, /^failed: \+Inf/],
    [{ metric: 'app.queued', atMost: 200, holds: 'onAverage' }, /^failed: \+Inf on app-2/],
    [{ metric: 'app.queued.distinct', atMost: 1 }, /^failed: 2 /],
    [{ metric: 'app.getMs.p99', atMost: '200ms' }, /^failed: \+Inf from/],
    [{ metric: 'app.getMs.mean', atMost: '200ms', from: '5s' }, /^failed: \+Inf from/],
    [{ metric: 'app.queued', atLeast: 1 }, /^passed: 20 to \+Inf on 2 nodes/],
    [{ metric: 'app.getMs.p50', atMost: '200ms' }, /^passed: 20 ms/],
  ])('is a value for %j', async (expectation, result) => {
    expect(await resultOf(special(Infinity), expectation)).toMatch(result);
  });

  it('breaks `always` between two reports', async () => {
    const expectation = { metric: 'app.queued', atMost: 200, holds: 'always' };
    expect(await resultOf(special(Infinity, from(10_000, 500)), expectation)).toMatch(
      /^failed: \+Inf on app-2/,
    );
  });

  it.each([
    [{ metric: 'app.queued', atMost: 200 }, /^failed: NaN, which is no value, on app-2/],
    [{ metric: 'app.queued.sum', atMost: 200 }, /^failed: NaN, which is no value, on app-2/],
    [{ metric: 'app.queued', atMost: 200, holds: 'always' }, /^failed: no value on app-2 for over 5 s/],
    [{ metric: 'app.getMs.p50', atMost: '200ms' }, /^inconclusive: .*app-2 observed NaN at 10.2 s/],
    [{ metric: 'app.getMs.p50', atMost: '200ms', until: '9s' }, /^passed/],
    [{ metric: 'app.queued', atMost: 200, missing: 'ignore' }, /^passed/],
  ])('NaN is no evidence for %j', async (expectation, result) => {
    expect(await resultOf(special(Number.NaN), expectation)).toMatch(result);
  });

  it('is the highest value in a study', async () => {
    const { record } = await scriptedRun([{ offsetMs: 0, ...special(Infinity) }], { for: '20s' });
    expect([metricOf(record, 'app.getMs.p99'), coverageOf(record, 'app.getMs.p99')]).toEqual([
      Infinity,
      undefined,
    ]);
  });

  it('does not hide behind lost rows', async () => {
    const script = {
      ...special(Number.NaN, from(10_000, 500)),
      lostRows: { ...from(9_000, 3_000), how: 'dropped' as const },
    };
    expect(await resultOf(script, { metric: 'app.getMs.p50', atLeast: '1ms' })).toMatch(
      /^inconclusive: .*\+Inf or NaN/,
    );
  });
});

describe('observations that end early', () => {
  const p99 = { metric: 'app.getMs.p99', atMost: '200ms' };

  it('prevent a pass, and the advice works', async () => {
    const script = { idle: from(3_000) };
    const result = await resultOf(script, p99);
    expect(result).toMatch(/^inconclusive: .*app-2 observed getMs steadily, but not from 2.7 s to 32/);
    expect(await resultOf(script, { ...p99, until: /until: (\w+)/.exec(result)![1] })).toMatch(/^passed/);
  });

  it.each([
    ['that a fault has ended for good', { idle: from(10_000) }, p99, { timeline: [partition()] }],
    ['in most of a short window', { idle: from(9_000, 3_000) }, { ...p99, from: '8s', until: '12s' }, {}],
  ])('prevent a pass also %s', async (_, script, expectation, fields) => {
    expect(await resultOf(script, expectation, fields)).toMatch(/^inconclusive: .*steadily/);
  });

  it.each([
    ['a program that has finished', { exitsAtMs: 5_000 }, p99, {}],
    ['one that observes only once', { idle: from(500) }, p99, {}],
    [
      'one that a fault still blocks',
      { idle: from(10_000, 8_000) },
      { ...p99, until: '18s' },
      { timeline: [partition()] },
    ],
    [
      'one that goes on some seconds after a fault',
      { idle: from(10_000, 12_000) },
      p99,
      { timeline: [partition()] },
    ],
    ['one that pauses on a busy computer', { idle: from(28_000), load: starved }, p99, {}],
    ['a count', { idle: from(3_000) }, { metric: 'app.getMs.count', atLeast: 5 }, {}],
    ['missing: ignore', { idle: from(3_000) }, { ...p99, missing: 'ignore' }, {}],
  ])('do not harm %s', async (_, script, expectation, fields) => {
    expect(await resultOf(script, expectation, fields)).toMatch(/^passed/);
  });

  it('keep a study from comparing the figure', async () => {
    const { record } = await scriptedRun([{ offsetMs: 0, idle: from(3_000) }], { for: '30s' });
    expect(record.coverage?.['app.getMs.p99']?.gap).toContain('steadily');
  });
});

describe('a metric whose loop has died beside another', () => {
  const lag = { metric: 'app.lagMs', atMost: '200ms' };
  const timeline = [partition()];

  it.each([
    [lag, {}],
    [{ ...lag, holds: 'always' }, {}],
    [{ ...lag, until: '20s' }, {}],
    [{ ...lag, within: '5s', from: 'lastFault' }, { timeline }],
  ])('prevents a pass of %j', async (expectation, fields) => {
    expect(await resultOf({ withoutLag: from(10_000) }, expectation, fields)).toMatch(
      /^inconclusive: .*app-2 printed lagMs steadily, but only until 9.7 s/,
    );
  });

  it.each([
    ['is printed only once', { withoutLag: from(500) }, lag, { timeline }],
    ['waits for a fault', { withoutLag: from(10_000, 11_000), load: starved }, lag, { timeline }],
    ['ends after its window', { withoutLag: from(10_000) }, { ...lag, until: '12s' }, {}],
    ['has missing: ignore', { withoutLag: from(10_000) }, { ...lag, missing: 'ignore' }, {}],
  ])('is not one that %s', async (_, script, expectation, fields) => {
    expect(await resultOf(script, expectation, fields)).toMatch(/^passed/);
  });
});

it.each([
  [
    './app | tee log',
    5_000,
    /^inconclusive: .*the command of app-2 has ended by itself, and `.\/app \| tee log` can hide a crash/,
  ],
  ['./app | tee log', undefined, /^passed/],
  ['./app & ./other & wait', 5_000, /^inconclusive: .*wait for each one/],
  ['set -o pipefail; ./app | tee log', 5_000, /^passed/],
])('judges the command %j that ends at %s', async (command, exitsAtMs, result) => {
  const cluster = { groups: { app: { count: 2, command } } };
  expect(await resultOf({ exitsAtMs }, undefined, { cluster })).toMatch(result);
});

it.each([
  ['app-3', /^The partition fault had no effect, because the topology has no link/],
  ['app-2', undefined],
])('in a line, judges a partition between app-1 and %s', async (other, problem) => {
  const { record } = await scriptedRun(
    [0, 300, 600].map((offsetMs) => ({ offsetMs })),
    { network: { topology: 'line' }, timeline: [partition({ nodes: 'app-1', from: other })] },
  );
  expect(record.verdict).toBe(problem ? 'inconclusive' : 'passed');
  expect(record.problem).toEqual(problem && expect.stringMatching(problem));
});
