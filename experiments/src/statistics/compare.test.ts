import type { RunRecord } from '@skep/contract';
import { RandomStream } from '@skep/host';
import { expect, test } from 'vitest';
import { madeUpRun, madeUpStudy, programFields, runsAround } from '../testing/made-up-results.ts';
import { comparableMetrics, compare } from './compare.ts';

const compared = (a: RunRecord[], b: RunRecord[], tolerance = 0.05) =>
  compare(madeUpStudy({ a }), madeUpStudy({ b }), { tolerance });

test.each([
  [36, 0.05, 'worse', 'failed'],
  [36, 0.3, 'same', 'passed'],
  [24, 0.05, 'better', 'passed'],
  [31.5, 0.05, 'unclear', 'passed'],
  [30, 0, 'same', 'passed'],
  [Infinity, 0.05, 'worse', 'failed'],
])('from 30 s to %d s with a tolerance of %d is %s', (seconds, tolerance, outcome, verdict) => {
  const comparison = compared(runsAround(30), runsAround(seconds), tolerance);
  expect([comparison.changes[0]!.outcome, comparison.verdict]).toEqual([outcome, verdict]);
});

test('fewer complete downloads are worse', () => {
  const runs = (shareComplete: number) => Array(6).fill(madeUpRun(1, { metrics: { shareComplete } }));
  expect(compared(runs(1), runs(0.5)).verdict).toBe('failed');
});

test('too few runs are inconclusive, and the advised number is enough', () => {
  expect(compared(runsAround(30, 3), runsAround(90, 3))).toMatchObject({
    verdict: 'inconclusive',
    gaps: [expect.stringContaining('--repeats 5')],
  });
  expect(compared(runsAround(30, 5), runsAround(90, 5)).verdict).toBe('failed');
});

test('a lost run, variant or metric prevents a pass', () => {
  const runs = runsAround(30);
  const lossy = [
    [...runs, madeUpRun(30, { verdict: 'inconclusive' })],
    runs.map((run) => ({ ...run, metrics: { downloadLast: 30_000 } })),
  ];
  for (const b of lossy) expect(compared(runs, b).verdict).toBe('inconclusive');
  const fewer = compare(madeUpStudy({ x: runs, y: runs }), madeUpStudy({ x: runs }), { tolerance: 0 });
  expect(fewer).toMatchObject({ verdict: 'inconclusive', gaps: ['B has no variant y.'] });
});

test('a chosen metric that is unfinished on both sides prevents a pass', () => {
  const study = madeUpStudy({ a: runsAround(Infinity) });
  expect(compare(study, study, { tolerance: 0, metrics: ['downloadLast'] }).verdict).toBe('inconclusive');
});

test('a new failure is a regression even in a single run', () => {
  const { verdict, sentence } = compared([madeUpRun(30)], [madeUpRun(30, { verdict: 'failed' })]);
  expect(verdict).toBe('failed');
  expect(sentence).toMatch(/^Regression: runs of .* fail only in B\.$/);
});

test('equal systems rarely raise an alarm, although every metric is noisy', () => {
  const random = new RandomStream(1, 'A/A');
  const noise = () => Object.fromEntries(comparableMetrics.map((name) => [name, random.float()]));
  const runs = () => Array.from({ length: 8 }, () => madeUpRun(1, { metrics: noise() }));
  const verdicts = Array.from({ length: 100 }, () => compared(runs(), runs(), 0).verdict);
  expect(verdicts.filter((verdict) => verdict !== 'passed').length).toBeLessThanOrEqual(5);
}, 60_000);

test('five repeats decide the named metrics of several variants, although the runs have many more', () => {
  const study = (shareComplete: number) => {
    const metrics = { ...Object.fromEntries(comparableMetrics.map((name) => [name, 1])), shareComplete };
    const runs = Array(5).fill(madeUpRun(1, { metrics }));
    return madeUpStudy({ x: runs, y: runs, z: runs });
  };
  const { changes } = compare(study(1), study(0.7), { tolerance: 0.05 });
  const rows = ['downloadMedian same', 'downloadLast same', 'shareComplete worse'];
  expect(changes.map(({ metric, outcome }) => `${metric} ${outcome}`)).toEqual([...rows, ...rows, ...rows]);
});

test('the result, the interval and the p-value agree', () => {
  const random = new RandomStream(1, 'agreement');
  const outcomes = new Set<string>();
  for (let trial = 0; trial < 300; trial++) {
    // Whole seconds give ties.
    const runs = (from: number) =>
      Array.from({ length: 5 + (trial % 20) }, () => madeUpRun(Math.round(from + 8 * random.float())));
    const { outcome, p, difference, before } = compared(runs(40), runs(32 + 16 * random.float())).changes[0]!;
    const [low, high] = difference.interval!;
    const margin = before * 0.05;
    expect([low > margin, high < -margin]).toEqual([outcome === 'worse', outcome === 'better']);
    expect(p <= 0.05).toBe(outcome === 'worse' || outcome === 'better');
    outcomes.add(outcome);
  }
  expect(outcomes.size).toBe(4);
});

test('the repeats that an unclear change asks for decide it', () => {
  const runs = (from: number, length: number) =>
    Array.from({ length }, (_, index) => madeUpRun(from + (10 * (index + 0.5)) / length));
  const { outcome, repeats } = compared(runs(30, 5), runs(34, 5)).changes[0]!;
  expect(outcome).toBe('unclear');
  expect(compared(runs(30, repeats!), runs(34, repeats!)).verdict).toBe('failed');
});

test('the user says in which direction a metric of a program is better', () => {
  const study = (value: number) => {
    const run = madeUpRun(1, { downloads: [], metrics: { 'app.score': value } });
    return madeUpStudy({ a: Array(6).fill(run) }, programFields);
  };
  const outcome = (better: 'lower' | 'higher') =>
    compare(study(-20), study(-10), {
      tolerance: 0.05,
      metrics: ['app.score'],
      better: { 'app.score': better },
    }).changes[0]!.outcome;
  expect([outcome('lower'), outcome('higher')]).toEqual(['worse', 'better']);
  expect(compare(study(1), study(2), { tolerance: 0.05 }).gaps.join()).toContain('--metric app.score:lower');
});
