import type { ClusterView, ExpectationOutcome } from '@skep/contract';
import { expect, it } from 'vitest';
import { excuseOverload } from '../judge/excuses.ts';
import { OverloadWatch } from './overload.ts';

it('warns of an overload, and excuses only the failures that it can have caused', () => {
  const watch = new OverloadWatch();
  watch.update({} as ClusterView, 5_000);
  expect(watch.warning).toBeUndefined();
  for (const atMs of [12_000, 14_000, 16_000])
    watch.update({ reportDelayMs: atMs - 10_000 } as ClusterView, atMs);
  expect(watch.warning).toMatch(
    /overloaded between 10.* s and 16.* s, so samples and faults came up to 6 s late/,
  );
  const failed: ExpectationOutcome = { expectation: 'app.heard', outcome: 'failed', detail: '' };
  expect(excuseOverload(failed, watch.times, 17_000)).toMatchObject({
    outcome: 'not-judged',
    excuse: 'late',
  });
  expect(excuseOverload(failed, watch.times, 9_000).outcome).toBe('failed');
  expect(excuseOverload(failed, watch.times, 60_000).outcome).toBe('failed');
  expect(excuseOverload({ ...failed, holdsUnderLoad: true }, watch.times, 17_000).outcome).toBe('failed');
});
