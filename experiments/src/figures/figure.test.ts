/** The rules for windows in docs/reference/metrics.md#observations. The times are in seconds. */
import type { RunMetricName } from '@skep/contract';
import { type NodeHistory, OBSERVATION_SCALE, parseMetric, type TimeWindow } from '@skep/contract';
import { parse } from 'csv-parse/sync';
import { build, encodeIntoCompressedBase64 } from 'hdr-histogram-js';
import { describe, expect, it } from 'vitest';
import { Ledger } from '../evidence/ledger.ts';
import type { NodeEvidence } from '../evidence/nodes.ts';
import { nameInGroup, type Series } from '../evidence/observations.ts';
import { criterionOf } from '../judge/criterion.ts';
import { describeFinding } from '../judge/reasons.ts';
import { judgeFigure } from '../judge/rules.ts';
import { lackOf, metricOf } from '../statistics/values.ts';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { type FigureEvidence, figureOf } from './figure.ts';
import { isInside } from './measurement.ts';
import { messagesOfTables, tablesOf } from './messages.ts';
import { whyNoValue, withFigures } from './recorded.ts';

type States = NodeHistory['states'];
const readyThroughout: States = [{ state: 'ready', fromMs: 0, untilMs: 12_000 }];
const readyUntil = (untilMs: number, next: States[number]['state'] = 'down'): States => [
  { state: 'ready', fromMs: 0, untilMs },
  { state: next, fromMs: untilMs, untilMs: 12_000 },
];

/** A run of 12 s. Each entry has the fields of the next node of the group `app`. */
function nodesOf(...fields: Partial<NodeHistory>[]): NodeEvidence {
  const usual = { group: 'app', values: {}, states: readyThroughout, quietTimes: [], printedAtMs: 12_000 };
  const histories = fields.map((own, at) => ({ slot: `app-${at + 1}`, ...usual, ...own }));
  return { endMs: 12_000, maxAgeMs: 5_000, histories, faults: [] };
}

/** One observation of `hops` in each second, from 0 s on. */
function seriesOf(node: string, values: number[]): Series {
  const rows = values.map((value, second) => ({ atMs: second * 1_000, node, name: 'hops', value }));
  return { node, name: 'hops', rows, gaps: [] };
}

const evidenceOf = (nodes: NodeEvidence, ...series: Series[]): FigureEvidence => ({
  nodes,
  observations: { names: new Set(series.map(nameInGroup)), series: () => series },
});

/** The figure, with its only value in `value`. */
function figureNamed(name: string, evidence: FigureEvidence) {
  const figure = figureOf(parseMetric(name), evidence);
  return { ...figure, value: figure.values[0]?.value };
}

/** The series as it is after the table has lost the rows of this time. */
function withGap(series: Series, gap: TimeWindow): Series {
  const all = build({ numberOfSignificantValueDigits: 2 });
  for (const { value } of series.rows) all.recordValue(value * OBSERVATION_SCALE);
  const sum = series.rows.reduce((total, { value }) => total + value * OBSERVATION_SCALE, 0);
  const histogram = `${all.maxValue} ${sum} ${encodeIntoCompressedBase64(all)}`;
  return { ...series, rows: series.rows.filter(({ atMs }) => !isInside(atMs, gap)), gaps: [gap], histogram };
}

