/**
 * Rule 4. A sample shows only the latest value of each node, so it can miss a short spike. The agents therefore report
 * each value that crosses a bound. Replaying these changes in order of time shows what happened between the samples.
 */
import type { MetricExpectation, OwnValue, Watches } from '@skep/contract';
import type { ValueChange } from '../../evidence/nodes.ts';
import { combine } from '../../figures/current-values.ts';
import type { Value } from '../../figures/measurement.ts';
import { type Criterion, criterionOf, isMet, mustAlwaysHold } from '../criterion.ts';
import type { Judgement } from '../reasons.ts';
import { breachWithoutNodes, findBreach } from '../rules.ts';

/** The times of two nodes' crossings can be wrong by this much, because their reports have different delays. */
const SUM_TOLERANCE_MS = 50;

/** Whether it is enough to know on which side of the bounds each node is. A mean, for example, needs exact values. */
function needsOnlySides({ metric: { source, statistic = 'max' }, holds }: Criterion): boolean {
  return source === 'nodes' && (statistic === 'min' || statistic === 'max') && holds !== 'onAverage';
}

/**
 * Whether the agents report each change between 0 and 1, for a sum such as that of `isLeader`. Samples mix reports of
 * different ages, so they would count two leaders that never led at the same time, and miss two that briefly did.
 */
export function countsFlags(criterion: Criterion): boolean {
  return criterion.metric.statistic === 'sum' && mustAlwaysHold(criterion);
}

export const fitsFlag = (value: OwnValue | undefined) => value === undefined || value === 0 || value === 1;

/** Whether the changes show every value that matters. Otherwise the samples must decide. */
export function seesEveryValue(criterion: Criterion, changes: readonly ValueChange[]): boolean {
  return countsFlags(criterion) ? changes.every(({ value }) => fitsFlag(value)) : needsOnlySides(criterion);
}

/** The bounds whose crossings the agents must report. */
export function watchesOf(expectations: readonly MetricExpectation[]): Watches {
  return expectations.map(criterionOf).flatMap((criterion) => {
    if (criterion.grows) return [];
    const { group = '', name } = criterion.metric;
    if (countsFlags(criterion)) return [0, 1].map((flag) => ({ group, name, atLeast: flag, atMost: flag }));
    const hasDeadline = (criterion.withinMs ?? criterion.untilMs) !== undefined;
    const isWatched = needsOnlySides(criterion) && (mustAlwaysHold(criterion) || hasDeadline);
    return isWatched ? { group, name, atLeast: criterion.atLeast, atMost: criterion.atMost } : [];
  });
}

/** The current value of each node. It also sorts the nodes by their side of the bounds, so that a check is quick. */
class CurrentValues {
  readonly #criterion: Criterion;
  readonly #nodes = new Map<string, Value>();
  /** For each side, the number of its nodes and any value from that side. The sides of a flag are 0 and 1. */
  readonly #sides = new Map<OwnValue, { count: number; readonly value: OwnValue }>();

  constructor(criterion: Criterion) {
    this.#criterion = criterion;
  }

  set(slot: string, value: OwnValue | undefined): void {
    const before = this.#nodes.get(slot);
    if (before !== undefined) this.#sideOf(before.value).count -= 1;
    if (value === undefined) {
      this.#nodes.delete(slot);
      return;
    }
    this.#nodes.set(slot, { slot, value });
    this.#sideOf(value).count += 1;
  }

  /** Looks at all nodes only if the sides show a breach. Otherwise a replay would take quadratic time. */
  breachAt(atMs: number): Judgement | undefined {
    const criterion = this.#criterion;
    // Before the first value, the programs may just not have printed yet.
    if (this.#nodes.size === 0) return this.#sides.size > 0 ? breachWithoutNodes(criterion, atMs) : undefined;
    const sides = [...this.#sides.values()].filter(({ count }) => count > 0);
    const examples = sides.map(({ count, value }) => ({
      value: countsFlags(criterion) ? count * Number(value) : value,
    }));
    if (findBreach(criterion, combine(criterion.metric, examples)) === undefined) return undefined;
    return findBreach(criterion, combine(criterion.metric, [...this.#nodes.values()]), atMs);
  }

  #sideOf(value: OwnValue) {
    const name = countsFlags(this.#criterion) ? value : sideOfBounds(this.#criterion, value);
    const side = this.#sides.get(name) ?? { count: 0, value };
    this.#sides.set(name, side);
    return side;
  }
}

function sideOfBounds(criterion: Criterion, value: OwnValue): string {
  if (typeof value === 'string') return 'text';
  if (isMet(criterion, value)) return 'inside';
  return value < (criterion.atLeast ?? -Infinity) ? 'below' : 'above';
}

/** Replays the changes, and yields a failure for each moment in the window at which the bounds were broken. */
export function* replayBreaches(
  criterion: Criterion,
  changes: readonly ValueChange[],
  { fromMs, untilMs, reportedUntilMs }: Record<'fromMs' | 'untilMs' | 'reportedUntilMs', number>,
): Generator<Judgement, undefined> {
  const isFlagSum = countsFlags(criterion);
  if (!(needsOnlySides(criterion) || isFlagSum) || reportedUntilMs < fromMs) return;
  const isCombined = criterion.metric.statistic !== undefined;
  // A combination needs the changes of all nodes, so it is unknown while one of them may still be on its way.
  const endMs = isCombined ? Math.min(untilMs, reportedUntilMs) : untilMs;
  const values = new CurrentValues(criterion);
  for (const [index, { slot, value, atMs }] of changes.entries()) {
    if (atMs > endMs || (isFlagSum && !fitsFlag(value))) return;
    values.set(slot, value);
    const { atMs: nextMs = Infinity, slot: nextSlot } = changes[index + 1] ?? {};
    // Only the last change before the window still holds when the window begins.
    if (atMs < fromMs && nextMs <= fromMs) continue;
    // The order of two nodes' changes within one millisecond is unknown, so the state between them does not count.
    if (isCombined && nextMs === atMs && nextSlot !== slot) continue;
    if (isFlagSum && Math.min(nextMs, reportedUntilMs) - atMs < SUM_TOLERANCE_MS) continue;
    const breach = values.breachAt(Math.max(atMs, fromMs));
    if (breach !== undefined) yield breach;
  }
}

/** The last time at which a node entered the bounds. Undefined for a combination, which only the samples can date. */
export function lastEntryMs(criterion: Criterion, changes: readonly ValueChange[]): number | undefined {
  if (criterion.metric.statistic !== undefined || criterion.metric.source === 'cluster') return undefined;
  const wasInside = new Map<string, boolean>();
  let lastMs = -Infinity;
  for (const { slot, value, atMs } of changes) {
    const isInside = typeof value === 'number' && isMet(criterion, value);
    if (isInside && !wasInside.get(slot)) lastMs = atMs;
    wasInside.set(slot, isInside);
  }
  return lastMs;
}
