import { planStudy } from '@skep/experiments';
import { expect, it } from 'vitest';
import { withoutSetup } from '../../runners/shared/remote/remote-study.ts';

it('removes the setup for a control API, and keeps the order of the runs', () => {
  const text = `name: lab
setup: &make make
description: *make
cluster: { <<: { peers: 2 } }
vary: { size: { 9: { cluster.peers: 9 }, 3: { cluster.peers: 3 } } }
expect: { invariants: true }`;
  const plans = (scenario: string) =>
    planStudy(scenario, { seed: '1', runner: 'sim', version: '' }).variants.map(({ plan }) => plan);
  expect(plans(withoutSetup(text))).toEqual(plans(text).map((plan) => ({ ...plan, setup: undefined })));
});
