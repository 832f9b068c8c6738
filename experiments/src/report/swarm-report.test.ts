import type { MessageSummary, RunEvent, RunRecord } from '@skep/contract';
import { describe, expect, test } from 'vitest';
import { describeFinding } from '../judge/reasons.ts';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { renderReport } from './page.ts';
import { distributionScaleOf, position } from './plots/axis.ts';

const upTo = (length: number) => Array.from({ length }, (_, index) => index + 1);
const fields = { ...programFields, messages: { nodes: 'app', within: '10s' } };
const sectionOf = (html: string, id: string) => new RegExp(`<section id="${id}".*?</section>`).exec(html)![0];

function runWith(reach: number, more: Partial<RunRecord> = {}): RunRecord {
  const messages: MessageSummary = {
    endMs: 60_000,
    withinMs: 10_000,
    measured: 1_000,
    leftOut: { warmUp: 0, open: 0, noAudience: 0 },
    expected: 249_000,
    delivered: 249_000 * reach,
    clockErrorMs: 0,
    curve: upTo(100).map((at) => ({ delayMs: 5_000 / (101 - at), share: (reach * at) / 100 })),
    overTime: upTo(100).map((at) => ({
      atMs: at * 1_000,
      reach,
      medianMs: at === 50 ? undefined : 100 + at,
    })),
    byRegion: [{ region: 'eu-west-1', reach, medianMs: 100 }],
  };
  const metrics = { reach, delayMedian: 100 };
  return madeUpRun(1, { downloads: [], durationMs: 100_000, metrics, messages, ...more });
}

describe('the report of 250 nodes under churn', () => {
  const faults = upTo(100).map((at) => ({
    atMs: at * 900,
    kind: 'crash' as const,
    words: 'killed',
    nodes: [`app-${2 * at}`],
    forMs: 3_000,
  }));
  const event = (kind: string, slot: string, atMs: number) => ({ kind, slot, atMs, data: {} });
  const events = [
    { atMs: -900, kind: 'cluster-created', data: { bootstrap: 0, peers: 0, programs: 'app=250' } },
    ...upTo(250).map((node) => event('program-ready', `app-${node}`, -1)),
    ...faults.map(({ atMs, kind, nodes, forMs }) => ({
      atMs,
      kind: 'fault-injected',
      data: { fault: String(atMs), kind, nodes: nodes[0], forMs },
    })),
    ...faults.map(({ atMs, nodes }) => event('program-stopped', nodes[0]!, atMs)),
    ...faults.map(({ atMs, nodes, forMs }) => event('program-ready', nodes[0]!, atMs + forMs)),
  ] as RunEvent[];
  function* samples() {
    for (const second of upTo(100)) {
      for (const node of upTo(250)) {
        const metrics = {
          score: node === 250 && second === 50 ? 100 : 10,
          // The counter starts again after a minute.
          sentBytes: (second % 60) * 500,
          ...Object.fromEntries(upTo(8).map((at) => [`own${at}`, node + ((second * at) % 37)])),
        };
        yield {
          atMs: second * 1_000,
          slot: `app-${node}`,
          group: 'app',
          generation: 1,
          state: 'serving',
          metrics,
          torrents: [],
        };
      }
    }
  }
  const more = { faults, logs: ['app-1'] };
  const study = madeUpStudy({ a: [runWith(0.8, more)], b: [runWith(0.6, more)] }, fields);
  const variants = study.variants.map((variant) => ({
    ...variant,
    example: { run: variant.runs[0]!, samples, events: () => events },
  }));
  const html = renderReport({ ...study, variants });

  test('is small, and starts with the messages', () => {
    expect(Buffer.byteLength(html)).toBeLessThan(500_000);
    expect(html).not.toMatch(/NaN|Infinity|undefined/);
    expect(html.match(/(?<=<h2>)[^<]*/)![0]).toBe('Nodes that have the message');
    expect(html).toMatch(/Reach over the run.*Delay over the run.*Delay by region.*What each node did/);
  });

  test('has rows only for nodes to which something happened', () => {
    expect(html).toContain('app-2: down');
    expect(html).not.toContain('app-1: runs');
    expect(html).toContain('Nothing happened to 150 of the 250 nodes. Only 30 of 100 rows');
  });

  test('draws the median of the nodes, in a band that keeps the spike of one', () => {
    const figure = sectionOf(html, 'over-time-score');
    expect(figure.match(/(?<=curve trace" d=")[^"]*/g)).toEqual(Array(2).fill('M1 90.0 100 90.0h0'));
    expect(figure).toMatch(/class="band" d="[^"]* 50 0.0 /);
  });

  test('draws traffic as a rate', () => {
    const figure = sectionOf(html, 'over-time-sent-bytes');
    expect(figure).toContain('500 B/s');
    expect(figure).toContain('d="M2 0.0 59 0.0h0M61 0.0 100 0.0h0"');
  });
});

test('a curve ends at the median reach, which counts a run without any delivery', () => {
  const silent = runWith(0);
  silent.messages!.curve = [];
  const html = renderReport(madeUpStudy({ a: [silent, runWith(0.6), runWith(0.8)], b: [] }, fields));
  expect(sectionOf(html, 'messages')).toMatch(/logarithmic.*a: reach 60 %.*b: no result.*V40H100"/);
  expect(/curve trace" d="(.*?)"/.exec(sectionOf(html, 'messages-delay'))![1]!.match(/M/g)).toHaveLength(2);
});

test('a time among the missing deliveries is not reached', () => {
  const [partial, full] = [runWith(0.8), runWith(1, { metrics: { reach: 1, delayP99: 500 } })];
  const studies: Record<string, RunRecord[]>[] = [{ a: [partial] }, { a: [partial], b: [full] }];
  for (const variants of studies) {
    const html = renderReport(madeUpStudy(variants, { ...fields, measure: ['delayP99'] }));
    expect(html).toMatch(/Delay, p99( by variant)?: not reached/);
    expect(html).not.toMatch(/unfinished/i);
  }
  expect(describeFinding('delayP99', { reason: { kind: 'no-value' } })).toBe('not reached');
});

test('only a long tail of positive values gets a logarithmic axis', () => {
  expect(distributionScaleOf([[1, 20, 100]], 'ms').isLogarithmic).toBeUndefined();
  expect(distributionScaleOf([[-1, 20, 8_000]], 'ms').isLogarithmic).toBeUndefined();
  const scale = distributionScaleOf([[0, 1, 20, 30, 8_000]], 'ms');
  expect([0, 10, 100].map((ms) => position(scale, ms))).toEqual([0, 25, 50]);
});

test('the plot of reach has a gap where no message was sent', () => {
  const run = runWith(1);
  const stretchesIn = (messages: MessageSummary) => {
    const section = sectionOf(
      renderReport(madeUpStudy({ a: [{ ...run, messages }] }, fields)),
      'messages-reach',
    );
    return /class="curve trace"[^>]* d="([^"]*)"/.exec(section)![1]!.match(/M/g)!.length;
  };
  const overTime = run.messages!.overTime.filter(({ atMs }) => atMs < 30_000 || atMs > 40_000);
  expect([stretchesIn(run.messages!), stretchesIn({ ...run.messages!, overTime })]).toEqual([1, 2]);
});
