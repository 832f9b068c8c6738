/** The promises of docs/reference/verdicts.md, on whole runs. SKEP_VERDICT_RUNS sets the number of scenarios for each property. */
import { actionNames, faultKindNames, MetricExpectation, type RunRecord, WorkloadPlan } from '@skep/contract';
import { ScenarioError } from '@skep/experiments';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ScenarioForm } from '../../../contract/src/scenario/scenario.ts';
import { sized } from '../../bug-search/soak/size.ts';
import * as parts from './scenarios.ts';
import type { Bug } from './scripted-store.ts';
import { simulatedRun } from './simulated-run.ts';

const { examplesOf, workload, messages } = parts;
const numRuns = Number(process.env.SKEP_VERDICT_RUNS ?? sized(4, 15));
const timeout = 120_000 + numRuns * 10_000;

const failuresOf = ({ expectations }: RunRecord) =>
  expectations.filter(({ outcome }) => outcome === 'failed');
const reasonsOf = ({ problem, expectations }: RunRecord) =>
  JSON.stringify([problem, expectations.filter(({ outcome }) => outcome !== 'passed')]);

/** Skips a combination that Skep refuses, such as `from: lastFault` without a fault. */
const runIfValid: typeof simulatedRun = (fields, bug) =>
  simulatedRun(fields, bug).catch((error) => {
    fc.pre(!(error instanceof ScenarioError));
    throw error;
  });

const { holds, ...metricFields } = MetricExpectation.shape;

it.each([
  ['fault', parts.faults, faultKindNames],
  ['action', parts.actionsOn('store-2'), actionNames],
  ['field of a scenario', parts.options, Object.keys(ScenarioForm.shape)],
  ['field of a workload', parts.workloadOptions, Object.keys(WorkloadPlan.shape)],
  ['expectation', parts.expectations, Object.keys(ScenarioForm.shape.expect.unwrap().shape)],
  ['way to judge a metric', parts.metrics, [...Object.keys(metricFields), ...holds.unwrap().options]],
])('scenarios.ts has a row for each %s', (_, table, kinds) => {
  expect(Object.keys(table).toSorted()).toEqual(kinds.toSorted());
});

describe('a correct program', { timeout }, () => {
  const pause = { at: '4s', fault: { kind: 'pause', nodes: 'store-3', for: '1s' } };
  const withAll = (action: object) => ({
    workload,
    messages,
    recovery: '4s',
    timeline: [pause, { at: '10s', ...action }, { at: 'end', script: 'ping' }],
    expect: { metrics: examplesOf(parts.metrics) },
  });

  it.each(examplesOf(parts.actionsOn('store-2')))('passes everything after %j', async (action) => {
    const record = await simulatedRun(withAll(action));
    expect(record.verdict, reasonsOf(record)).toBe('passed');
  });

  it.each(parts.faultsWithoutEffect)('cannot pass after %j, which has no effect', async (fault) => {
    const record = await simulatedRun(withAll({ fault: { ...fault, nodes: 'store-2' } }));
    expect([record.verdict, failuresOf(record)]).toEqual(['inconclusive', []]);
  });

  it('owes no value while it starts', async () => {
    const timeline = [{ at: '7500ms', fault: { kind: 'restart', nodes: 'store-2', disk: 'keep' } }];
    const record = await simulatedRun({ timeline, expect: { metrics: [{ ...parts.noLag, until: '8s' }] } });
    expect(record.verdict, reasonsOf(record)).toBe('passed');
  });

  it('never fails', async () => {
    const actions = parts.someActions(['store-2', 'store-3']);
    const property = fc.asyncProperty(
      fc.tuple(
        parts.someOptions,
        actions,
        fc.subarray(parts.checks, { maxLength: 2 }),
        parts.someExpectations,
      ),
      async ([options, timeline, checks, expectations]) => {
        const record = await runIfValid({
          ...options,
          ...expectations,
          timeline: [...timeline, ...checks],
        });
        expect(failuresOf(record)).toEqual([]);
        expect(record.problem ?? '').not.toContain('Unexpected error');
      },
    );
    await fc.assert(property, { numRuns });
  });
});

interface Violation {
  readonly bug?: Bug;
  /** The name of the outcome that must fail. */
  readonly fails: string;
  readonly fields?: object;
  readonly timeline?: readonly object[];
  readonly metrics?: readonly object[];
}

const reset = { kind: 'reset', nodes: 'store-2' };

/** These are over before the random actions begin. */
const pastViolations: Violation[] = [
  { bug: 'counts an error', fails: 'store.errors', metrics: [parts.noErrors] },
  { bug: 'is slow', fails: 'store.getMs.p100', metrics: [parts.quickAtFirst] },
  { bug: 'crashes', fails: 'program' },
  { bug: 'invents a value', fails: 'integrity', fields: { workload } },
  { fails: 'script', timeline: [{ at: '2s', script: 'false' }] },
];

/** These last until the end, unless an action takes store-2 away. */
const lastingViolations: Violation[] = [
  { bug: 'loses values', fails: 'durable', fields: { workload } },
  {
    bug: 'ignores a full disk',
    fails: 'durable',
    fields: { workload },
    timeline: [{ at: '2s', fault: { kind: 'disk', nodes: 'store-2', full: true, for: '3s' } }],
  },
  { bug: 'falls behind', fails: 'store.lag', metrics: [parts.noLag] },
  { bug: 'drops messages', fails: 'messages', fields: { messages } },
  {
    bug: 'never reconnects',
    fails: 'store.serves',
    timeline: [
      { at: '2s', fault: reset },
      { at: '5s', fault: reset },
    ],
    metrics: [parts.servesAgain],
  },
];

