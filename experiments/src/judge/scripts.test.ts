import type { SelfTestResult } from '@skep/contract';
import { expect, it } from 'vitest';
import { scriptOutcome } from './scripts.ts';
import { verdictOf } from './verdict.ts';

function resultOf(outcome: SelfTestResult['outcome'], index: number): SelfTestResult {
  const check = { name: 'script', detail: 'Why.', output: 'first\n\x1blast\n', tookMs: 1 } as const;
  return {
    slot: `peer-${index + 1}`,
    generation: 1,
    outcome,
    checks: outcome === 'missing' ? [] : [{ ...check, outcome }],
  };
}

it.each([
  [['passed', 'passed'], 'passed', 'passed on 2 of 2 nodes'],
  [['missing', 'failed'], 'failed', 'failed on 1 of 2 nodes. peer-2: Why. Last line:  last'],
  [['passed', 'missing'], 'inconclusive', 'peer-2 did not report'],
  [['passed', 'inconclusive'], 'inconclusive', 'peer-2: Why.'],
  [[], 'inconclusive', 'has no result'],
] as const)('gives a run with the script results %j the verdict %s', (outcomes, verdict, detail) => {
  const outcome = scriptOutcome('a.sh', outcomes.map(resultOf));
  expect(outcome.detail).toContain(detail);
  expect(verdictOf([{ expectation: 'downloads', outcome: 'passed', detail: '' }, outcome])).toBe(verdict);
});

it('does not count the nodes that have not answered as passes', () => {
  expect(scriptOutcome('a.sh', [resultOf('failed', 0)], 3).detail).toContain(
    'failed on at least 1 of 3 nodes',
  );
});
