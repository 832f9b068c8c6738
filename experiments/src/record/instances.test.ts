import type { NodeView } from '@skep/contract';
import { expect, it } from 'vitest';
import { instanceWarnings } from '../statistics/load-warnings.ts';
import { InstanceWatch } from './instances.ts';

/** Each sample has the CPU time, the steal time and the packets above the allowance. */
function runOn(type: string, ...samples: [number, number, number][]) {
  const watch = new InstanceWatch();
  for (const [cpuMs, stealMs, pps] of samples)
    watch.update([
      {
        slot: 'peer-1',
        generation: 2,
        instance: { type, cpuMs, stealMs, exceeded: { pps } },
      } as unknown as NodeView,
    ]);
  return { instances: watch.rises };
}

it('does not count what happened before the run', () => {
  const run = runOn('c7g.large', [9_000, 5_000, 70], [19_000, 5_100, 70]);
  expect(run.instances).toEqual({
    'peer-1@2': { type: 'c7g.large', cpuMs: 10_000, stealMs: 100, exceeded: { pps: 0 } },
  });
  expect(instanceWarnings([run, runOn('trn1.2xlarge', [5, 5, 5]), {}])).toEqual([]);
});

it('warns about burstable instances, steal time and exceeded allowances', () => {
  const warnings = instanceWarnings([runOn('t4g.small', [0, 0, 0], [10_000, 2_000, 3])]);
  expect(warnings.join('\n')).toMatch(/^Burstable instances \(t4g.small\).*\n.* 20% .*\n.*\(pps\).*$/);
});
