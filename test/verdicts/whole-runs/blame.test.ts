/** Whole runs in which the limit, the scenario or Skep is in the way. See docs/reference/verdicts.md. */
import { describe, expect, it } from 'vitest';
import { expectResults, fault, textOf } from './results.ts';
import { noErrors, servesAgain, workload } from './scenarios.ts';
import { simulatedRun } from './simulated-run.ts';

const expecting = (...metrics: object[]) => ({ expect: { metrics } });
const partition = fault('partition', 'store-3', { for: '10s' });

describe('the limit', () => {
  const late = { when: { metric: 'store.ticks', atLeast: 20 }, fault: partition.fault };
  const cutShort = { timeline: [late], limit: '15s', ...expecting(noErrors) };
  const slowStop = fault('stop', 'store-2', { for: '1s' });
  const fewTicks = { metric: 'store.ticks', atMost: 8, holds: 'always' };
  const violated = { timeline: [slowStop], limit: '15s', ...expecting(fewTicks) };
  expectResults(
    ['inside a fault', cutShort, /^inconclusive: .* limit before its actions and faults were over/],
    ['after a violation', cutShort, /^failed/, 'counts an error'],
    [
      'inside the recovery',
      { timeline: [partition], limit: '15s' },
      /^inconclusive: .* before its recovery was over/,
    ],
    ['inside a script', { timeline: [{ at: '1s', script: 'sleep' }], limit: '15s' }, /^inconclusive/],
    [
      'is the deadline of a condition',
      { timeline: [{ ...late, when: { metric: 'store.errors', atLeast: 1 } }], limit: '15s' },
      /^failed.*the condition never held/s,
    ],
    [
      'inside a slow stop',
      { timeline: [slowStop], limit: '9s' },
      /^inconclusive: The run reached its limit/,
      'ignores SIGTERM',
    ],
    ['inside a slow stop, after a violation', { ...violated, limit: '9s' }, /^failed/, 'ignores SIGTERM'],
    [
      'inside a slow stop, before a recovery is due',
      {
        timeline: [slowStop],
        limit: '9s',
        ...expecting({ metric: 'store.serves', atLeast: 1, from: 'lastFault', within: '2s' }),
      },
      /^inconclusive: The run reached its limit/,
      'ignores SIGTERM',
    ],
    ['inside a slow start, after a violation', violated, /^failed/, 'never starts again'],
    ['is the deadline of waitFor', { waitFor: ['store'], limit: '15s' }, /^failed.*did not finish/s],
  );
});

describe('a fault', () => {
  const stop = (nodes: string) => fault('stop', nodes, {}, '1s');
  expectResults(
    [
      'that had to kill its program',
      { timeline: [fault('stop', 'store-2', { for: '1s' })] },
      /^passed.*did not end within its stopGracePeriod, so Skep killed it: store-2 at 12/s,
      'ignores SIGTERM',
    ],
    [
      'without another side',
      { timeline: [fault('partition', 'store', { for: '2s' })] },
      /^inconclusive: .*other side/,
    ],
    [
      'whose other side has stopped',
      {
        timeline: [
          stop('store-1'),
          fault('degrade', 'store-2', { with: 'store-1', delay: '1s', for: '2s' }, '5s'),
        ],
      },
      /^inconclusive: .*other side/,
    ],
    [
      'on a node that has stopped',
      { timeline: [stop('store-1'), fault('disk', 'store-1', { full: true, for: '2s' }, '5s')] },
      /^inconclusive: .*no running program in store-1/,
    ],
    [
      'whose other side joins later',
      { timeline: [fault('partition', 'store', { for: '9s' }), { at: '3s', join: { group: 'store' } }] },
      /^passed/,
    ],
    [
      'that fills a disk',
      { timeline: [fault('disk', 'store-1', { full: true, for: '2s' })] },
      /^passed.*cannot see whether a write/s,
    ],
  );
});

