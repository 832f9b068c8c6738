/**
 * Computes a metric of programs from their single messages and observations. A run uses this for its windows, and
 * `skep study report --measure` for new questions about saved runs. It does no I/O.
 */
import {
  describeWindow,
  formatMetric,
  isMessageMetric,
  type MessageMetricName,
  type MessageSummary,
  type ObservationSummary,
  type OwnMetric,
  parseOwnMetric,
  prefixOf,
  type RunMetricName,
  type RunRecord,
  splitWindow,
  type TimeWindow,
} from '@skep/contract';
import type { Message } from '../evidence/ledger.ts';
import type { ComputedMetric } from '../judge/expectations.ts';
import { mean } from '../statistics/bootstrap.ts';
import { isMeasured, messageMetricsOf, percentile } from './messages.ts';

/** One row of observations.csv. */
export type ObservationRow = { atMs: number; node: string; name: string; value: number };

/** Each part is absent if the run has no such data. */
export interface ProgramData {
  readonly messages?: Pick<MessageSummary, 'withinMs' | 'endMs'> & { readonly all: readonly Message[] };
  readonly observations?: Omit<ObservationSummary, 'rows'> & { readonly rows: readonly ObservationRow[] };
}

const wholeRun: TimeWindow = { fromMs: -Infinity, untilMs: Infinity };
const isInside = (atMs: number, { fromMs, untilMs }: TimeWindow) => fromMs <= atMs && atMs < untilMs;
const gap = (kind: 'empty' | 'incomplete', reason: string): ComputedMetric => ({ gap: { kind, reason } });

/** `name` is a metric of messages or of observations, with or without a window. */
export function computeMetric(name: RunMetricName, data: ProgramData): ComputedMetric {
  const { metric, window = wholeRun } = splitWindow(name);
  if (isMessageMetric(metric)) return ofMessages(metric, window, data.messages);
  return ofObservations(metric as OwnMetric, window, data.observations);
}

function ofMessages(
  metric: MessageMetricName,
  window: TimeWindow,
  data: ProgramData['messages'],
): ComputedMetric {
  if (data === undefined) return gap('empty', 'the run has no messages');
  const inside = data.all.filter(({ sentMs }) => isInside(sentMs, window));
  const isOpen = data.endMs < window.untilMs || inside.some(({ status }) => status === 'open');
  if (isOpen && window.untilMs < Infinity) {
    const knownMs = formatMetric(Math.max(0, data.endMs - data.withinMs), 'ms');
    return gap('incomplete', `the run ended too early, so only the messages until ${knownMs} had their time`);
  }
  if (!inside.some(isMeasured)) return gap('empty', 'the window has no message to measure');
  const value = messageMetricsOf(inside)[metric];
  if (value === undefined && metric === 'duplicates') return gap('empty', 'no message of the window arrived');
  return { value: value ?? Infinity };
}

function ofObservations(
  metric: OwnMetric,
  window: TimeWindow,
  data: ProgramData['observations'],
): ComputedMetric {
  const { group, name, combination, percent } = parseOwnMetric(metric);
  const all = data?.rows.filter((row) => row.name === name && prefixOf(row.node) === group) ?? [];
  if (data === undefined || all.length === 0) return gap('empty', `no node of ${group} has observed ${name}`);
  const { endMs, gaps, uptimes } = data;
  if (window.untilMs < Infinity && endMs < window.untilMs)
    return gap('incomplete', `the run has observations only until ${formatMetric(endMs, 'ms')}`);
  const lost = gaps.find(
    (each) =>
      each.metric === `${group}.${name}` && each.fromMs < window.untilMs && window.fromMs <= each.untilMs,
  );
  if (lost !== undefined)
    return gap('incomplete', `observations.csv lacks some rows ${describeWindow(lost)}`);
  const rows = all.filter(({ atMs }) => isInside(atMs, window));
  if (rows.length === 0) return gap('empty', 'the window has no observation');
  // A node that hangs observes nothing, and its slow operations would be missing without a sign.
  const observers = new Set(rows.map(({ node }) => node));
  const [fromMs, untilMs] = [Math.max(0, window.fromMs), Math.min(endMs, window.untilMs)];
  const lacking = uptimes
    .filter((up) => prefixOf(up.slot) === group && up.fromMs <= fromMs && untilMs <= up.untilMs)
    .map(({ slot }) => slot)
    .filter((slot) => !observers.has(slot));
  const nodes = { withValue: observers.size, lacking };
  if (combination === 'count') return { value: rows.length, nodes };
  const values = rows.map(({ value }) => value);
  const value =
    percent === undefined ? mean(values)! : percentile(Float64Array.from(values).sort(), percent / 100);
  return { value, observations: rows.length, nodes };
}

/** Returns the record with these metrics, their coverage, and a warning for each that has no value. */
export function withComputedMetrics(
  record: RunRecord,
  names: readonly RunMetricName[],
  data: ProgramData,
): RunRecord {
  const metrics = { ...record.metrics };
  const coverage = { ...record.coverage };
  const warnings = [...(record.warnings ?? [])];
  for (const name of names) {
    const { metric } = splitWindow(name);
    const { value, gap, nodes } = computeMetric(name, data);
    if (value !== undefined && value < Infinity) metrics[name] = value;
    // Statistics tell a time that was not reached from an empty window by the reach of that window.
    if (value === Infinity) {
      const reach = name.replace(metric, 'reach') as RunMetricName;
      metrics[reach] = computeMetric(reach, data).value!;
    }
    if (nodes !== undefined && nodes.lacking.length > 0)
      coverage[name] = { withValue: nodes.withValue, nodes: nodes.withValue + nodes.lacking.length };
    if (gap !== undefined) warnings.push(`${name} has no value: ${gap.reason}.`);
  }
  return {
    ...record,
    metrics,
    ...(Object.keys(coverage).length > 0 && { coverage }),
    ...(warnings.length > 0 && { warnings }),
  };
}
