/**
 * Compares Skep's verdicts with a plain model of rule 2 of docs/reference/verdicts.md, and of `grows`. The model knows
 * when each program printed. Skep sees only one report per second, each of them late. All values are inside their
 * bounds, so only their age can fail a run.
 */

import { type NodeView, Scenario } from '@skep/contract';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FaultLog } from '../../experiments/src/evidence/fault-log.ts';
import { Audit } from '../../experiments/src/record/audit.ts';
import { NodeValues } from '../../experiments/src/record/node-values.ts';
import { type Sources, sampleOf } from '../../experiments/src/record/sampled-metrics.ts';
import { judgedMetric } from '../../experiments/src/testing/judged-metric.ts';

const END_MS = 40_000;
const MAX_AGE_MS = 5_000;
/** Skep learns of a print up to this much later, so the model gives no answer this close to a limit. */
const MARGIN_MS = 2_000;

const time = (min: number, max: number) => fc.integer({ min, max });
const programs = fc.record({
  /** It prints once per second at this offset, and its agent reports at that one. */
  printsAtMs: time(0, 999),
  reportsAtMs: time(0, 999),
  /** It prints nothing for this time. */
  gap: fc.option(fc.record({ fromMs: time(2_000, END_MS), forMs: time(0, END_MS) }), {
    freq: 2,
    nil: undefined,
  }),
  exitsAtMs: fc.oneof(
    { weight: 4, arbitrary: fc.constant(Infinity) },
    { weight: 1, arbitrary: time(2_000, 36_000) },
  ),
});
const cases = fc.record({
  programs: fc.array(programs, { minLength: 1, maxLength: 2 }),
  fault: fc.record({ atMs: time(1_000, 10_000), forMs: fc.oneof(fc.constant(0), time(1, 10_000)) }),
  kind: fc.constantFrom('atEnd', 'always', 'until', 'recovery', 'grows'),
  /** The time from the end of the fault to the deadline. */
  delayMs: time(1, 12_000),
  isIgnoring: fc.constantFrom(false, false, false, true),
});
type Case = typeof cases extends fc.Arbitrary<infer T> ? T : never;
type Program = Case['programs'][number];

function printsOf({ printsAtMs, gap, exitsAtMs }: Program): number[] {
  const all = Array.from({ length: END_MS / 1_000 + 3 }, (_, second) => (second - 2) * 1_000 + printsAtMs);
  return all.filter(
    (atMs) => atMs < exitsAtMs && !(gap && atMs >= gap.fromMs && atMs < gap.fromMs + gap.forMs),
  );
}

/** Whether the values of a program are current at this time. Undefined if it is too close to tell. */
function isCurrent(program: Program, faultEndMs: number, atMs: number): boolean | undefined {
  const prints = printsOf(program);
  const lastMs = prints.findLast((each) => each <= atMs)!;
  const nextMs = prints.find((each) => each > atMs) ?? Infinity;
  if (program.exitsAtMs <= atMs - MARGIN_MS) return lastMs >= faultEndMs;
  const endsSilence = prints
    .filter((each) => each <= atMs - MARGIN_MS)
    .every((each) => atMs - each > MAX_AGE_MS);
  if (endsSilence && atMs - lastMs < MARGIN_MS) return undefined;
  if (lastMs >= faultEndMs && atMs - lastMs <= MAX_AGE_MS) return true;
  if (lastMs < faultEndMs && nextMs - faultEndMs <= MAX_AGE_MS) return true;
  const isNear =
    Math.min(nextMs, END_MS + MARGIN_MS) - Math.max(lastMs, faultEndMs) < MAX_AGE_MS + 2 * MARGIN_MS;
  const endsSoon = program.exitsAtMs < atMs + MAX_AGE_MS + MARGIN_MS || nextMs - atMs < MARGIN_MS;
  return isNear || endsSoon ? undefined : false;
}

/** The counter rises with each print. After the deadline, it must never stand still for more than the max age. */
function keepsRising(program: Program, faultEndMs: number, dueMs: number): boolean | undefined {
  const prints = printsOf(program).filter((atMs) => atMs >= faultEndMs && atMs <= END_MS);
  if (!(prints[1]! <= dueMs)) return false;
  // Skep may see the last two prints of a program in one report, or see its exit late.
  if (program.exitsAtMs < END_MS && (prints.length < 4 || program.gap)) return undefined;
  const gaps = prints.map((atMs, at) => ({
    atMs,
    untilMs: prints[at + 1] ?? (program.exitsAtMs < END_MS ? atMs : END_MS),
  }));
  const late = gaps.filter(({ untilMs }) => untilMs > dueMs - MARGIN_MS);
  if (late.some(({ atMs, untilMs }) => untilMs - atMs > MAX_AGE_MS + 2 * MARGIN_MS && untilMs > dueMs))
    return false;
  const isClear = late.every(({ atMs, untilMs }) => untilMs - atMs < MAX_AGE_MS - MARGIN_MS);
  return isClear && prints[1]! < dueMs - MARGIN_MS ? true : undefined;
}

