/**
 * Compares Skep's verdicts with a plain model of rules 1, 3 and 4 of docs/reference/verdicts.md. The model sees the whole
 * history. Skep sees only what real agents would send: one report per sample, and the crossings.
 */

import { type NodeView, Scenario } from '@skep/contract';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FaultLog } from '../../experiments/src/evidence/fault-log.ts';
import { watchesOf } from '../../experiments/src/judge/metrics/crossings.ts';
import { Audit } from '../../experiments/src/record/audit.ts';
import { NodeValues } from '../../experiments/src/record/node-values.ts';
import { type Sources, sampleOf } from '../../experiments/src/record/sampled-metrics.ts';
import { judgedMetric } from '../../experiments/src/testing/judged-metric.ts';
import { watchMetrics } from '../../node-agent/src/basics/metric-watch.ts';

const END_MS = 20_000;
/** Samples are at whole seconds. Steps are at the other multiples of this time. */
const TICK_MS = 100;

type Action = number | 'null' | 'crash' | 'start' | 'pause' | 'resume' | 'finish' | 'leave';
interface Node {
  life: 'running' | 'crashed' | 'paused' | 'finished' | 'left';
  value: number | undefined;
  starts: number;
  hadValue: boolean;
}

/** What happens to a node. An action that is impossible in its state does nothing. */
function act(node: Node, action: Action): Node {
  const { life, starts } = node;
  if (life === 'left') return node;
  if (action === 'leave') return { ...node, life: 'left' };
  if (action === 'crash') return { ...node, life: 'crashed' };
  if (action === 'start') return { life: 'running', value: undefined, starts: starts + 1, hadValue: false };
  if (action === 'resume') return life === 'paused' ? { ...node, life: 'running' } : node;
  if (life !== 'running') return node;
  if (action === 'pause' || action === 'finish')
    return { ...node, life: action === 'pause' ? 'paused' : 'finished' };
  return action === 'null' ? { ...node, value: undefined } : { ...node, value: action, hadValue: true };
}

const actions = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom<Action>(0, 1, 1, 2, 2, 3) },
  {
    weight: 3,
    arbitrary: fc.constantFrom<Action>(
      'null',
      'crash',
      'start',
      'start',
      'pause',
      'resume',
      'finish',
      'leave',
    ),
  },
);
const steps = fc.uniqueArray(
  fc.record({
    tick: fc.integer({ min: 1, max: END_MS / TICK_MS }).filter((tick) => tick % 10 !== 0),
    node: fc.nat(2),
    action: actions,
  }),
  { selector: ({ tick }) => tick, maxLength: 14 },
);
const cases = fc.record({
  first: fc.array(fc.constantFrom<Action>(1, 1, 2, 2, 'null'), { minLength: 1, maxLength: 3 }),
  steps,
  combination: fc.constantFrom('', '', 'min', 'max', 'sum', 'distinct'),
  bounds: fc.constantFrom([1, 9], [0, 2], [1, 2], [2, 4], [3, 9], [0, 0], [1, 1]),
  holds: fc.constantFrom('always', 'always', 'never', 'atEnd', 'within'),
  window: fc.constantFrom([0, END_MS], [0, END_MS], [4_000, END_MS], [3_000, 15_000]),
  /** Moves the end of a short window between two samples, for `atEnd` and `within`. */
  endsLate: fc.boolean(),
  isIgnoring: fc.boolean(),
  hasOnlyFlags: fc.constantFrom(false, false, true),
});
type Case = typeof cases extends fc.Arbitrary<infer T> ? T : never;

/** The state of all nodes at each tick. */
function historyOf({ first, steps, hasOnlyFlags }: Case): Node[][] {
  const apply = (node: Node, action: Action) =>
    act(node, hasOnlyFlags && typeof action === 'number' ? action % 2 : action);
  const history = [
    first.map((action) => apply({ life: 'running', value: undefined, starts: 1, hadValue: false }, action)),
  ];
  for (let tick = 1; tick <= END_MS / TICK_MS; tick++) {
    const step = steps.find((each) => each.tick === tick);
    history.push(history.at(-1)!.map((node, at) => (step?.node === at ? apply(node, step.action) : node)));
  }
  return history;
}

const judgesOneMoment = ({ holds }: Case) => holds === 'atEnd' || holds === 'within';

function windowOf(given: Case): [number, number] {
  const [fromMs, untilMs] = given.window;
  return [fromMs, untilMs + (given.endsLate && untilMs < END_MS && judgesOneMoment(given) ? 900 : 0)];
}

