import { expect, test } from 'vitest';
import { parseScenario } from '../plan/plan.ts';
import { madeUpRun, madeUpStudy, runsAround } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';
import { resultsOfRun } from './results.ts';

const one = runsAround(30);

test('the sentence answers with numbers, and claims only clear differences', () => {
  const summary = analyse(madeUpStudy({ one, four: runsAround(20) }));
  expect(summary).toMatchObject({ verdict: 'passed', headline: 'All 20 runs passed.', warnings: [] });
  expect(summary.sentence).toContain(
    'by variant: 30 s (one), 20 s (four). Changing from “one” to “four” lowers it by 10 s',
  );
  expect(analyse(madeUpStudy({ one, four: runsAround(30.1) })).sentence).toContain('no clear difference');
});

test.each([
  ['missing', []],
  ['inconclusive', [madeUpRun(1, { verdict: 'inconclusive' })]],
])('a run that is %s is reported and prevents a pass', (kind, extra) => {
  const { verdict, warnings, variants } = analyse(
    madeUpStudy({ one, four: [...runsAround(20, 9), ...extra] }),
  );
  expect(verdict).toBe('inconclusive');
  expect(warnings[0]).toContain(`1 of 20 runs is ${kind}`);
  expect(variants[1]!.metrics.downloadMedian?.n).toBe(9);
});

test.each([
  { network: { lossRate: 0.05 } },
  {
    network: {},
    timeline: [{ at: '1s', fault: { kind: 'degrade', nodes: 'peer', lossRate: 0.05, for: '1s' } }],
  },
])('a study warns if a model decided what packet loss costs: %j', (fields) => {
  const warningsOf = (runs: typeof one) => analyse(madeUpStudy({ runs }, fields)).warnings.join();
  expect(warningsOf(one)).toContain('cluster.shaping');
  expect(warningsOf(one.map((run) => ({ ...run, shaping: 'kernel' })))).toBe('');
});

test('a violated invariant is named even if the run could not judge its expectations', () => {
  const violations = [{ invariant: 'one leader', atMs: 5, detail: 'a and b lead' }];
  const runs = [madeUpRun(1, { verdict: 'failed', expectations: [], violations })];
  expect(analyse(madeUpStudy({ runs })).expectations).toEqual([
    { expectation: 'No safety invariant violated', outcome: 'failed', detail: 'one leader: a and b lead' },
  ]);
});

test('failed runs and unfinished downloads stay in the statistics', () => {
  const runs = [madeUpRun(1), madeUpRun(9), madeUpRun(Infinity, { verdict: 'failed' })];
  const { verdict, variants, warnings } = analyse(madeUpStudy({ runs }));
  expect(verdict).toBe('failed');
  expect(variants[0]!.metrics.downloadLast).toMatchObject({ n: 3, unfinished: 1, median: { value: 9_000 } });
  expect(warnings.join()).toMatch(/1 of 3 downloads did not finish.*3 runs are too few/);
});

test.each([
  [{ atMost: 0.8 }, 20, 10, 'passed'],
  [{ atMost: 0.8 }, 28, 10, 'failed'],
  [{ atMost: 0.8 }, 23.9, 10, 'inconclusive'],
  [{ atMost: 0.8 }, 20, 4, 'inconclusive'],
  [{ atLeast: 0.8 }, 20, 10, 'failed'],
  [{ atLeast: 100 }, Infinity, 10, 'inconclusive'],
])('expecting %o times 30 s from %d s in %d runs: %s', (limit, seconds, repeats, verdict) => {
  const variants = [{ metric: 'downloadMedian', of: 'b', times: 'a', ...limit }];
  const runs = { a: runsAround(30, repeats), b: runsAround(seconds, repeats) };
  expect(analyse(madeUpStudy(runs, { expect: { invariants: true, variants } })).verdict).toBe(verdict);
});

test('a scenario must compare variants that exist, and expect something of each run', () => {
  const parse = (of: string, invariants: boolean) => () =>
    parseScenario(`name: ab
vary: { cluster.peers: [2, 3] }
expect: { invariants: ${invariants}, variants: [{ metric: elections, of: ${of}, atMost: 1, times: peers=2 }] }`);
  expect(parse('peers=3', true)).not.toThrow();
  expect(parse('peers=4', true)).toThrow('There is no variant peers=4');
  expect(parse('peers=3', false)).toThrow('cannot fail');
});

test.each([
  [
    [30, 40, 20, 22],
    10,
    'a from 1 to 2 lowers it by between 10 and 18 s. Changing b from “x” to “y” raises it by between 2 and 10 s.',
  ],
  [[30, 40, 35, 20], 10, 'a from 1 to 2 moves it by between −20 and +5 s.'],
  [[30, 40, 30.1, 40.1], 10, 'a from 1 to 2 makes no clear difference.'],
  [[30, 40, 20, Infinity], 10, 'a from 1 to 2 has an unknown effect'],
  [[30, 40, 20, 22], 2, 'lowers it by between 9.85 and 17.7 s, which may be chance.'],
])('the sentence gives the effect of each parameter: %j in %d runs', (times, repeats, text) => {
  const names = ['a=1,b=x', 'a=1,b=y', 'a=2,b=x', 'a=2,b=y'];
  const runs = names.map((name, index) => [name, runsAround(times[index]!, repeats)]);
  expect(analyse(madeUpStudy(Object.fromEntries(runs))).sentence).toContain(text);
});