describe('observations', () => {
  /** app-1 observes the number of each second. app-2 hangs from 5 s on, and app-3 is down from then on. */
  const evidence = evidenceOf(
    nodesOf({}, {}, { states: readyUntil(5_000) }),
    withGap(seriesOf('app-1', [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]), { fromMs: 8_500, untilMs: 9_500 }),
    seriesOf('app-2', [0, 0, 0, 0, 0]),
    seriesOf('app-3', [0, 0, 0, 0, 0]),
    seriesOf('other-1', [99, 99, 99]),
  );
  const noValue = { value: undefined };

  it.each<[string, object]>([
    ['app.hops.count@1s-3s', { value: 6, lacking: [] }],
    ['app.hops.mean@1s-3s', { value: 0.5 }],
    ['app.hops.p75@0s-4s', { value: 0 }],
    ['app.hops.p75.1@0s-4s', { value: 1 }],
    ['app.hops.p0@1s-4s', { value: 0 }],
    ['app.hops.p100@1s-4s', { value: 3 }],
    ['app.hops.p50@5s-8s', { value: 6, withValue: ['app-1'], lacking: ['app-2'], skipped: ['app-3'] }],
    ['app.hops.p50@7s-9s', { ...noValue, gap: expect.stringContaining('lacks some rows') }],
    ['app.hops.p50@10s-13s', { ...noValue, gap: expect.stringContaining('only until 12 s') }],
    ['app.hops.p50@13s-end', { ...noValue, gap: expect.stringContaining('only until 12 s') }],
    ['app.hops.count@10s-end', { value: 0, gap: undefined, lacking: [] }],
    ['app.hops.p50@10s-end', { ...noValue, gap: undefined, lacking: ['app-1', 'app-2'] }],
    ['app.hopz.count@1s-3s', { ...noValue, gap: undefined }],
    // The histogram has the missing row. No percentile is above the largest observation.
    [
      'app.hops.p99.9',
      {
        value: 9,
        gap: expect.stringMatching(/^app-2 observed hops steadily/),
        values: [{ observations: 20 }],
      },
    ],
    ['app.hops.mean', { value: 2.25 }],
    ['app.hops.count', { value: 20 }],
  ])('%s', (name, expected) => expect(figureNamed(name, evidence)).toMatchObject(expected));

  it('records the nodes without a value, and explains a window without one', () => {
    const metrics = ['app.hops.p50@5s-8s', 'app.hops.p50@7s-9s'].map(parseMetric);
    const { coverage } = withFigures(madeUpRun(1), metrics, evidence);
    expect(coverage).toEqual({
      'app.hops.p50@5s-8s': { withValue: 1, nodes: 3, skipped: 1 },
      'app.hops.p50@7s-9s': { withValue: 0, nodes: 0, gap: expect.stringContaining('lacks some rows') },
    });
    expect(whyNoValue(metrics[1]!, evidence)).toContain('lacks some rows');
  });

  it.each([
    ['was up for 6 s of it', readyUntil(6_000), { lacking: ['app-2'] }],
    ['was up for 4 s of it', readyUntil(4_000), { lacking: [], skipped: ['app-2'] }],
    ['left after 6 s', readyUntil(6_000, 'left'), { lacking: ['app-2'] }],
    ['did not report for most of it', readyUntil(4_000, 'silent'), { silent: ['app-2'] }],
  ])('knows what a node without observations owes if it %s', (_, states, expected) => {
    const own = evidenceOf(nodesOf({}, { states }), seriesOf('app-1', [1]));
    for (const name of ['app.hops.p50', 'app.hops.p50@0s-10s'])
      expect(figureNamed(name, own)).toMatchObject(expected);
  });

  describe('of a node that prints nothing from 1 s to 9 s', () => {
    const quietTimes = [{ fromMs: 1_000, untilMs: 9_000 }];
    const fault = (atMs: number, forMs: number) => ({ atMs, forMs, nodes: ['store-1'] });

    it.each([
      ['are current at 5 s', 5, [], readyThroughout, []],
      ['are old at 7 s', 7, [], readyThroughout, ['old']],
      ['are current again at 11 s', 11, [], readyThroughout, []],
      ['get more time after a fault that has ended', 7, [fault(1_000, 5_000)], readyThroughout, []],
      ['get no time for a fault that ends later', 7, [fault(1_000, 7_000)], readyThroughout, ['old']],
      [
        'are not judged if the next fault comes in that time',
        4,
        [fault(0, 3_000), fault(5_000, 4_000)],
        readyThroughout,
        ['interrupted'],
      ],
      ['do not count while the node is down', 7, [], readyUntil(6_500), []],
      ['count if the node goes down later', 7, [], readyUntil(8_000), ['old']],
    ])('%s', (_, seconds, faults, states, expected) => {
      const own = evidenceOf({ ...nodesOf({ quietTimes, states }), faults }, seriesOf('app-1', [1, 1]));
      const { old } = figureNamed(`app.hops.p50@0s-${seconds}s`, own);
      expect(old.map(({ status }) => status)).toEqual(expected);
    });

    it('keep a study from comparing the variant, unless the scenario accepts old values', () => {
      const own = evidenceOf(nodesOf({ quietTimes }), seriesOf('app-1', [1, 1]));
      const name = 'app.hops.p50@0s-7s';
      const runs = [withFigures(madeUpRun(1), [parseMetric(name)], own)];
      const lackWith = (fields: object) => {
        const measure = [{ metric: 'app.hops.p50', until: '7s', ...fields }];
        return lackOf(madeUpStudy({ only: runs }, { ...programFields, measure }).variants[0]!, name);
      };
      expect(lackWith({})).toEqual({ note: '1 of 1 nodes had no current value', isComparable: false });
      expect(lackWith({ missing: 'ignore' }).isComparable).toBe(true);
    });
  });
});

describe('current values', () => {
  it.each([
    ['cpuMs', 7],
    ['sentBytes', 7],
    ['receivedBytes', 7],
    ['memoryBytes', 1],
  ])('the sum of %s over a running, a crashed and a departed node is %i', (name, value) => {
    const nodes = nodesOf(
      { values: { [name]: 1 } },
      { values: { [name]: 2 }, states: readyUntil(5_000) },
      { values: { [name]: 4 }, states: readyUntil(5_000, 'left') },
    );
    expect(figureNamed(`app.${name}.sum`, { nodes }).value).toBe(value);
  });

  it('a failed .distinct names the values and their nodes', () => {
    const nodes = nodesOf(...[40, 41, 41].map((height) => ({ values: { height } })));
    const criterion = criterionOf({ metric: 'app.height.distinct', atMost: 1 });
    const judgement = judgeFigure(criterion, figureOf(criterion.metric, { nodes }));
    expect(describeFinding('app.height.distinct', judgement)).toBe(
      '2 at 12 s (41 on app-2, app-3; 40 on app-1)',
    );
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
    const data = { nodes: nodesOf(), messages: { all: () => all, withinMs: 2_000, endMs: 10_000 } };
    it.each<[RunMetricName, object]>([
      ['reach@2s-6s', { value: 0.25 }],
      ['reach@6s-end', { value: 1 }],
      ['delayMedian@0s-3s', { value: 10 }],
      ['duplicates@1s-3s', { value: 1.5 }],
      ['delayMedian@2s-6s', { value: Infinity }],
      ['reach@6s-10s', { value: undefined, gap: expect.stringContaining('too early') }],
      ['reach@1.2s-1.8s', { value: undefined, gap: undefined }],
    ])('%s', (name, expected) => expect(figureNamed(name, data)).toMatchObject(expected));
  });

  it('lets a study tell a time that was not reached from an empty window', () => {
    const names = ['delayMedian@2s-6s', 'delayMedian@1.2s-1.8s'] as const;
    const data = { nodes: nodesOf(), messages: { all: () => live, withinMs: 2_000, endMs: 10_000 } };
    const record = withFigures(madeUpRun(1), names.map(parseMetric), data);
    expect(names.map((name) => metricOf(record, name))).toEqual([Infinity, undefined]);
  });
});
