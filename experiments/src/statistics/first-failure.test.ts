import type { ExpectationOutcome } from '@skep/contract';
import { expect, test } from 'vitest';
import { worstNodeMetrics } from '../plan/named-metrics.ts';
import { renderReport } from '../report/page.ts';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';
import { describeFirstFailure } from './first-failure.ts';

function broken(expectation: string, detail: string, atMs?: number): ExpectationOutcome {
  return { expectation, outcome: 'failed', detail, violation: atMs ? { atMs, slot: 'app-2' } : undefined };
}
const faults = [1_000, 2_000, 8_000].map((atMs) => ({
  atMs,
  kind: 'pause' as const,
  words: 'paused',
  nodes: ['app-1'],
  forMs: 500,
}));
const failedRun = (...expectations: ExpectationOutcome[]) =>
  madeUpRun(1, { verdict: 'failed', faults, expectations });
const FAULT = 'The last fault before it: app-1 was paused at 2 s for 500 ms.';

test('a failed report begins with the earliest failure and the fault before it', () => {
  const run = failedRun(broken('app.late', '1', 9_000), broken('app.lost', '89 on app-2 at 4 s', 4_000));
  const report = renderReport(madeUpStudy({ a: [run] })).replaceAll('\u00a0', ' ');
  expect(report).toContain(`The run failed.</b> app.lost failed: 89 on app-2 at 4 s. ${FAULT}`);
  expect(analyse(madeUpStudy({ a: [madeUpRun(1)], b: [run] })).failure).toMatch(
    /^In “b” with seed 1, app.lost/,
  );
});

test('a failed program gets its node and time, but not its log', () => {
  const run = failedRun(broken('programs', 'The program crashed. Its last lines:\npanic', 4_000));
  expect(describeFirstFailure(run)).toBe(`programs failed on app-2 at 4 s: The program crashed. ${FAULT}`);
});

test('a failure without a time names no fault', () => {
  expect(describeFirstFailure(failedRun(broken('downloads', '0 of 1')))).toBe('downloads failed: 0 of 1.');
});

test.each([
  [{ atMost: 0 }, 'app.lost.max'],
  [{ atLeast: 1 }, 'app.lost.min'],
  [{ atLeast: 1, holds: 'never' }, 'app.lost.max'],
])('a metric with the bound %j shows its worst node', (bound, worst) => {
  const run = madeUpRun(1, { downloads: [], metrics: { 'app.lost': 0, [worst]: 89 } });
  const study = madeUpStudy(
    { a: [run] },
    { ...programFields, expect: { metrics: [{ metric: 'app.lost', ...bound }] } },
  );
  expect(worstNodeMetrics(study.variants[0]!.plan)).toEqual([worst]);
  expect(analyse(study).sentence).toBe(`${worst}: 89.`);
});
