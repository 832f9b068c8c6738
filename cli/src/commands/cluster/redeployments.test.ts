import type { RedeploymentView } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeRedeployments } from './redeployments.ts';

const view: RedeploymentView = {
  id: 'bootstrap-2@12',
  slot: 'bootstrap-2',
  fromGeneration: 11,
  toGeneration: 12,
  term: 3,
  askedBy: 'bootstrap-3@10',
  cause: 'evidence',
  reason: 'killed by SIGKILL',
  state: 'complete',
  attempts: 1,
  times: { askedMs: 0, acceptedMs: 5, goneMs: 40, launchedMs: 500, joinedMs: 900, completeMs: 12_500 },
};

it('lists redeployments within 80 columns, and explains the causes that occur', () => {
  const silent: RedeploymentView = {
    ...view,
    cause: 'silence',
    state: 'launching',
    times: { askedMs: 0, acceptedMs: 5 },
  };
  const lines = describeRedeployments([view, silent, view], 3_599_000);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(lines[1]).toMatch(/^bootstrap-2@12 +complete +evidence +bootstrap-3@10 .* 12\.5 s +1$/);
  expect(lines.slice(5)).toEqual([
    expect.stringMatching(/^evidence: .*exit/),
    expect.stringMatching(/^silence: .*stopped responding/),
  ]);
});
