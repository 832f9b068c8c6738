/**
 * Judges one moment: a set of readings. It passes only if the nodes still report, have values, and are inside the
 * bounds. expiry.ts judges the age of the values. Each `find` function checks one of these, and returns undefined if it sees no problem.
 */
import { isOwnMetric, type MetricExpectation, type Reason } from '@skep/contract';
import {
  combine,
  countedIn,
  isPresent,
  partsOf,
  type Reading,
  usesObservations,
  type Value,
  valueIn,
  valuesIn,
} from '../evidence/readings.ts';
import { isMet } from './conditions.ts';
import { doubt, type Judgement } from './reasons.ts';

const slotsOf = (readings: readonly Reading[]) => readings.map(({ slot }) => slot);

/** Judges by rules 1 and 3. */
export function judgeMoment(plan: MetricExpectation, readings: readonly Reading[], atMs: number): Judgement {
  const { metric } = plan;
  if (!isOwnMetric(metric)) return judgeNumber(plan, readings[0]!.values[metric] as number | undefined);
  const counted = countedIn(metric, readings);
  const lacking = counted.filter((each) => valueIn(metric, each) === undefined);
  const values = combine(metric, valuesIn(metric, counted));
  const lack = findLack(plan, { counted, lacking, all: readings }, atMs);
  const problem = findSilence(counted, atMs) ?? lack ?? findBreach(plan, values, atMs);
  const ignored = lack === undefined ? lacking : [];
  const skipped = readings.filter((each) => !counted.includes(each) || ignored.includes(each));
  return withNotes(problem ?? inBounds(values), slotsOf(skipped), counted);
}

/** Judges a figure of the whole cluster or the whole run. Its failure names no node and no time. */
export function judgeNumber(plan: MetricExpectation, value: number | undefined): Judgement {
  if (value === undefined) return { outcome: 'failed', reason: { kind: 'no-value' } };
  return findBreach(plan, [{ value }]) ?? inBounds([{ value }]);
}

/** Whether the condition of `when` holds. A combination takes the values that exist. */
export function holdsNow(plan: MetricExpectation, readings: readonly Reading[]): boolean {
  const isCombined = partsOf(plan.metric).combination !== undefined;
  const present = readings.filter((each) => isPresent(each) && !(isCombined && each.isSilent));
  return (
    judgeMoment({ ...plan, missing: isCombined ? 'ignore' : undefined }, present, 0).outcome === 'passed'
  );
}

export function findSilence(readings: readonly Reading[], atMs: number): Judgement | undefined {
  const slots = slotsOf(readings.filter(({ isSilent }) => isSilent));
  return slots.length === 0 ? undefined : doubt('silent-nodes', { slots, atMs });
}

/** Rule 2: all counted nodes need a value. With `missing: ignore`, one of them does. */
export function findLack(
  plan: MetricExpectation,
  { counted, lacking, all }: Record<'counted' | 'lacking' | 'all', readonly Reading[]>,
  atMs: number,
): Judgement | undefined {
  const isTolerated = lacking.length === 0 || plan.missing === 'ignore';
  if (lacking.length < counted.length && isTolerated) return undefined;
  const { group, name } = partsOf(plan.metric);
  const names = new Set(
    all.flatMap(({ values, observed = {} }) => [
      ...Object.keys(values),
      ...Object.keys(observed).map((each) => `${each}.p50`),
    ]),
  );
  // If no node has this name, it is probably misspelled. The names that exist then help the user.
  const isObserved = all.some((each) => usesObservations(plan.metric, each));
  const isKnown = names.size === 0 || names.has(isObserved ? `${name}.p50` : name);
  const otherMetrics = isKnown ? undefined : [...names].map((each) => `${group}.${each}`);
  return failure({ kind: 'no-value', slots: slotsOf(lacking), atMs, otherMetrics }, lacking[0]?.slot);
}

/** Rule 1. A text is neither inside nor outside of bounds, so it breaks every expectation. */
export function findBreach(
  plan: MetricExpectation,
  values: readonly Value[],
  atMs?: number,
): Judgement | undefined {
  const mustBeInside = plan.holds !== 'never';
  const found = values.find(({ value }) => typeof value === 'string' || isMet(plan, value) !== mustBeInside);
  return found && failure({ kind: 'wrong-value', ...found, atMs }, found.slot);
}

export function failure(
  reason: Extract<Reason, { kind: 'wrong-value' | 'no-value' | 'old-value' }>,
  slot?: string,
): Judgement {
  const { atMs } = reason;
  return { outcome: 'failed', reason, violation: atMs === undefined ? undefined : { atMs, slot } };
}

export function inBounds(values: readonly Value[]): Judgement {
  const numbers = values.map(({ value }) => Number(value));
  const range = { low: Math.min(...numbers), high: Math.max(...numbers), count: numbers.length };
  const observations = values[0]?.observations;
  return { outcome: 'passed', reason: { kind: 'in-bounds', range: { ...range, observations } } };
}

/** Rule 3: names the nodes that were left out, and those whose values are from a program that has finished or left. */
export function withNotes(
  judgement: Judgement,
  skipped: readonly string[],
  readings: readonly Reading[],
): Judgement {
  const ended = slotsOf(readings.filter(({ life }) => life === 'finished' || life === 'left'));
  const notes = {
    skipped: skipped.filter((slot) => slot !== judgement.violation?.slot),
    ended: ended.filter((slot) => !skipped.includes(slot)),
  };
  return { ...judgement, notes };
}
