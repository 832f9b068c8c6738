import { expect, it } from 'vitest';
import { expectationsOf, type Observations } from './expectations.ts';

it('says whether the limit or the expectation ended the wait for healing', () => {
  const [healed] = expectationsOf({ healed: { withinMs: 240_000 } }, 'aws');
  const healing = { lastEndMs: 20_000, settleMs: 0, healedAfterMs: () => undefined };
  const detailAt = (nowMs: number) =>
    healed!.evaluate({ nowMs, timelineDone: true, isSettled: true, healing } as unknown as Observations)
      .detail;
  expect(detailAt(40_000)).toMatch(/^not healed when the run reached its limit/);
  expect(detailAt(300_000)).toMatch(/^not healed within 4m/);
});