const withViolation = fc
  .oneof(
    fc.tuple(
      fc.constantFrom(...pastViolations),
      parts.someActions(['store-2', 'store-3']),
      parts.someOptions,
    ),
    fc.tuple(fc.constantFrom(...lastingViolations), parts.someActions(['store-3']), parts.someOptions),
  )
  .map(([{ bug, fails, fields, timeline = [], metrics }, actions, options]) => ({
    bug,
    fails,
    scenario: {
      // Without an action, nothing else would keep the run going until the bug shows.
      ...(actions.length === 0 && { for: '5s' }),
      ...options,
      ...fields,
      timeline: [...timeline, ...actions],
      expect: { metrics },
    },
  }));

it('a violation stays a failure, whatever faults follow', { timeout }, async () => {
  const property = fc.asyncProperty(withViolation, async ({ bug, fails, scenario }) => {
    const record = await runIfValid(scenario, bug);
    // An action on a node that has left ends the run, before the final reads could show a loss.
    fc.pre(!record.problem?.includes('has no slot') || failuresOf(record).length > 0);
    expect(record.verdict, reasonsOf(record)).toBe('failed');
    expect(
      failuresOf(record)
        .map(({ expectation }) => expectation)
        .join(),
    ).toContain(fails);
  });
  await fc.assert(property, { numRuns });
});

it('a crash at any moment before the end of the recovery fails the run', { timeout }, async () => {
  const actions = parts.someActions(['store-2', 'store-3']).filter(({ length }) => length > 0);
  const property = fc.asyncProperty(
    fc.tuple(parts.someOptions, parts.someExpectations, actions, fc.nat(100)),
    async ([options, expectations, timeline, percent]) => {
      const scenario: Record<string, unknown> = { ...options, ...expectations, timeline };
      const { verdict, faults } = await runIfValid(scenario);
      fc.pre(verdict === 'passed' && faults.length > 0);
      const recoveryMs = Number.parseInt(String(scenario.recovery ?? '6s'), 10) * 1_000;
      const endMs = Math.max(...faults.map(({ atMs, forMs }) => atMs + forMs)) + recoveryMs;
      // Small numbers are the most frequent ones, and the last moments matter most.
      const crashMs = Math.round(endMs - ((endMs - 1_000) * percent) / 100);
      const record = await simulatedRun(scenario, `crashes after ${crashMs} ms`);
      expect(record.verdict, `${crashMs} ms: ${reasonsOf(record)}`).toBe('failed');
    },
  );
  await fc.assert(property, { numRuns });
});

it('a passing check changes no other outcome', { timeout }, async () => {
  const outcomesOf = ({ verdict, expectations }: RunRecord) => [
    verdict,
    ...expectations.flatMap(({ expectation, outcome }) =>
      expectation === 'check' ? [] : `${expectation} ${outcome}`,
    ),
  ];
  const property = fc.asyncProperty(
    fc.tuple(withViolation, fc.boolean(), fc.constantFrom(...parts.checks)),
    async ([{ bug, scenario }, hasBug, check]) => {
      const run = (timeline: object[]) => runIfValid({ ...scenario, timeline }, hasBug ? bug : undefined);
      expect(outcomesOf(await run([...scenario.timeline, check]))).toEqual(
        outcomesOf(await run(scenario.timeline)),
      );
    },
  );
  await fc.assert(property, { numRuns });
});

// Skep cannot tell this from `isLeader` with `atMost: 0`, which only the fault would have brought about.
it.each([
  ['failed', { kind: 'partition', for: '2s' }],
  ['inconclusive', parts.faultsWithoutEffect[0]!],
])('a value that was never within its bounds is %s after %j', async (verdict, fault) => {
  const timeline = [{ at: '2s', fault: { ...fault, nodes: 'store-3' } }];
  const record = await simulatedRun(
    { timeline, recovery: '4s', expect: { metrics: [parts.noLag] } },
    'lags behind',
  );
  expect(record.verdict, reasonsOf(record)).toBe(verdict);
});

it('a program that gives up at a fault cannot pass with its last values', async () => {
  const scenario = { timeline: [{ at: '2s', fault: reset }], expect: { metrics: [parts.noErrors] } };
  const record = await simulatedRun(scenario, 'gives up at a reset');
  expect([record.verdict, reasonsOf(record)]).toEqual([
    'inconclusive',
    expect.stringContaining('may have given up'),
  ]);
});

it('a crash during a check fails the run', async () => {
  const record = await simulatedRun({ timeline: [{ at: 'end', script: 'abort' }] });
  expect(record.verdict, reasonsOf(record)).toBe('failed');
});

describe('a quiet recovery', () => {
  const quiet = { workload: { ...workload, quietRecovery: true }, recovery: '4s' };

  describe.each(['never catches up', 'catches up at the next add'] as const)(
    'fails a store that %s',
    (bug) => {
      it.each([
        { kind: 'restart', disk: 'keep' },
        { kind: 'crash', for: '200ms' },
        { kind: 'stop', for: '3s' },
        { kind: 'pause', for: '3s' },
        { kind: 'partition', for: '3s' },
        { kind: 'custom', name: 'lock', start: 'lock', end: 'unlock', for: '3s' },
      ])('after a fault of the kind $kind', async (fault) => {
        const timeline = [{ at: '2s', fault: { ...fault, nodes: 'store-2' } }];
        const record = await simulatedRun({ ...quiet, timeline }, bug);
        expect(record.verdict, reasonsOf(record)).toBe('failed');
      });
    },
  );

  it('has adds without a fault', async () => {
    const { verdict, metrics } = await simulatedRun(quiet);
    expect([verdict, metrics.acknowledged! > 10]).toEqual(['passed', true]);
  });
});
