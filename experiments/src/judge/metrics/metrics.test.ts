/** Single cases of the judge. test/verdicts compares it with a model of the rules, on many histories. */
import { ExpectationOutcome, type MetricExpectation, parseMetric } from '@skep/contract';
import { expect, it } from 'vitest';
import type { Reading, Sample } from '../../evidence/nodes.ts';
import { judgedMetric } from '../../testing/judged-metric.ts';

const healing = { lastEndMs: 1_000, settleMs: 1_000 };

function madeUpSample(atMs: number, readings: Reading[], crossings: Sample['crossings'] = []): Sample {
  const nodes = { endMs: atMs, maxAgeMs: 5_000, histories: [], faults: [] };
  return { atMs, nodes, crossings, readingsOf: () => readings, select: () => () => true };
}

/** Judges one node that has one of these values each second, from 0 s on. The last fault ends at 1 s. */
function judged(
  plan: MetricExpectation,
  series: readonly (number | undefined)[],
  all: Sample['crossings'] = [],
) {
  const metric = judgedMetric(plan);
  for (const [second, value] of series.entries()) {
    const atMs = second * 1_000;
    const values = value === undefined ? {} : { [parseMetric(plan.metric).name]: value };
    const reading: Reading = { slot: 'app-1', life: 'running', start: 1, atMs, isSilent: false, values };
    const crossings = all.filter((each) => each.atMs <= atMs);
    metric.sample(madeUpSample(atMs, [reading], crossings));
  }
  return ExpectationOutcome.parse(metric.outcome(healing));
}

const none = undefined;
const recovery = { fromMs: 'lastFault', withinMs: 2_000 } as const;

it.each([
  ['app.x', {}, [0, 3], 'failed', 'wrong-value', '3 on app-1 at 1 s'],
  ['leaders', {}, [0, 3], 'failed', 'wrong-value', '3'],
  ['app.x', {}, [0, none], 'failed', 'no-value', 'no value on app-1 at 1 s'],
  ['leaders', {}, [0, none], 'failed', 'no-value', 'no value'],
  ['leaders', {}, [none, none], 'not-judged', 'unknown', 'no sample had a value'],
  ['app.x', { holds: 'always' }, [0, 1], 'passed', 'held', 'true for every value'],
  ['leaders', { holds: 'always' }, [0, none, 1], 'passed', 'held', 'true in 2 samples'],
  ['leaders', { holds: 'always' }, [0, 3, 1], 'failed', 'wrong-value', '3 at 1 s'],
  ['leaders', { withinMs: 2_000 }, [3, 1, 3], 'passed', 'in-bounds', '1 at 1 s'],
  ['app.x', recovery, [1, 3, 1, 1], 'passed', 'recovery', 'recovered after 1 s, with 1'],
  ['leaders', recovery, [1, 3, 1, 1], 'passed', 'recovery', 'recovered after 1 s, with 1'],
  ['leaders', recovery, [1, 3, 1, 3, 1, 1], 'failed', 'recovery', 'recovered after 3 s'],
] as const)('judges %s %j with the values %j as %s', (metric, times, series, outcome, kind, found) => {
  const result = judged({ metric, atMost: 1, ...times }, series);
  expect(result).toMatchObject({ outcome, reason: { kind } });
  expect(result.detail).toBe(`${found}, expected ${metric} ${result.expected}`);
});

it('does not pass an average if the only values are from before the window', () => {
  const plan = { metric: 'app.x', atMost: 1, holds: 'onAverage', fromMs: 1_000 } as const;
  expect(judged(plan, [9, none, none])).toMatchObject({ outcome: 'failed', reason: { kind: 'no-value' } });
});

it('dates the recovery of a maximum by the end of a spike between two samples', () => {
  const plan = { metric: 'app.x.max', atMost: 1, fromMs: 'lastFault', withinMs: 2_500 } as const;
  const crossing = (atMs: number, value: number) => ({ slot: 'app-1', start: 1, name: 'x', atMs, value });
  const crossings = [crossing(3_400, 3), crossing(3_700, 1)];
  expect(judged(plan, [1, 1, 1, 1, 1, 1], crossings)).toMatchObject({
    outcome: 'failed',
    recovery: { tookMs: 2_700 },
  });
});

it.each([{ holds: 'always' }, recovery] as const)(
  'does not count on a leader that has exited (%j)',
  (times) => {
    const metric = judgedMetric({ metric: 'app.isLeader.sum', atLeast: 1, ...times });
    for (const atMs of [0, 1_000, 2_000, 3_000, 4_000]) {
      const common = { start: 1, atMs, isSilent: false };
      const readings: Reading[] = [
        { ...common, slot: 'app-1', life: atMs < 3_000 ? 'running' : 'finished', values: { isLeader: 1 } },
        { ...common, slot: 'app-2', life: 'running', values: { isLeader: 0 } },
      ];
      metric.sample(madeUpSample(atMs, readings));
    }
    expect(metric.outcome(healing)).toMatchObject({
      outcome: 'not-judged',
      reason: { why: 'finished-nodes', slots: ['app-1'] },
    });
  },
);
