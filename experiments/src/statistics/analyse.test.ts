import { expect, test } from 'vitest';
import { parseScenario } from '../study/plan.ts';
import { madeUpRun, madeUpStudy, runsAround } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';

const one = runsAround(30);

test('the sentence answers with numbers, and claims only clear differences', () => {
  const summary = analyse(madeUpStudy({ one, four: runsAround(20) }));
  expect(summary).toMatchObject({ verdict: 'passed', headline: 'All 20 runs passed.', warnings: [] });
  expect(summary.sentence).toContain(
    '30 s with one, 20 s with four. With four, it is 10 s less than with one',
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