test('the headline tells unfinished runs from runs without a result', () => {
  const headline = (four: typeof one) => analyse(madeUpStudy({ one, four })).headline;
  expect(headline([])).toBe('Incomplete. 10 of 20 runs have finished.');
  expect(headline([madeUpRun(1, { verdict: 'inconclusive' })])).toContain(' 1 of 20 runs gave no result');
});

test('the command of a single run names its image', () => {
  const record = madeUpRun(1, { runner: 'docker', image: 'skep:clients' });
  const { command } = resultsOfRun(
    '{ name: ab, cluster: { peers: 2 }, expect: { invariants: true } }',
    record,
  );
  expect(command).toContain('--runner docker --image skep:clients');
});

test('an expectation has a readable title, which its detail does not repeat', () => {
  const detail = '3, expected elections exactly 3';
  const a = [madeUpRun(1, { expectations: [{ expectation: 'elections', outcome: 'passed', detail }] })];
  const metrics = [{ metric: 'elections', atLeast: 3, atMost: 3 }];
  expect(analyse(madeUpStudy({ a }, { expect: { metrics } })).expectations).toMatchObject([
    { expectation: 'Elections exactly 3', detail: '3' },
  ]);
});

test('shares differ by percentage points', () => {
  const runs = (finalProgress: number) => Array(5).fill(madeUpRun(1, { metrics: { finalProgress } }));
  const study = madeUpStudy({ a: runs(0.25), b: runs(0.5) }, { measure: ['finalProgress'] });
  expect(analyse(study).sentence).toContain('raises it by 25 percentage points');
});

test.each([
  [{ atMost: '31s' }, 30, 'passed'],
  [{ atMost: '29s' }, 30, 'failed'],
  [{ atMost: '30s' }, 30, 'inconclusive'],
  [{ atMost: 0 }, 0, 'passed'],
  [{ atLeast: '31s' }, 30, 'failed'],
  [{ atLeast: '1h' }, Infinity, 'inconclusive'],
])('expecting %o of one variant that takes %d s: %s', (limit, seconds, verdict) => {
  const variants = [{ metric: 'downloadMedian', of: 'a', ...limit }];
  expect(
    analyse(madeUpStudy({ a: runsAround(seconds) }, { expect: { invariants: true, variants } })).verdict,
  ).toBe(verdict);
});

test.each([
  [{ atMost: 2 }, 'Write a time with its unit'],
  [{ atMost: '2s', times: 'b' }, 'a factor without a unit'],
])('the limit %o has the wrong unit', (limit, message) => {
  const variants = [{ metric: 'downloadMedian', of: 'a', ...limit }];
  expect(() => madeUpStudy({}, { expect: { invariants: true, variants } })).toThrow(message);
});

test('free riders that never finish stay in the statistics', () => {
  const run = (attacker: number) =>
    madeUpRun(1, { metrics: { honestDownload: 1 }, downloadCounts: { honest: 1, late: 0, attacker } });
  const { variants } = analyse(madeUpStudy({ calm: [run(0)], attacked: [run(1)] }));
  expect(variants.map(({ metrics }) => metrics.attackerSlowdown?.unfinished)).toEqual([undefined, 1]);
});

test('a healing counts as unfinished only if the run waited for it', () => {
  const healingOf = (awaited: boolean) => {
    const healing = { faults: 1, lastFaultEndedMs: 0, redeployments: 1, awaited };
    const runs = [madeUpRun(1, { healing, metrics: { healingTime: 5 } }), madeUpRun(1, { healing })];
    return analyse(madeUpStudy({ runs })).variants[0]!.metrics.healingTime;
  };
  expect(healingOf(true)).toMatchObject({ n: 2, unfinished: 1 });
  expect(healingOf(false)).toBeUndefined();
});

test('a study shows the similar warnings of its runs once', () => {
  const runs = one.map((run, at) => (at < 3 ? { ...run, warnings: [`db-${at} lacked v${at}a.`] } : run));
  expect(analyse(madeUpStudy({ runs })).warnings).toEqual([
    '3 of 10 runs had a warning like this: db-0 lacked v0a.',
  ]);
});

test('the answer leads with the figure that failed', () => {
  const reason = { kind: 'workload', problem: 'missing', message: '' } as const;
  const expectations = [{ expectation: 'durable', outcome: 'failed', detail: '', reason } as const];
  const run = madeUpRun(1, { verdict: 'failed', expectations, metrics: { lost: 0, missing: 3 } });
  expect(analyse(madeUpStudy({ a: [run], b: [run] })).sentence).toMatch(
    /^Values that some nodes lack by variant: 3/,
  );
});

test('the answer names a parameter by its fault', () => {
  const timeline = [{ at: '1s', fault: { kind: 'pause', nodes: 'peer-1', for: '5s' } }];
  const study = madeUpStudy({ 'for=5s': one, 'for=30s': runsAround(20) }, { timeline });
  const variants = study.variants.map((each) => ({ ...each, values: { 'timeline.0.fault.for': '5s' } }));
  expect(analyse({ ...study, variants }).sentence).toContain(
    "Changing the pause fault's duration from 5s to 30s",
  );
});
