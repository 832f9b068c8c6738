/** When the faults of a timeline begin, and when its run ends. */
import { describe, expect, it } from 'vitest';
import { expectResults, fault, textOf } from './results.ts';
import { noErrors } from './scenarios.ts';
import { simulatedRun } from './simulated-run.ts';

const pause = (nodes: string, at: string) => fault('pause', nodes, { for: '500ms' }, at);
/** With this bug, store-2 needs three seconds to stop. A run without a workload has no writes to lose. */
const stopsSlowly = 'loses writes at its shutdown';

describe('a fault on a program that is down', () => {
  it('waits for the end of a timed fault, and keeps the order of the timeline', async () => {
    const timeline = [
      fault('crash', 'store-2', { for: '2s' }),
      pause('store-2', '2s'),
      pause('store-1', '3s'),
    ];
    const record = await simulatedRun({ timeline });
    expect(record.verdict, textOf(record)).toBe('passed');
    const [crash, held] = record.faults;
    expect(record.faults.map(({ nodes }) => nodes.join())).toEqual(['store-2', 'store-2', 'store-1']);
    expect(held!.atMs).toBeGreaterThanOrEqual(crash!.atMs + crash!.forMs);
  });

  it('waits with its whole group for a node whose restart is late', async () => {
    const timeline = [fault('stop', 'store-2', { for: '100ms' }), pause('store', '3s')];
    const record = await simulatedRun({ timeline }, stopsSlowly);
    expect(record.verdict, textOf(record)).toBe('passed');
    const [stop, late] = record.faults;
    expect(late!.nodes).toContain('store-2');
    expect(late!.atMs).toBeGreaterThan(stop!.atMs + 3_000);
  });

  it('does not delay its group for a node that is down as planned', async () => {
    const record = await simulatedRun({
      timeline: [fault('crash', 'store-2', { for: '5s' }), pause('store', '3s')],
    });
    expect(record.verdict, textOf(record)).toBe('passed');
    const [crash, prompt] = record.faults;
    expect(prompt!.atMs).toBeLessThan(crash!.atMs + crash!.forMs);
  });

  expectResults([
    'prevents a pass if the program is down for good',
    { timeline: [fault('crash', 'store-2'), fault('crash', 'store-2', { for: '1s' })] },
    /^inconclusive.*The crash fault found no running program in store-2/s,
  ]);
});

it('a slow stop lasts until the program has been down for its time', async () => {
  const { faults } = await simulatedRun({ timeline: [fault('stop', 'store-2', { for: '1s' })] }, stopsSlowly);
  expect(faults[0]!.forMs).toBeGreaterThanOrEqual(4_000);
});

it('failFast ends a run at its first violation', async () => {
  const scenario = { for: '1m', failFast: true, expect: { metrics: [noErrors] } };
  const { verdict, durationMs } = await simulatedRun(scenario, 'counts an error');
  expect(verdict).toBe('failed');
  expect(durationMs).toBeLessThan(10_000);
});

expectResults(
  [
    'a program that cannot start again after its last fault fails the run',
    { timeline: [fault('crash', 'store-2', { for: '2s' })] },
    /^failed/,
    'never starts again',
  ],
  [
    'an expectation with an unknown metric lists the metrics of the run',
    { for: '3s', expect: { metrics: [{ metric: 'store.tick', atLeast: 1 }] } },
    /no value on store-1.*the run has .*store\.ticks/,
  ],
);
