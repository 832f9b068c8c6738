/** The rules of docs/how-to/use-your-own-checks.md. test/cli/own-faults.test.ts has those that need real processes. */
import { describe, expect, it } from 'vitest';
import { expectResults, fault } from './results.ts';
import { simulatedRun } from './simulated-run.ts';

const custom = (fields: object, nodes = 'store-2') => fault('custom', nodes, { name: 'mine', ...fields });

describe('a custom fault', () => {
  expectResults(
    [
      'makes the run inconclusive if its start fails',
      { timeline: [custom({ start: 'false' })] },
      /^inconclusive: .*did not happen on store-2.*exit code 1/,
    ],
    [
      'makes the run inconclusive if its end keeps failing',
      { timeline: [custom({ start: 'true', end: 'false', for: '100ms', limit: '2s' })] },
      /^inconclusive: .*did not end on store-2/,
    ],
    [
      'makes the run inconclusive if the declared exit does not come',
      { timeline: [custom({ start: 'true', exits: true, for: '1s' })] },
      /^inconclusive: .*The program did not exit/,
    ],
    [
      'with mayFail must still happen on one node',
      { timeline: [custom({ start: 'false', mayFail: true }, 'store')] },
      /^inconclusive: .*The mine fault did not happen on store-/,
    ],
    [
      'does not excuse an exit that it has not declared',
      { timeline: [custom({ start: 'abort', for: '5s' })] },
      /^failed.*ended with exit code 1/s,
    ],
    [
      'excuses one declared exit',
      { timeline: [custom({ start: 'abort', exits: true, for: '20s' })] },
      /^passed/,
    ],
    [
      'does not excuse a second exit',
      {
        timeline: [
          custom({ start: 'abort', exits: true, for: '20s' }),
          { at: '12s', script: { nodes: 'store-2', command: 'abort' } },
        ],
      },
      /^failed.*ended with exit code 1/s,
    ],
  );

  it('lasts until its commands have ended', async () => {
    const { verdict, faults } = await simulatedRun({ timeline: [custom({ start: 'sleep' })] });
    expect([verdict, faults]).toMatchObject([
      'passed',
      [{ name: 'mine', words: 'hit by mine', hasHappened: true }],
    ]);
    expect(faults[0]!.forMs).toBeGreaterThanOrEqual(25_000);
  });
});

describe('a check at the end', () => {
  const check = (script: string, fields = {}) => ({
    at: 'end',
    script: { nodes: 'store-2', command: script },
    ...fields,
  });
  expectResults(
    [
      'waits for the end of the faults',
      { timeline: [check('ping'), custom({ start: 'lock', end: 'unlock', for: '20s' })] },
      /^passed/,
    ],
    [
      'is repeated within its time',
      { timeline: [check('third-try', { within: '1m' })] },
      /^passed.*\(try 3\) passed/s,
    ],
    ['is not repeated without that', { timeline: [check('third-try')] }, /^failed/],
    [
      'is no pass if it never ran',
      { timeline: [check('true')], recovery: '1m', limit: '12s' },
      /^inconclusive.*reached its limit/s,
    ],
    [
      'is no pass behind tee',
      { timeline: [check('true | tee log')] },
      /^inconclusive.*exit code of its last part/s,
    ],
  );
});
