/**
 * Rule 4. A sample shows only the latest value of each node, so it can miss a short spike. The agents therefore report
 * each value that crosses a bound. Replaying these changes in order of time shows what happened between the samples.
 */
import type { MetricExpectation, OwnValue, Watches } from '@skep/contract';
import { type Change, combine, partsOf, type Value } from '../../evidence/readings.ts';
import { boundsOf, isMet, mustAlwaysHold } from '../conditions.ts';
import { findBreach } from '../moment.ts';
import type { Judgement } from '../reasons.ts';

/** The times of two nodes' crossings can be wrong by this much, because their reports have different delays. */
const SUM_TOLERANCE_MS = 50;

/** Whether it is enough to know on which side of the bounds each node is. A mean, for example, needs exact values. */
function needsOnlySides({ metric, holds }: MetricExpectation): boolean {
  const { combination } = partsOf(metric);
  return (
    (combination === undefined || combination === 'min' || combination === 'max') && holds !== 'onAverage'
  );
}

/**
 * Whether the agents report each change between 0 and 1, for a sum such as that of `isLeader`. Samples mix reports of
 * different ages, so they would count two leaders that never led at the same time, and miss two that briefly did.
 */
export function countsFlags(plan: MetricExpectation): boolean {
  return partsOf(plan.metric).combination === 'sum' && mustAlwaysHold(plan);
}

export const fitsFlag = (value: OwnValue | undefined) => value === undefined || value === 0 || value === 1;

/** Whether the changes show every value that matters. Otherwise the samples must decide. */
export function seesEveryValue(plan: MetricExpectation, changes: readonly Change[]): boolean {
  return countsFlags(plan) ? changes.every(({ value }) => fitsFlag(value)) : needsOnlySides(plan);
}

/** The bounds whose crossings the agents must report. */
export function watchesOf(plans: readonly MetricExpectation[]): Watches {
  return plans.flatMap((plan) => {
    if (plan.grows) return [];
    const { group, name } = partsOf(plan.metric);
    if (countsFlags(plan)) return [0, 1].map((flag) => ({ group, name, atLeast: flag, atMost: flag }));
    const hasDeadline = (plan.withinMs ?? plan.untilMs) !== undefined;
    const isWatched = needsOnlySides(plan) && (mustAlwaysHold(plan) || hasDeadline);
    return isWatched ? { group, name, ...boundsOf(plan) } : [];
  });
}

/** The current value of each node. It also sorts the nodes by their side of the bounds, so that a check is quick. */
class CurrentValues {
  readonly #plan: MetricExpectation;
  readonly #nodes = new Map<string, Value>();
  /** For each side, the number of its nodes and any value from that side. The sides of a flag are 0 and 1. */
  readonly #sides = new Map<OwnValue, { count: number; readonly value: OwnValue }>();

  constructor(plan: MetricExpectation) {
    this.#plan = plan;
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
  findBreach(atMs: number): Judgement | undefined {
    const plan = this.#plan;
    const sides = [...this.#sides.values()].filter(({ count }) => count > 0);
    const examples = sides.map(({ count, value }) => ({
      value: countsFlags(plan) ? count * Number(value) : value,
    }));
    if (findBreach(plan, combine(plan.metric, examples)) === undefined) return undefined;
    return findBreach(plan, combine(plan.metric, [...this.#nodes.values()]), atMs);
  }

  #sideOf(value: OwnValue) {
    const name = countsFlags(this.#plan) ? value : sideOfBounds(this.#plan, value);
    const side = this.#sides.get(name) ?? { count: 0, value };
    this.#sides.set(name, side);
    return side;
  }
}

function sideOfBounds(plan: MetricExpectation, value: OwnValue): string {
  if (typeof value === 'string') return 'text';
  if (isMet(plan, value)) return 'inside';
  return value < (boundsOf(plan).atLeast ?? -Infinity) ? 'below' : 'above';
}

/** Replays the changes, and yields a failure for each moment in the window at which the bounds were broken. */
export function* replayBreaches(
  plan: MetricExpectation,
  changes: readonly Change[],
  { fromMs, untilMs, reportedUntilMs }: Record<'fromMs' | 'untilMs' | 'reportedUntilMs', number>,
): Generator<Judgement, undefined> {
  const isFlagSum = countsFlags(plan);
  if (!(needsOnlySides(plan) || isFlagSum) || reportedUntilMs < fromMs) return;
  const isCombined = partsOf(plan.metric).combination !== undefined;
  // A combination needs the changes of all nodes, so it is unknown while one of them may still be on its way.
  const endMs = isCombined ? Math.min(untilMs, reportedUntilMs) : untilMs;
  const values = new CurrentValues(plan);
  for (const [index, { slot, value, atMs }] of changes.entries()) {
    if (atMs > endMs || (isFlagSum && !fitsFlag(value))) return;
    values.set(slot, value);
    const { atMs: nextMs = Infinity, slot: nextSlot } = changes[index + 1] ?? {};
    // Only the last change before the window still holds when the window begins.
    if (atMs < fromMs && nextMs <= fromMs) continue;
    // The order of two nodes' changes within one millisecond is unknown, so the state between them does not count.
    if (isCombined && nextMs === atMs && nextSlot !== slot) continue;
    if (isFlagSum && Math.min(nextMs, reportedUntilMs) - atMs < SUM_TOLERANCE_MS) continue;
    const breach = values.findBreach(Math.max(atMs, fromMs));
    if (breach !== undefined) yield breach;
  }
}

/** The last time at which a node entered the bounds. Undefined for a combination, which only the samples can date. */
export function lastEntryMs(plan: MetricExpectation, changes: readonly Change[]): number | undefined {
  if (partsOf(plan.metric).combination !== undefined) return undefined;
  const wasInside = new Map<string, boolean>();
  let lastMs = -Infinity;
  for (const { slot, value, atMs } of changes) {
    const isInside = typeof value === 'number' && isMet(plan, value);
    if (isInside && !wasInside.get(slot)) lastMs = atMs;
    wasInside.set(slot, isInside);
  }
  return lastMs;
}