/** The actions between the last sample and the end of the window. */
const lateActions = (given: Case) =>
  given.steps
    .filter(({ tick }) => tick * TICK_MS > given.window[1] && tick * TICK_MS <= windowOf(given)[1])
    .map(({ action }) => action);

/** Undefined if samples at whole seconds cannot tell: a gap is close to 5 s, or a fault is among the late actions. */
function model(given: Case): boolean | undefined {
  const { combination, bounds, holds, isIgnoring } = given;
  const window = windowOf(given);
  const ticks = historyOf(given).slice(window[0]! / TICK_MS, window[1]! / TICK_MS + 1);
  const samples = ticks.filter((_, at) => at % 10 === 0);
  const isHere = ({ life }: Node) => life === 'running' || life === 'finished';
  const firstValueAt = historyOf(given).findIndex((nodes) =>
    nodes.some((node) => isHere(node) && node.value !== undefined),
  );
  const beforeFirstValue = new Set(
    ticks.slice(0, firstValueAt < 0 ? Infinity : Math.max(0, firstValueAt - window[0]! / TICK_MS)),
  );
  const fits = (nodes: Node[]) => {
    const values = nodes.flatMap(({ value }) => value ?? []);
    const sum = values.reduce((all, value) => all + value, 0);
    const combined = {
      '': undefined,
      min: Math.min(...values),
      max: Math.max(...values),
      sum,
      distinct: new Set(values).size,
    }[combination];
    const judged =
      combined === undefined || (values.length === 0 && combination !== 'sum') ? values : [combined];
    return judged.every((value) => (value >= bounds[0]! && value <= bounds[1]!) !== (holds === 'never'));
  };
  const areEnough = (nodes: Node[], has: (node: Node) => boolean) =>
    nodes.some(has) && (isIgnoring || nodes.every(has));
  const passesAt = (all: Node[]) => {
    const nodes = all.filter(isHere);
    return areEnough(nodes, ({ value }) => value !== undefined) && fits(nodes);
  };
  if (lateActions(given).some((action) => typeof action !== 'number' && action !== 'null')) return undefined;
  const end = ticks.at(-1)!;
  if (holds === 'atEnd') return passesAt(end);
  // A node that is back at a later sample owes its value. The sample at the deadline itself comes too late.
  const timely = samples.filter((_, at) => window[0]! + 1_000 * at < window[1]!);
  const hasNoReturn = (nodes: Node[], at: number) =>
    timely.slice(at).every((later) => later.every((node, index) => !isHere(node) || isHere(nodes[index]!)));
  if (holds === 'within')
    return passesAt(end) || samples.some((nodes, at) => passesAt(nodes) && hasNoReturn(nodes, at));
  const firstNonFlag = historyOf(given).findIndex((nodes) =>
    nodes.some((node) => isHere(node) && node.value! > 1),
  );
  const flagTicks =
    firstNonFlag < 0 ? ticks : ticks.slice(0, Math.max(0, firstNonFlag - window[0]! / TICK_MS));
  const seen = combination === 'sum' ? [...flagTicks, ...samples] : ticks;
  if (!seen.every((nodes) => beforeFirstValue.has(nodes) || fits(nodes.filter(isHere)))) return false;
  if (!areEnough(ticks.at(-1)!.filter(isHere), ({ hadValue }) => hadValue)) return false;
  const gapsMs = given.first.flatMap((_, at) => {
    const lacks = ticks.map((nodes) =>
      isHere(nodes[at]!) && nodes[at]!.hadValue && nodes[at]!.value === undefined ? 'x' : ' ',
    );
    return lacks
      .join('')
      .split(' ')
      .map(({ length }) => length * TICK_MS);
  });
  const longestMs = isIgnoring ? 0 : Math.max(...gapsMs);
  return longestMs <= 5_000 ? true : longestMs > 7_000 ? false : undefined;
}

const states = {
  running: 'ready',
  crashed: 'stopped',
  paused: 'paused',
  finished: 'exited',
  left: 'stopped',
};

