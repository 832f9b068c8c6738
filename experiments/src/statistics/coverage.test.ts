import type { RunRecord } from '@skep/contract';
import { expect, it } from 'vitest';
import { renderReport } from '../report/page.ts';
import { studyAnswer } from '../report/study-answer.ts';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';
import { compare } from './compare.ts';

const metric = 'app.tookMs';
const NOTE = '1 of 5 nodes had a value';
const runs = (tookMs?: number, coverage?: NonNullable<RunRecord['coverage']>[string], length = 10) =>
  Array.from({ length }, (_, index) =>
    madeUpRun(1, {
      metrics: tookMs ? { [metric]: tookMs + index } : {},
      downloads: [],
      coverage: coverage && { [metric]: coverage },
    }),
  );
const variants = [{ metric, of: 'symmetric', times: 'open', atMost: 0.5 }];
const study = (all: Record<string, RunRecord[]>, metrics?: object[]) =>
  madeUpStudy(all, { ...programFields, measure: [metric], expect: { variants, metrics } });
const nats = (symmetric: RunRecord[], metrics?: object[]) => study({ open: runs(900), symmetric }, metrics);
const partial = runs(100, { withValue: 1, nodes: 5 });

it.each([
  [NOTE, partial],
  [`${NOTE} in the worst run`, [...runs(100, undefined, 9), partial[0]!]],
  ['6 of 10 runs had a value', [...runs(100, undefined, 6), ...runs(undefined, undefined, 4)]],
  ['0 of 5 nodes had a value', runs(undefined, { withValue: 0, nodes: 5 })],
])('does not call symmetric NAT the fastest if %s', (note, symmetric) => {
  const results = nats(symmetric);
  const summary = analyse(results);
  expect(summary.verdict).toBe('inconclusive');
  expect(summary.expectations[0]!.detail).toContain(note);
  expect(summary.sentence).toContain(note);
  expect(summary.sentence).not.toContain('lowers');
  expect(summary.variants[1]!.metrics[metric]!.difference).toBeUndefined();
  expect(studyAnswer(results, '', () => '').variants[1]!.estimates[metric]!.median).toContain(note);
  expect(renderReport(results)).toMatch(new RegExp(`<td>[^<]*<small>[^<]*${note}`));
  expect(renderReport(results)).not.toContain('NaN');
  const options = { tolerance: 0, metrics: [metric], better: { [metric]: 'lower' } } as const;
  const comparison = compare(study({ a: runs(900) }), study({ a: symmetric }), options);
  expect(comparison).toMatchObject({ verdict: 'inconclusive', changes: [] });
  expect(comparison.gaps.join()).toContain(note);
});

it('leaves such a variant out of ranges and effects', () => {
  const all = { 'a=1,b=1': runs(900), 'a=1,b=2': runs(800), 'a=1,b=3': runs(700), 'a=2,b=1': runs(600) };
  const { sentence } = analyse(study({ ...all, 'a=2,b=2': runs(500), 'a=2,b=3': partial }));
  expect(sentence).toContain('from 505 ms (a=2,b=2) to');
  expect(sentence).not.toContain('Changing');
});

it.each([
  ['the scenario ignores them', nats(partial, [{ metric, atLeast: '0ms', missing: 'ignore' }])],
  ['faults took them down', nats(runs(100, { withValue: 1, nodes: 5, skipped: 4 }))],
])('compares a variant with missing nodes if %s, and still says so', (_, results) => {
  const { verdict, sentence } = analyse(results);
  expect(verdict).toBe('passed');
  expect(sentence).toMatch(new RegExp(`${NOTE}.*lowers`));
});

it('plots distributions, and lists the assertions that held in no run', () => {
  const run = (hasHeld: boolean) =>
    madeUpRun(1, {
      distributions: { [metric]: { count: 9, percentiles: Array.from({ length: 101 }, (_, at) => at) } },
      assertions: [
        { message: 'leads', place: 'a.py:1', hasHeld },
        { message: 'compacts', place: 'a.py:2', hasHeld: false },
      ],
    });
  const report = renderReport(study({ open: [run(false)], symmetric: [run(true)] }));
  expect(/Distribution of app.tookMs.*?<\/section>/.exec(report)![0].match(/class="curve/g)).toHaveLength(2);
  expect(report).toContain('a.py:2');
  expect(report).not.toContain('a.py:1');
});
