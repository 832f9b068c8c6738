import { emptyPlan } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeDeployment } from './plan.ts';

it.each([
  [20_000, 'about 1 minute for'],
  [80_000, 'about 2 minutes for'],
])('gives an estimate of %i ms in whole minutes', (estimatedMs, words) => {
  expect(describeDeployment({ ...emptyPlan, controlApi: 'restarts', estimatedMs }).join()).toContain(words);
});
