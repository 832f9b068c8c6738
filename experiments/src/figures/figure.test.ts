/** The rules for windows in docs/reference/observations.md. The times are in seconds. */
import type { RunMetricName } from '@skep/contract';
import { parse } from 'csv-parse/sync';
import { describe, expect, it } from 'vitest';
import { Ledger } from '../evidence/ledger.ts';
import { metricOf } from '../statistics/values.ts';
import { madeUpRun } from '../testing/made-up-results.ts';
import { messagesOfTables, tablesOf } from './messages.ts';
import { computeMetric, type ProgramData, withComputedMetrics } from './program-metrics.ts';

describe('observations', () => {
  /** app-1 observes the number of each second. app-2 hangs from 5 s on, and app-3 is down from then on. */
  const rows = Array.from({ length: 10 }, (_, second) => [
    { atMs: second * 1_000, node: 'app-1', name: 'hops', value: second },
    ...['app-2', 'app-3'].flatMap((node) =>
      second < 5 ? { atMs: second * 1_000, node, name: 'hops', value: 0 } : [],
    ),
    { atMs: second * 1_000, node: 'other-1', name: 'hops', value: 99 },
  ]).flat();
  const uptimes = [
    { slot: 'app-1', fromMs: 0, untilMs: 12_000 },
    { slot: 'app-2', fromMs: 0, untilMs: 12_000 },
    { slot: 'app-3', fromMs: 0, untilMs: 5_000 },
  ];
  const gaps = [{ metric: 'app.hops', fromMs: 8_500, untilMs: 9_500 }];
  const data: ProgramData = { observations: { rows, uptimes, gaps, endMs: 12_000 } };

  it.each<[RunMetricName, object]>([
    ['app.hops.count@1s-3s', { value: 6, nodes: { withValue: 3, lacking: [] } }],
    ['app.hops.mean@1s-3s', { value: 0.5 }],
    ['app.hops.p75@0s-4s', { value: 0 }],
    ['app.hops.p76@0s-4s', { value: 1 }],
    ['app.hops.p50@5s-8s', { value: 6, nodes: { withValue: 1, lacking: ['app-2'] } }],
    ['app.hops.p50@7s-9s', { gap: { kind: 'incomplete' } }],
    ['app.hops.p50', { gap: { kind: 'incomplete' } }],
    ['app.hops.p50@10s-13s', { gap: { kind: 'incomplete' } }],
    ['app.hops.count@10s-end', { gap: { kind: 'empty' } }],
    ['app.hopz.count@1s-3s', { gap: { kind: 'empty' } }],
  ])('%s', (name, expected) => {
    const computed = computeMetric(name, data);
    expect(computed).toMatchObject(expected);
    expect('value' in computed).toBe('value' in expected);
  });

  it('records the nodes without a value, and warns about a window without one', () => {
    const record = withComputedMetrics(madeUpRun(1), ['app.hops.p50@5s-8s', 'app.hops.p50@7s-9s'], data);
    expect(record.coverage).toEqual({ 'app.hops.p50@5s-8s': { withValue: 1, nodes: 2 } });
    expect(record.warnings).toEqual([
      expect.stringMatching(/^app.hops.p50@7s-9s has no value: .*lacks some rows/),
    ]);
  });
});

describe('messages', () => {
  /** One message in each second. Those from 3 s to 6 s are lost. */
  const ledger = new Ledger({ nodes: 'app', withinMs: 2_000, warmUpMs: 0 });
  ledger.take('app-1', { kind: 'up', atMs: -1, copies: 1, id: '' });
  for (let second = 0; second < 10; second++) {
    const id = `a "quoted", id ${second}`;
    ledger.take('pub-1', { kind: 'sent', atMs: second * 1_000, copies: 1, id });
    if (second < 3 || second >= 6)
      ledger.take('app-1', { kind: 'received', atMs: second * 1_010, copies: 1 + second, id });
  }
  const live = ledger.messages(10_000).toArray();
  const [messages, deliveries] = Object.values(tablesOf(live)).map((text) =>
    parse<Record<string, string>>(text, { columns: true }),
  );
  const sources = { 'a run': live, 'its tables': messagesOfTables(messages!, deliveries!) };

  describe.each(Object.entries(sources))('of %s', (_, all) => {
    const data = { messages: { all, withinMs: 2_000, endMs: 10_000 } };
    it.each<[RunMetricName, object]>([
      ['reach@2s-6s', { value: 0.25 }],
      ['reach@6s-end', { value: 1 }],
      ['delayMedian@0s-3s', { value: 10 }],
      ['duplicates@1s-3s', { value: 1.5 }],
      ['delayMedian@2s-6s', { value: Infinity }],
      ['reach@6s-10s', { gap: { kind: 'incomplete' } }],
      ['reach@1.2s-1.8s', { gap: { kind: 'empty' } }],
    ])('%s', (name, expected) => expect(computeMetric(name, data)).toMatchObject(expected));
  });

  it('lets a study tell a time that was not reached from an empty window', () => {
    const names = ['delayMedian@2s-6s', 'delayMedian@1.2s-1.8s'] as const;
    const data = { messages: { all: live, withinMs: 2_000, endMs: 10_000 } };
    const record = withComputedMetrics(madeUpRun(1), names, data);
    expect(names.map((name) => metricOf(record, name))).toEqual([Infinity, undefined]);
  });
});
