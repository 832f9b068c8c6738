import { ClusterSpec, emptyPlan } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeDeployment, planUpdate } from './plan.ts';

it.each([
  [20_000, 'about 1 minute for'],
  [80_000, 'about 2 minutes for'],
])('gives an estimate of %i ms in whole minutes', (estimatedMs, words) => {
  expect(describeDeployment({ ...emptyPlan, controlApi: 'restarts', estimatedMs }).join()).toContain(words);
});

it('says who can reach a cluster that takes the place of another', async () => {
  const cluster = { spec: { name: 'old' }, nodes: [] };
  const account = {
    outputs: async () => ({ ClusterName: 'old' }),
    invoke: async () => ({ cluster, baseRevision: {} }),
    instancesOf: async () => [],
  };
  const Outputs = { Image: { Value: 'skep' }, ControlSettings: { Value: '' }, ClusterName: { Value: 'new' } };
  const spec = ClusterSpec.parse({ name: 'new', public: { from: ['203.0.113.7'] } });
  const { notes } = await planUpdate({ Outputs } as never, { deployment: { account } } as never, spec);
  expect(notes.join()).toMatch(/old is deleted.*203.0.113.7\/32 can reach bootstrap/);
});