const delayOf = ({ kind, delayMs }: Case) => (kind === 'grows' ? Math.max(5_000, delayMs) : delayMs);

function model(given: Case): boolean | undefined {
  const { programs, fault, kind, isIgnoring } = given;
  const faultEndMs = fault.atMs + fault.forMs;
  const dueMs = faultEndMs + delayOf(given);
  if (isIgnoring && kind !== 'grows') return true;
  const answers = programs.flatMap((program) => {
    if (kind === 'grows') return keepsRising(program, faultEndMs, dueMs);
    const times = { atEnd: [END_MS], always: [END_MS], until: [dueMs], recovery: [dueMs, END_MS] }[kind];
    // A recovery sees only that the program has finished by the end, and not when.
    const hasExited = kind === 'recovery' && program.exitsAtMs < Infinity;
    return times.map((atMs) =>
      hasExited && atMs === dueMs ? undefined : isCurrent(program, faultEndMs, atMs),
    );
  });
  if (answers.includes(false)) return false;
  return answers.includes(undefined) ? undefined : true;
}

function skep(given: Case) {
  const { programs, fault, kind, isIgnoring } = given;
  const faultEndMs = fault.atMs + fault.forMs;
  const recovery = { from: 'lastFault', within: `${delayOf(given)}ms` };
  const fields = {
    atEnd: { atLeast: 0 },
    always: { atLeast: 0, holds: 'always' },
    until: { atLeast: 0, until: `${faultEndMs + given.delayMs}ms` },
    recovery: { atLeast: 0, ...recovery },
    grows: { grows: true, ...recovery },
  }[kind];
  const plan = Scenario.parse({
    name: 'model',
    cluster: { groups: { app: { count: programs.length, command: 'app' } } },
    timeline: [{ at: '1s', fault: { kind: 'crash', nodes: 'app-1' } }],
    expect: { metrics: [{ metric: 'app.x', ...fields, ...(isIgnoring && { missing: 'ignore' }) }] },
  });
  const judged = judgedMetric(plan.expect.metrics![0]!);
  const faults = new FaultLog();
  const nodeValues = new NodeValues(plan, new Audit(plan, faults), faults);
  for (let nowMs = 0; nowMs <= END_MS; nowMs += 1_000) {
    const views = programs.map((program, at) => {
      const heardAgoMs = 1_000 - program.reportsAtMs;
      const reportMs = nowMs - heardAgoMs;
      const prints = printsOf(program).filter((atMs) => atMs <= reportMs);
      const state = program.exitsAtMs <= reportMs ? 'exited' : 'ready';
      const status = {
        state,
        starts: 1,
        metrics: { x: prints.length },
        metricsAgeMs: reportMs - prints.at(-1)!,
      };
      return {
        slot: `app-${at + 1}`,
        group: 'app',
        state: 'serving',
        generation: 1,
        heardAgoMs,
        program: status,
      };
    });
    nodeValues.update(views as unknown as NodeView[], nowMs);
    const faultSpans = nowMs < fault.atMs ? [] : [{ ...fault, nodes: ['store-1'] }];
    judged.sample(
      sampleOf(
        { nodeValues, downloads: [], faults: { records: () => faultSpans } } as unknown as Sources,
        nowMs,
      ),
    );
  }
  return judged.outcome({ lastEndMs: faultEndMs, settleMs: 6_000 });
}

it('passes only on current values, and never fails a program that prints once per second', () => {
  const counts = { passed: 0, failed: 0 };
  const property = fc.property(cases, (given) => {
    const passes = model(given);
    fc.pre(passes !== undefined);
    const { outcome, detail } = skep(given);
    expect(outcome, detail).toBe(passes ? 'passed' : 'failed');
    counts[passes ? 'passed' : 'failed'] += 1;
  });
  fc.assert(property, { numRuns: Number(process.env.SKEP_VERDICT_RUNS ?? 1_000) });
  expect(Math.min(counts.passed, counts.failed)).toBeGreaterThan(150);
});

const steady = { printsAtMs: 0, reportsAtMs: 500, gap: undefined, exitsAtMs: Infinity };
const hangs = { ...steady, gap: { fromMs: 2_500, forMs: END_MS } };

it.each([
  [
    'atEnd',
    hangs,
    'only an old value on app-1 at 40 s (it last printed at 2 s, and the last fault ended at 3 s. It may hang.',
  ],
  ['always', { ...steady, exitsAtMs: 2_500 }, 'at 2 s, and the last fault ended at 3 s. It has exited.'],
  [
    'grows',
    hangs,
    'no recent rise on app-1 at 40 s (not met since 8 s), expected app.x to grow within 5s of the last fault’s end',
  ],
  ['grows', steady, 'it rose again after 1.5 s'],
] as const)('explains the outcome of %s', (kind, program, text) => {
  const fault = { atMs: 2_000, forMs: 1_000 };
  expect(skep({ programs: [program], fault, kind, delayMs: 5_000, isIgnoring: false }).detail).toContain(
    text,
  );
});
