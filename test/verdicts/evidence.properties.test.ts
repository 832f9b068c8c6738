/**
 * The rules for evidence must hold for every kind of figure, with and without a window. These properties compare two
 * views of one generated run, so they need no model of the rules.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MeasureEntry, RunRecord } from '@skep/contract';
import { readResultsFor } from '@skep/experiments/study';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { sized } from '../bug-search/soak/size.ts';
import { type ProgramScript, type ScriptedRun, scriptedRun, TICK_MS } from './scripted-run.ts';

const FOR_MS = 24_000;
const numRuns = Number(process.env.SKEP_VERDICT_RUNS ?? sized(12, 40));

const time = (minMs: number, maxMs: number) =>
  fc.integer({ min: minMs / TICK_MS, max: maxMs / TICK_MS }).map((ticks) => ticks * TICK_MS);
/** Undefined in all but one of `oneIn` cases. */
const sometimes = <T>(oneIn: number, arbitrary: fc.Arbitrary<T>) =>
  fc.oneof({ weight: oneIn - 1, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary });
const spans = fc.record({ fromMs: time(0, FOR_MS), forMs: fc.oneof(time(0, 12_000), fc.constant(Infinity)) });

const programs: fc.Arbitrary<ProgramScript> = fc.record({
  offsetMs: time(0, 900),
  hang: sometimes(4, spans),
  slow: sometimes(4, spans),
  idle: sometimes(6, spans),
  exitsAtMs: sometimes(8, time(1_000, FOR_MS)),
  failsAtMs: sometimes(20, time(1_000, FOR_MS)),
});
const runs = fc.record({
  programs: fc.array(programs, { minLength: 2, maxLength: 3 }),
  crash: sometimes(2, fc.record({ atMs: time(1_000, 10_000), forMs: sometimes(2, time(500, 5_000)) })),
  /** The limit then ends the run before its last messages have had their time. */
  isCutShort: fc.constantFrom(false, false, true),
});
type Run = typeof runs extends fc.Arbitrary<infer T> ? T : never;

const windows = fc.oneof(
  fc.constant({}),
  fc.record({ fromMs: time(0, 12_000) }),
  fc
    .tuple(time(0, 10_000), time(1_000, 8_000))
    .map(([fromMs, forMs]) => ({ fromMs, untilMs: fromMs + forMs })),
);
type Window = Pick<MeasureEntry, 'fromMs' | 'untilMs'>;
const written = ({ fromMs, untilMs }: Window) => ({
  ...(fromMs !== undefined && { from: `${fromMs}ms` }),
  ...(untilMs !== undefined && { until: `${untilMs}ms` }),
});

/** No value that a script can produce is within 1 % of the bound of a percentile. */
const kinds = [
  { metric: 'app.lagMs', atMost: '200ms' },
  { metric: 'app.lagMs', atMost: '200ms', holds: 'always' },
  { metric: 'app.lagMs.mean', atMost: '200ms' },
  { metric: 'app.getMs.p95', atMost: '200ms' },
  { metric: 'app.getMs.p95', atMost: '200ms', of: 'app-1' },
  { metric: 'app.getMs.mean', atMost: '200ms' },
  { metric: 'app.getMs.count', atLeast: 20 },
  { metric: 'reach', atLeast: '90%' },
  { metric: 'delayP90', atMost: '200ms' },
  { metric: 'serving', atLeast: 2 },
];

function perform({ programs, crash, isCutShort }: Run, fields: object): Promise<ScriptedRun> {
  const fault = crash && { kind: 'crash', nodes: 'app-1', ...(crash.forMs && { for: `${crash.forMs}ms` }) };
  return scriptedRun(programs, {
    messages: { nodes: 'app', within: '2s' },
    timeline: crash ? [{ at: `${crash.atMs}ms`, fault }] : [],
    for: `${FOR_MS}ms`,
    limit: isCutShort ? `${FOR_MS}ms` : '40s',
    ...fields,
  });
}

async function judged(run: Run, expectation: { metric: string }) {
  const { record } = await perform(run, { expect: { metrics: [expectation] } });
  expect(record.problem ?? '').not.toContain('Unexpected error');
  const { outcome, detail } = record.expectations.find((each) => each.expectation === expectation.metric)!;
  return { outcome, detail, verdict: record.verdict };
}