describe('the program is not to blame for', () => {
  const check = (script: string) => ({ timeline: [{ at: 'end', script }] });
  const withPartition = { timeline: [partition], ...expecting(noErrors) };
  expectResults(
    ['a command that does not exist', check('missing'), /^inconclusive: .*does not exist/],
    ['the JSON that a check prints', check('echo {"tags":["v1"]}'), /^passed/],
    ['an invalid observation of a script', check('echo {"observe":{"getMs":-1}}'), /^inconclusive/],
    [
      'an observation that only a check makes',
      {
        ...check('echo {"observe":{"copyMs":3}}'),
        ...expecting({ metric: 'store.copyMs.p100', atMost: '1s' }),
      },
      /^inconclusive: .*because of the scenario: only a check/,
    ],
    [
      'a scenario that stops all nodes',
      { timeline: [fault('stop', 'store')], ...expecting(noErrors) },
      /^inconclusive: .*because of the scenario: no node left/,
    ],
    ['an exit with 0 during a fault', withPartition, /^inconclusive: .*It has exited/, 'finishes early'],
    ['nothing, if it runs and falls silent', withPartition, /^failed/, 'falls silent'],
  );
});

describe('a node that is away', () => {
  const someServe = { metric: 'store.serves.sum', atLeast: 1 };
  const crashAll = fault('crash', 'store', { for: '3s' });
  const serves = expecting({ metric: 'store.serves', atLeast: 1, from: '4s', within: '10s' });
  const bug = 'serves nothing after a restart';
  expectResults(
    ['adds 0 to a sum', { timeline: [crashAll], ...expecting({ ...someServe, holds: 'always' }) }, /^failed/],
    [
      'adds 0 to a sum at the end',
      { timeline: [fault('stop', 'store')], ...expecting(someServe) },
      /^failed/,
    ],
    [
      'adds 0 to an average',
      { timeline: [crashAll], ...expecting({ ...someServe, atLeast: 3.5, holds: 'onAverage' }) },
      /^failed/,
    ],
    [
      'does not keep a sum low',
      { timeline: [fault('stop', 'store')], ...expecting({ metric: 'store.errors.sum', atMost: 0 }) },
      /^inconclusive/,
    ],
    [
      'does not keep a maximum high',
      { timeline: [crashAll], ...expecting({ metric: 'store.serves.max', atLeast: 1, holds: 'always' }) },
      /^inconclusive/,
    ],
    [
      'owes its value if it returns in time',
      { timeline: [fault('crash', 'store-2', { for: '5s' })], ...serves },
      /^failed/,
      bug,
    ],
    [
      'passes if it delivers that value',
      { timeline: [fault('crash', 'store-2', { for: '5s' })], ...serves },
      /^passed/,
    ],
    [
      'owes nothing if it returns later',
      { timeline: [fault('crash', 'store-2', { for: '20s' })], ...serves },
      /^passed/,
      bug,
    ],
  );
});

describe('a recovery says what was seen', () => {
  const timeline = [fault('degrade', 'store-2', { for: '3s', delay: '5ms' })];
  expectResults(
    ['if the metric never left', { timeline, ...expecting(servesAgain) }, /never seen outside its bounds/],
    ['if it left', { timeline: [partition], ...expecting(servesAgain) }, /recovered after [1-9]/],
  );
});

it('trouble with the cleanup changes no verdict', async () => {
  const calls = { deleteCluster: () => Promise.reject(new Error('no answer')) };
  const record = await simulatedRun({ workload, for: '5s' }, 'loses values', { calls });
  expect(textOf(record)).toMatch(/^failed.*did not delete the cluster: no answer/s);
  expect(record.expectations.find(({ outcome }) => outcome === 'failed')).toMatchObject({
    causedBy: 'program',
  });
});

it('a stall of one node shows in the times of the adds', async () => {
  const { metrics } = await simulatedRun(
    {
      workload: { ...workload, rate: 40 },
      timeline: [fault('pause', 'store-2', { for: '20s' })],
    },
    'keeps its clients waiting',
  );
  expect(metrics.addP95).toBeGreaterThan(8_000);
  expect(metrics.addMedian).toBeLessThan(100);
  expect(metrics.longestOutage).toBeLessThan(1_000);
  expect(metrics.longestNodeOutage).toBeCloseTo(20_000, -3.3);
  expect(metrics).toMatchObject({ failedAdds: 0, refusedAdds: 0 });
});

it('quick refusals count separately', async () => {
  const { metrics } = await simulatedRun({ workload, timeline: [partition] });
  expect(metrics.refusedAdds).toBeGreaterThan(5);
  expect([metrics.failedAdds, metrics.addP99! < 100]).toEqual([0, true]);
});
