import { WorkloadPlan } from '@skep/contract';
import { expect, it } from 'vitest';
import { historyOf } from '../testing/histories.ts';
import { type Evidence, isSettled, judgeSoFar, judgeWorkload } from './findings.ts';

function evidenceOf(promises: string[], lines: string[]): Evidence {
  return {
    plan: WorkloadPlan.parse({ nodes: 'store', add: 'add $SKEP_VALUE', read: 'read', promises }),
    history: historyOf(lines),
    running: ['store-1', 'store-2'],
    skipped: [],
    absent: new Map(),
    faults: [],
    hasSeparateClients: false,
  };
}

/** The problem of each check that has not passed. */
function problemsOf(evidence: Evidence) {
  const problems = judgeWorkload(evidence)
    .filter(({ outcome }) => outcome !== 'passed')
    .map(({ expectation, outcome, reason }) => [
      expectation,
      reason?.kind === 'workload' ? reason.problem : outcome,
    ]);
  return Object.fromEntries(problems);
}

const adds = ['1 1 add 1', '2 3 add 2'];
const slowAdds = ['1 1-5 add 1', '2 1-5 add 2'];
const stops = ['1 8 stop', '2 8 stop'];
const goodEnd = [...stops, '1 9 read 1 2', '2 9 read 1 2'];

it.each([
  ['all values on both nodes', ['1 9 read 1 2', '2 9 read 1 2'], {}],
  [
    'a value that the first node lacks',
    ['1 9 read 1', '2 9 read 1 2'],
    { converges: 'diverged', durable: 'missing' },
  ],
  [
    'a value that the second node lacks',
    ['1 9 read 1 2', '2 9 read 1'],
    { converges: 'diverged', durable: 'missing' },
  ],
  ['a value that no node has', ['1 9 read 1', '2 9 read 1'], { durable: 'lost' }],
  [
    'a node that fails',
    ['1 9 read 1 2', '2 9 read!'],
    { recovers: 'no-read', converges: 'not-judged', durable: 'not-judged' },
  ],
  [
    'a read that began too early',
    ['1 9 read 1 2', '2 7-9 read 1 2'],
    { recovers: 'no-read', converges: 'not-judged', durable: 'not-judged' },
  ],
])('judges final reads with %s', (_, reads, expected) => {
  const evidence = evidenceOf(['durable'], [...adds, ...stops, ...reads]);
  expect(problemsOf(evidence)).toEqual(expected);
  expect(isSettled(evidence)).toBe(Object.keys(expected).length === 0);
});

it.each([
  ['linearizable', undefined, [...slowAdds, '1 2 read 1', '2 3 read 1 2']],
  ['linearizable', 'fork', [...slowAdds, '1 2 read 1', '2 2 read 2']],
  ['linearizable', 'stale', [...adds, '2 2 read']],
  ['linearizable', 'stale', [...slowAdds, '1 2 read 1', '2 3 read']],
  ['linearizable', 'early', [...adds, '1 2 read 1 2']],
  ['linearizable', 'overtaken', [...adds, '1 0-4 read 2']],
  ['ordered', undefined, [...adds, '2 4 read 1']],
  ['ordered', 'repeated', [...adds, '1 2 read 1 1']],
  ['ordered', 'different', [...adds, '1 4 read 1 2', '2 4 read 2 1']],
])('%s finds %s in %j', (promise, problem, lines) => {
  expect(problemsOf(evidenceOf([promise], [...lines, ...goodEnd]))).toEqual({ [promise]: problem });
});

it.each([
  ['a value whose add is still open', ['1 1 add 1', '2 2 read 1 2'], []],
  ['a stale read', ['1 1 add 1', '2 2 read'], ['linearizable']],
  ['a fork of values whose adds are still open', ['1 2 read 1', '2 2 read 2'], ['linearizable', 'ordered']],
])('judges an unfinished history with %s', (_, lines, expected) => {
  const outcomes = judgeSoFar(evidenceOf(['durable', 'linearizable', 'ordered'], lines));
  expect(
    outcomes.filter(({ outcome }) => outcome === 'failed').map(({ expectation }) => expectation),
  ).toEqual(expected);
});

it('fails a store that acknowledges no add at the end', () => {
  const lines = ['1 1 add 1', '1 25 add 2!', '1 30 stop', '2 30 stop', '1 31 read 1', '2 31 read 1'];
  expect(problemsOf(evidenceOf([], lines))).toEqual({ recovers: 'no-add' });
});