function skep(given: Case) {
  const { combination, bounds, holds, isIgnoring } = given;
  const [fromMs, untilMs] = windowOf(given);
  // A real sample ends a little after it is due, so the last one falls outside of the window.
  const lagMs = judgesOneMoment(given) ? 10 : 0;
  const times =
    holds === 'within'
      ? { within: `${untilMs - fromMs}ms` }
      : { holds, ...(untilMs < END_MS && { until: `${untilMs}ms` }) };
  const metric = `app.x${combination && '.'}${combination}`;
  const plan = Scenario.parse({
    name: 'model',
    for: '20s',
    cluster: { groups: { app: { count: given.first.length, command: 'app' } } },
    expect: {
      metrics: [
        {
          metric,
          atLeast: bounds[0],
          atMost: bounds[1],
          from: `${fromMs}ms`,
          ...times,
          ...(isIgnoring && { missing: 'ignore' }),
        },
      ],
    },
  });
  const judged = judgedMetric(plan.expect.metrics![0]!);
  const faults = new FaultLog();
  const nodeValues = new NodeValues(plan, new Audit(plan, faults), faults);
  let atMs = 0;
  const watches = given.first.map((_, at) =>
    watchMetrics(watchesOf(plan.expect.metrics!), { now: () => atMs }, ({ kind, data }) => {
      if (kind === 'metric-crossed') nodeValues.trackCrossing({ ...data, slot: `app-${at + 1}`, atMs });
    }),
  );
  for (const nodes of historyOf(given)) {
    const views = nodes.map(({ life, value, starts }, at) => {
      const [slot, metrics] = [`app-${at + 1}`, value === undefined ? {} : { x: value }];
      watches[at]!(
        life === 'running' || life === 'finished' ? (metrics as Record<string, number>) : {},
        starts,
      );
      if (life === 'left') nodeValues.trackDeparture(slot, atMs);
      return {
        slot,
        group: 'app',
        state: 'serving',
        generation: 1,
        heardAgoMs: lagMs,
        program: { state: states[life], starts, metrics },
      };
    });
    if (atMs % 1_000 === 0) {
      nodeValues.update(views as unknown as NodeView[], atMs + lagMs);
      judged.sample(sampleOf({ nodeValues, downloads: [], faults } as unknown as Sources, atMs + lagMs));
    }
    atMs += TICK_MS;
  }
  return judged.outcome();
}

it('judges histories of values, gaps, crashes and restarts as the rules say', () => {
  const counts = { passed: 0, failed: 0 };
  const property = fc.property(cases, (given) => {
    fc.pre(given.combination !== 'distinct' || judgesOneMoment(given));
    const passes = model(given);
    fc.pre(passes !== undefined);
    const { outcome, detail, reason } = skep(given);
    // The agents report only the changes between 0 and 1 for a sum, so other values leave `always` open.
    if (reason?.kind === 'unknown' && reason.why === 'sampled-sum' && passes && !given.hasOnlyFlags) return;
    const hasFinished = historyOf(given).some((nodes) => nodes.some(({ life }) => life === 'finished'));
    if (
      reason?.kind === 'unknown' &&
      reason.why === 'finished-nodes' &&
      hasFinished &&
      given.combination === 'sum'
    ) {
      // Only the last value of a finished program keeps the sum up. That is no pass, and metrics.test.ts has the case.
      if (passes) return;
    }
    const needsReports = given.combination === 'sum' || given.combination === 'distinct';
    // Reports do not say when a value changed, so Skep may have no answer. But it must never give the wrong one.
    if (outcome === 'not-judged' && lateActions(given).some((action) => needsReports || action === 'null'))
      return;
    expect(outcome, detail).toBe(passes ? 'passed' : 'failed');
    counts[passes ? 'passed' : 'failed'] += 1;
  });
  fc.assert(property, { numRuns: Number(process.env.SKEP_VERDICT_RUNS ?? 3_000) });
  expect(Math.min(counts.passed, counts.failed)).toBeGreaterThan(500);
});

it.each([
  ['sum', 3, 'atEnd', 'not-judged'],
  ['sum', 2, 'atEnd', 'passed'],
  ['sum', 3, 'within', 'passed'],
  ['', 3, 'atEnd', 'failed'],
  ['', 'null', 'atEnd', 'not-judged'],
] as const)(
  'judges "%s" when a value becomes %s just before the deadline of %s',
  (combination, action, holds, outcome) => {
    const given: Case = {
      combination,
      holds,
      first: [1],
      bounds: [1, 2],
      steps: [{ tick: 152, node: 0, action }],
      window: [3_000, 15_000],
      endsLate: true,
      isIgnoring: false,
      hasOnlyFlags: false,
    };
    expect(skep(given).outcome).toBe(outcome);
  },
);