describe.each(kinds)('%j', (kind) => {
  it('has the same outcome for a window over the whole run as without a window', async () => {
    const outcomes = new Set<string>();
    const property = fc.asyncProperty(runs, async (run) => {
      const whole = await judged(run, kind);
      const windowed = await judged(run, { ...kind, ...written({ fromMs: 0 }) });
      expect(windowed.outcome, `${whole.detail} | ${windowed.detail}`).toBe(whole.outcome);
      outcomes.add(whole.outcome);
    });
    await fc.assert(property, { numRuns });
    expect([...outcomes]).toEqual(expect.arrayContaining(['passed', 'failed']));
  });

  /** A run waits for a silent node. So a loss ends in time or never, and both runs have the same length. */
  const losses = fc.oneof(
    fc.record({
      lostReports: fc.record({
        fromMs: time(1_000, 12_000),
        forMs: fc.oneof(time(5_500, 9_000), fc.constant(Infinity)),
      }),
    }),
    fc.record({
      lostRows: fc.record({
        fromMs: time(0, 12_000),
        forMs: time(500, 12_000),
        how: fc.constantFrom('dropped', 'lost'),
      }),
    }),
  );

  it('never turns from a failure into a pass when reports or rows are lost', async () => {
    let failures = 0;
    const property = fc.asyncProperty(runs, windows, losses, fc.nat(1), async (run, window, loss, node) => {
      const expectation = { ...kind, ...written(window) };
      const whole = await judged(run, expectation);
      if (whole.outcome !== 'failed') return;
      failures += 1;
      const programs = run.programs.with(node, { ...run.programs[node]!, ...loss });
      const lossy = await judged({ ...run, programs }, expectation);
      expect(lossy.verdict, `${whole.detail} | ${lossy.detail}`).not.toBe('passed');
    });
    await fc.assert(property, { numRuns: 2 * numRuns });
    expect(failures).toBeGreaterThan(numRuns / 20);
  });
});

describe('a finished bundle', () => {
  const bundle = mkdtempSync(join(tmpdir(), 'skep-evidence-'));
  afterAll(() => rmSync(bundle, { recursive: true }));

  /** The value and the coverage of the one figure that has a label. */
  const figureIn = (record: RunRecord | undefined, name: string) => ({
    value: record?.metrics[name],
    coverage: record?.metrics[name] === undefined ? undefined : record.coverage?.[name],
  });

  /** Saves the run without its figures, and computes one again. Undefined if that has no value. */
  function askAgain({ scenario, record, tables }: ScriptedRun, entry: MeasureEntry): RunRecord | undefined {
    const saved = JSON.stringify({ ...record, metrics: {}, coverage: undefined });
    const files = { 'scenario.yaml': scenario, 'run.json': saved, 'observations.csv': '', ...tables };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(bundle, name), text);
    try {
      return readResultsFor(bundle, [entry]).variants[0]!.runs[0];
    } catch (error) {
      expect(error).toMatchObject({ code: 'no-data' });
      return undefined;
    }
  }

  const ofNodes = ['app.lagMs', 'app.lagMs.max', 'app.lagMs.mean'] as const;
  const ofEvents = ['app.getMs.p95', 'app.getMs.mean', 'app.getMs.count', 'reach', 'delayP90'] as const;
  const lostRows = sometimes(
    3,
    spans.map((span) => ({ ...span, how: 'dropped' as const })),
  );

  it.each([...ofNodes, ...ofEvents])('gives the same %s as its run did', async (metric) => {
    let values = 0;
    const parts = ofNodes.some((each) => each === metric) ? fc.constant({}) : windows;
    const property = fc.asyncProperty(runs, parts, lostRows, async (run, window, lost) => {
      const programs = run.programs.with(0, { ...run.programs[0]!, lostRows: lost });
      const measure = [{ metric, ...written(window), label: 'It' }];
      const result = await perform({ ...run, programs }, { measure });
      if (result.record.verdict === 'inconclusive') return;
      const [name] = Object.keys(result.record.labels!);
      const figure = figureIn(result.record, name!);
      expect(figureIn(askAgain(result, { metric, ...window }), name!)).toEqual(figure);
      if (figure.value !== undefined) values += 1;
    });
    await fc.assert(property, { numRuns });
    expect(values).toBeGreaterThan(numRuns / 5);
  });
});
