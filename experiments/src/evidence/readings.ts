/**
 * The input of a verdict: what each node has reported, and how the values of several nodes combine. A metric of the
 * whole cluster, such as `progress`, has the same form. It is the reading of one more node.
 */
import {
  type FaultRecord,
  isOwnMetric,
  isTrafficMetric,
  type MetricExpectation,
  type MetricName,
  mayUseObservations,
  OBSERVATION_SCALE,
  type OwnMetric,
  type OwnValue,
  parseOwnMetric,
} from '@skep/contract';
import { build, decodeFromCompressedBase64 } from 'hdr-histogram-js';

/** One node at one sample. */
export interface Reading {
  readonly slot: string;
  /** A node is `down` while a fault has crashed, stopped or paused it. */
  readonly life: 'running' | 'down' | 'finished' | 'left';
  /** Numbers the starts of its program or its machine. */
  readonly start: number;
  /** The time of its latest report, or the time at which it left. */
  readonly atMs: number;
  /** True if it runs, but its reports are overdue. */
  readonly isSilent: boolean;
  /** The last values of this start. */
  readonly values: Readonly<Record<string, OwnValue>>;
  /** When a program last printed metrics or observations, or was scraped. */
  readonly printedAtMs?: number | undefined;
  /** The same without observations. */
  readonly metricsAtMs?: number | undefined;
  /** See `ProgramStatus.observed`. */
  readonly observed?: Readonly<Record<string, string>> | undefined;
}

/** The part of a reading that a summary needs. */
export type LastReading = Pick<Reading, 'slot' | 'life' | 'values' | 'observed'>;

/** A node's value from this time on. `value` is absent if the node has lost it. See the event `metric-crossed`. */
export interface Change {
  readonly slot: string;
  readonly start: number;
  readonly atMs: number;
  readonly value?: OwnValue | undefined;
  /** The number of crossings before this one that came too fast for the agent to report. */
  readonly skipped?: number | undefined;
}

export interface Sample {
  readonly atMs: number;
  /** All faults so far. `forMs` is 0 for a fault without an end. */
  readonly faults: readonly Pick<FaultRecord, 'atMs' | 'forMs' | 'nodes'>[];
  /** The nodes that an expectation selects. A metric of the whole cluster has exactly one reading. */
  readingsOf(plan: MetricExpectation): Reading[];
  /** All changes that the agents have reported since the run began, in the order of their arrival. */
  readonly crossings: readonly (Change & { readonly name: string })[];
}

/** The value of one node, or a combination of several. Only `.min` and `.max` keep the name of their node. */
export interface Value {
  readonly slot?: string | undefined;
  readonly value: OwnValue;
  /** True if `value` is a node's encoded histogram. */
  readonly isHistogram?: boolean;
  /** For a combination of observations: their number. */
  readonly observations?: number;
  /** For `.distinct`: the most common values, each with its nodes. */
  readonly byValue?: { value: OwnValue; slots: string[] }[];
}

/** A metric of the whole cluster already combines its nodes, so it counts as a mean over its single reading. */
export function partsOf(metric: MetricName) {
  return parseOwnMetric(isOwnMetric(metric) ? metric : `cluster.${metric}.mean`);
}

export const isPresent = ({ life }: LastReading) => life === 'running' || life === 'finished';
export const isText = ({ value }: Value) => typeof value === 'string';
const MAX_DISTINCT_SHOWN = 5;

/** Whether the metric combines this node's observations. `.mean` does so if the node has observed that name. */
export function usesObservations(metric: MetricName, { observed = {} }: Pick<Reading, 'observed'>): boolean {
  const { name, combination } = partsOf(metric);
  return mayUseObservations(metric) && (combination !== 'mean' || Object.hasOwn(observed, name));
}

/** For observations, the value is the node's encoded histogram. */
export function valueIn(metric: MetricName, reading: LastReading): OwnValue | undefined {
  const { name } = partsOf(metric);
  const source = (usesObservations(metric, reading) ? reading.observed : reading.values) ?? {};
  return Object.hasOwn(source, name) ? source[name] : undefined;
}

/** Leaves out the nodes without a value. */
export function valuesIn(metric: MetricName, readings: readonly LastReading[]): Value[] {
  return readings.flatMap((reading) => {
    const value = valueIn(metric, reading);
    if (value === undefined) return [];
    return { slot: reading.slot, value, ...(usesObservations(metric, reading) && { isHistogram: true }) };
  });
}

