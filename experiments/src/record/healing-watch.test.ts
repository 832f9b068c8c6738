import { type ClusterView, Fault, Scenario } from '@skep/contract';
import { expect, test } from 'vitest';
import { FaultLog } from '../evidence/fault-log.ts';
import { HealingWatch } from './healing-watch.ts';

test('the rounded time of a sample and the exact time agree on a healing', () => {
  const { cluster } = Scenario.parse({ name: 'ab', cluster: { grace: '4s' }, expect: { invariants: true } });
  const healthy = {
    nodes: [],
    spec: cluster,
    lease: { held: true, holder: 'bootstrap-1@1' },
  } as unknown as ClusterView;
  const faults = new FaultLog();
  const watch = new HealingWatch(cluster, faults);
  watch.expectFault(faults.begin(Fault.parse({ kind: 'crash', nodes: ['peer-1'] }), [], 0));
  watch.update(healthy, 1_000);
  expect([4_999, 4_999.7, 5_000].map((nowMs) => watch.healedAfterMs(nowMs))).toEqual([
    undefined,
    1_000,
    1_000,
  ]);
});
