/** Each check of a workload finds its bug in a whole run, and passes the stores that are only unusual. */
import { describe, expect, it } from 'vitest';
import { expectResults, fault, textOf } from './results.ts';
import { workload } from './scenarios.ts';
import { simulatedRun } from './simulated-run.ts';

const timeline = [fault('crash', 'store-2', { for: '3s' })];
const all = 'store-1, store-2, store-3, store-4';

it.each([
  ['takes 8 s for an add', all],
  ['refuses adds', 'store-1, store-3, store-4'],
  ['accepts one value in five', all],
] as const)('passes a store that %s, without a warning', async (bug, writers) => {
  const promises = ['durable', 'linearizable', 'ordered'];
  const record = await simulatedRun({ workload: { ...workload, promises }, timeline, recovery: '6s' }, bug);
  expect([record.verdict, record.warnings], textOf(record)).toEqual(['passed', undefined]);
  expect(textOf(record)).toContain(`\n${writers} acknowledged an add at the end`);
});

it.each([
  ['never adds after a restart', ['durable'], 'recovers', /store-2 acknowledged no add .* but store-1.* did/],
  ['never catches up', [], 'converges', /store-2 lacks \d+ values that other nodes have/],
  ['repeats a value after a restart', ['durable', 'ordered'], 'ordered', /has v\w+ twice/],
] as const)('fails a store that %s', async (bug, promises, check, message) => {
  const record = await simulatedRun({ workload: { ...workload, promises }, timeline, recovery: '6s' }, bug);
  expect(record.expectations.filter(({ outcome }) => outcome === 'failed')).toMatchObject([
    { expectation: check, detail: expect.stringMatching(message) },
  ]);
});

describe('values that a node lacks for a while', () => {
  const scenario = { workload: { ...workload, rate: 24 }, timeline, recovery: '20s' };
  const bug = 'hides its oldest value in every other read';
  expectResults(
    ['are lost if they vanish late in the recovery', scenario, /^failed.*store-2 at .* had vanished/s, bug],
    ['may be the newest ones', scenario, /^passed(?!.*vanished)/s, 'lags by 2 s in every other read'],
    ['may come back slowly after a restart', scenario, /^passed/, 'refills for 15 s after a restart'],
    [
      'only give a warning if the store promises nothing',
      { ...scenario, workload: { ...scenario.workload, promises: [] } },
      /^passed.*had vanished/s,
      bug,
    ],
  );
});

describe('a store that catches up only at the next add', () => {
  const withRecovery = (quietRecovery: boolean) => ({
    workload: { ...workload, quietRecovery },
    timeline: [fault('partition', 'store-2', { for: '3s' })],
    recovery: '3s',
  });
  const bug = 'catches up at the next add';
  expectResults(
    ['passes an ordinary recovery', withRecovery(false), /^passed.*read the same/s, bug],
    ['fails a quiet recovery', withRecovery(true), /^failed.*caught up only after new adds/s, bug],
    ['differs from one that catches up by itself', withRecovery(true), /^passed.*agreed before any new add/s],
    [
      'differs from one that catches up by itself, if a timed fault follows a reset',
      {
        ...withRecovery(true),
        timeline: [fault('reset', 'store-3'), fault('partition', 'store-2', { for: '3s' }, '4s')],
      },
      /^passed.*agreed before any new add/s,
    ],
    [
      'has no result if an add has followed the last fault',
      {
        workload: { ...workload, rate: 40, quietRecovery: true },
        timeline: [fault('partition', 'store-2', { for: '3s' }), fault('reset', 'store-3', {}, '6s')],
        recovery: '3s',
      },
      /^inconclusive: Skep could not judge quietRecovery.*a fault that has `for`/,
      bug,
    ],
  );
});

it('does not count the pause of a quiet recovery as an outage', async () => {
  const quiet = { ...workload, quietRecovery: true };
  const { verdict, metrics } = await simulatedRun({ workload: quiet, timeline, recovery: '20s' });
  expect(verdict).toBe('passed');
  expect(metrics.longestOutage).toBeLessThan(10_000);
});

expectResults([
  'does not pass an add behind tee',
  { workload: { ...workload, add: `${workload.add} | tee log` }, timeline, recovery: '6s' },
  /^inconclusive.*In the workload/s,
]);
