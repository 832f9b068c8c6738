/** Compares the checks of a workload with their definitions, on small histories. */
import { differenceOf, type HistoryEntry, makeValue } from '@skep/contract/study/history';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { findAnomaly, findDisorder, replay, staleReads } from './checks.ts';

const VALUES = 4;
const timing = { beganMs: fc.nat(12), tookMs: fc.nat(6), clockErrorMs: fc.constantFrom(0, 0, 1) };
const adds = fc.array(fc.record({ ...timing, isAcknowledged: fc.boolean() }), {
  minLength: 1,
  maxLength: VALUES,
});
const prefixes = fc.nat(VALUES).map((length) => Array.from({ length }, (_, at) => at));
const lists = fc.oneof(prefixes, fc.shuffledSubarray([0, 1, 2]), fc.array(fc.nat(2), { maxLength: 3 }));
const reads = fc.array(fc.record({ ...timing, node: fc.nat(1), list: lists }), { maxLength: 4 });

type Adds = typeof adds extends fc.Arbitrary<infer T> ? T : never;
type Reads = typeof reads extends fc.Arbitrary<infer T> ? T : never;
const nameOf = (number: number) => makeValue('v', 0, number);

/** Encodes the reads as the nodes do. */
function historyOf(adds: Adds, reads: Reads, keepsOrder: boolean): HistoryEntry[] {
  const common = ({ beganMs, tookMs, clockErrorMs }: Adds[number] | Reads[number]) => {
    return { beganMs, endedMs: beganMs + tookMs, clockErrorMs, output: '' };
  };
  const previous = [new Set<string>(), new Set<string>()];
  return [
    ...adds.map((add, at): HistoryEntry => {
      return {
        kind: 'add',
        slot: 'a-1',
        value: nameOf(at),
        code: add.isAcknowledged ? 0 : 1,
        ...common(add),
      };
    }),
    ...reads.map((read): HistoryEntry => {
      const values = read.list.map(nameOf);
      const difference = differenceOf(previous[read.node]!, values, keepsOrder);
      previous[read.node] = new Set(values);
      return { kind: 'read', slot: `a-${read.node + 1}`, code: 0, ...common(read), ...difference };
    }),
  ];
}

interface Step {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly adds?: number;
  readonly list?: readonly number[];
}

function stepsOf(adds: Adds, reads: Reads): Step[] {
  const span = ({ beganMs, tookMs, clockErrorMs }: Adds[number] | Reads[number]) => {
    return { fromMs: beganMs - clockErrorMs, untilMs: beganMs + tookMs + clockErrorMs };
  };
  return [
    ...adds.map((add, at) => ({ ...span(add), adds: at, ...(!add.isAcknowledged && { untilMs: Infinity }) })),
    ...reads.map((read) => ({ ...span(read), list: read.list })),
  ];
}

/** Tries every order that agrees with the times. An add with an unknown result can come last, where no read sees it. */
function hasOrder(steps: readonly Step[], set: readonly number[] = []): boolean {
  const canBeNext = (step: Step) => steps.every((other) => other.untilMs >= step.fromMs);
  const fits = ({ list }: Step) =>
    list === undefined || [...new Set(list)].sort().join() === set.toSorted().join();
  return (
    steps.length === 0 ||
    steps.some(
      (step, at) =>
        canBeNext(step) && fits(step) && hasOrder(steps.toSpliced(at, 1), set.concat(step.adds ?? [])),
    )
  );
}

it('finds an anomaly exactly if a search finds no linearization', () => {
  const kinds = new Map<string, number>();
  const property = fc.property(adds, reads, fc.boolean(), (adds, reads, keepsOrder) => {
    const anomaly = findAnomaly(historyOf(adds, reads, keepsOrder));
    expect(anomaly === undefined).toBe(hasOrder(stepsOf(adds, reads)));
    if (anomaly !== undefined) expect(anomaly.value).toBeDefined();
    kinds.set(anomaly?.kind ?? 'none', (kinds.get(anomaly?.kind ?? 'none') ?? 0) + 1);
  });
  fc.assert(property, { numRuns: 20_000 });
  expect([...kinds.keys()].sort()).toEqual(['early', 'fork', 'none', 'overtaken', 'stale']);
  expect(kinds.get('none')).toBeGreaterThan(2_000);
});

it('counts the reads that lack a value which was acknowledged before them', () => {
  const property = fc.property(adds, reads, (adds, reads) => {
    const steps = stepsOf(adds, reads);
    const stale = steps.filter(({ list, fromMs }) =>
      steps.some((add) => list && add.adds !== undefined && add.untilMs < fromMs && !list.includes(add.adds)),
    );
    expect(staleReads(historyOf(adds, reads, false))).toHaveLength(stale.length);
  });
  fc.assert(property, { numRuns: 5_000 });
});

it('finds a disorder exactly if a read repeats a value, or if neither of two reads begins the other', () => {
  const property = fc.property(reads, (reads) => {
    const all = reads.map(({ list }) => list);
    const agree = (one: number[], other: number[]) =>
      one.every((value, at) => (other[at] ?? value) === value);
    const isOrdered = all.every(
      (one) => new Set(one).size === one.length && all.every((other) => agree(one, other)),
    );
    expect(findDisorder(historyOf([], reads, true)) === undefined).toBe(isOrdered);
  });
  fc.assert(property, { numRuns: 5_000 });
});

it.each([true, false])(
  'keeps a history short if each read has all values in a new order (%s)',
  (keepsOrder) => {
    const all = Array.from({ length: 1_000 }, (_, at) => at);
    const series = all.map((size) => {
      return {
        beganMs: size,
        tookMs: 0,
        clockErrorMs: 0 as const,
        node: 0,
        list: all.slice(0, size).reverse(),
      };
    });
    const history = historyOf([], series, keepsOrder);
    expect(JSON.stringify(history).length).toBeLessThan(200 * history.length);
    expect([...replay(history)].at(-1)!.values.size).toBe(999);
  },
);