/** Rule 1: returns the values that the bounds apply to. These are the nodes' own, unless the metric combines them. */
export function combine(metric: MetricName, nodes: readonly Value[]): readonly Value[] {
  const { combination, percent } = partsOf(metric);
  if (combination === undefined || nodes.length === 0) return nodes;
  const histograms = nodes.filter(({ isHistogram }) => isHistogram);
  if (histograms.length > 0) {
    const { at, mean, count } = mergeHistograms(histograms);
    if (combination === 'count') return [{ value: count }];
    return [{ value: percent === undefined ? mean : at(percent), observations: count }];
  }
  if (combination === 'distinct') {
    const byValue = [...Map.groupBy(nodes, ({ value }) => value)]
      .map(([value, same]) => ({ value, slots: same.map(({ slot }) => slot!) }))
      .sort((one, other) => other.slots.length - one.slots.length);
    return [{ value: byValue.length, byValue: byValue.slice(0, MAX_DISTINCT_SHOWN) }];
  }
  const values = nodes.map(({ value }) => value);
  // A text cannot be combined. Returning it makes the expectation fail with the name of its node.
  if (!values.every((value) => typeof value === 'number')) return nodes.filter(isText);
  const sum = values.reduce((total, value) => total + value);
  if (combination === 'sum') return [{ value: sum }];
  if (combination === 'mean') return [{ value: sum / values.length }];
  if (combination === 'median') return [{ value: median(values) }];
  const extreme = combination === 'min' ? Math.min(...values) : Math.max(...values);
  return [nodes[values.indexOf(extreme)]!];
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((one, other) => one - other);
  const middle = (sorted.length - 1) / 2;
  const [low, high] = [sorted[Math.floor(middle)]!, sorted[Math.ceil(middle)]!];
  return low + (high - low) / 2;
}

function mergeHistograms(nodes: readonly Value[]) {
  const all = build({ numberOfSignificantValueDigits: 2 });
  let largest = 0;
  let total = 0;
  for (const { value } of nodes) {
    const [max, sum, histogram] = String(value).split(' ');
    total += Number(sum);
    largest = Math.max(largest, Number(max));
    all.add(decodeFromCompressedBase64(histogram!));
  }
  // A histogram returns the upper edge of a bucket, which can exceed every observation. For 0 % it would return the
  // lower edge, which can be below all of them.
  const upperEdge = (percent: number) => all.getValueAtPercentile(Math.max(percent, Number.EPSILON));
  return {
    count: all.totalCount,
    mean: total / all.totalCount / OBSERVATION_SCALE,
    at: (percent: number) => Math.min(upperEdge(percent), largest) / OBSERVATION_SCALE,
  };
}

/** The number of observations in a node's encoded histogram. */
export const observationCount = (value: string): number => mergeHistograms([{ value }]).count;

/**
 * Rule 3: the nodes that count in an expectation. Observations, processor time and traffic lie in the past. They also
 * count for a node that is down or has left, or losing a node would lower a total.
 */
export function countedIn<T extends LastReading>(metric: MetricName, readings: readonly T[]): T[] {
  const { name, combination } = partsOf(metric);
  const isTotal = combination === 'sum' && (name === 'cpuMs' || isTrafficMetric(name));
  const hasPastValue = (each: T) =>
    (isTotal || usesObservations(metric, each)) && valueIn(metric, each) !== undefined;
  return readings.filter((each) => isPresent(each) || hasPastValue(each));
}

/** Rule 5: a metric's value for a whole run, and how many nodes are behind it. Without a combination, the median. */
export function summaryOf(metric: OwnMetric, readings: readonly LastReading[]) {
  // A table also has the last values of the nodes that have left. They would only distort a comparison of the nodes.
  const keepsLeft = partsOf(metric).combination !== 'distinct';
  const inExpectations = countedIn(metric, readings);
  const counted = readings.filter(
    (each) => inExpectations.includes(each) || (keepsLeft && each.life === 'left'),
  );
  const nodes = valuesIn(metric, counted);
  const skipped = readings.filter((each) =>
    valueIn(metric, each) === undefined ? each.life === 'down' : !counted.includes(each),
  );
  const [combined] = combine(partsOf(metric).combination ? metric : `${metric}.median`, nodes);
  const value = typeof combined?.value === 'number' ? combined.value : undefined;
  return { value, withValue: nodes.length, nodes: readings.length, skipped: skipped.length || undefined };
}

/** See `RunRecord.distributions`. `metric` is `GROUP.NAME`. */
export function distributionOf(metric: OwnMetric, readings: readonly Reading[]) {
  const { count, at } = mergeHistograms(valuesIn(`${metric}.p50`, readings));
  return { count, percentiles: Array.from({ length: 101 }, (_, percent) => at(percent)) };
}
