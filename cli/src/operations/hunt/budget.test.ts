import { planStudy } from '@skep/experiments';
import { expect, it } from 'vitest';
import { Budget, HOUR_MS } from './budget.ts';

const text = 'name: kv\ncluster: { groups: { app: { count: 4, command: run } } }\nfor: 1m\nlimit: 10m';
const { plan } = planStudy(text, { seed: '1', runner: 'aws', version: '' }).variants[0]!;

it('counts a run at its longest until it ends, and then with its time, even if it was cancelled', async () => {
  let nowMs = 0;
  const budget = new Budget({ now: () => nowMs }, 3);
  const run = Promise.withResolvers();
  const spent = budget.spend(plan, () => run.promise);
  expect([budget.usedHours, budget.allows(plan)]).toEqual([2, false]);
  nowMs = HOUR_MS / 4;
  run.reject(new Error('cancelled'));
  await expect(spent).rejects.toThrow('cancelled');
  expect([budget.usedHours, budget.allows(plan)]).toEqual([1, true]);
});
