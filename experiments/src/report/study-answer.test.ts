import { type RunRecord, StudyAnswer } from '@skep/contract';
import { expect, test } from 'vitest';
import { madeUpRun, madeUpStudy, runsAround } from '../testing/made-up-results.ts';
import { studyAnswer } from './study-answer.ts';

/** JSON turns NaN and Infinity into null, which the schema rejects. */
const answerOf = (variants: Record<string, RunRecord[]>) =>
  StudyAnswer.parse(JSON.parse(JSON.stringify(studyAnswer(madeUpStudy(variants), 'text', () => 'a-1'))));

test('the answer has estimates, limits and a curve for each variant', () => {
  const { metrics, variants, downloadLimitMs } = answerOf({ a: runsAround(30), b: runsAround(20) });
  expect(metrics.map(({ name, limit }) => [name, limit])).toEqual([
    ['downloadMedian', undefined],
    ['downloadLast', 40_000],
  ]);
  expect(downloadLimitMs).toBe(40_000);
  expect(variants[1]!.estimates.downloadMedian).toEqual({
    median: expect.stringMatching(/^20 s \(.+ s\)$/),
    difference: expect.stringMatching(/^−10 s \(/),
  });
  expect(variants[1]!.curve).toEqual([{ share: 1, ms: 20_000, lowMs: 19_600, highMs: 20_400 }]);
});

test('a study without finished runs has an answer', () => {
  expect(answerOf({ a: [] })).toMatchObject({ verdict: 'inconclusive', variants: [{ curve: [], runs: [] }] });
});

test('unfinished downloads and inconclusive runs give no values', () => {
  const [some, none] = answerOf({
    some: [madeUpRun(1), madeUpRun(2), madeUpRun(Infinity), madeUpRun(5, { verdict: 'inconclusive' })],
    none: runsAround(Infinity),
  }).variants;
  expect(some!.runs.map(({ values }) => values.downloadLast)).toEqual([1_000, 2_000, undefined, undefined]);
  expect(some!.curve).toMatchObject([{ ms: 2_000, highMs: 60_000 }]);
  expect(none).toMatchObject({ curve: [], estimates: { downloadLast: { median: 'unfinished' } } });
});
