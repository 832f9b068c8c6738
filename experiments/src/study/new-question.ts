/** Computes metrics that a finished study did not ask for, from the data in its bundles. It writes nothing. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type BundleTable,
  isMessageMetric,
  isOwnMetric,
  isUsageMetric,
  labelsOf,
  type MeasureEntry,
  mayHaveWindow,
  mayUseObservations,
  type OwnMetric,
  parseOwnMetric,
  prefixOf,
  type RunRecord,
  windowedName,
} from '@skep/contract';
import { parse } from 'csv-parse/sync';
import { ResultsError } from '../bundle/files.ts';
import { summaryOf } from '../evidence/readings.ts';
import { messagesOfTables } from '../figures/messages.ts';
import { computeMetric, type ProgramData, withComputedMetrics } from '../figures/program-metrics.ts';
import type { StudyResults } from '../statistics/results.ts';
import { countedRuns, isObserved, metricOf } from '../statistics/values.ts';
import { readResults } from './study-folder.ts';

/**
 * Reads a study or a bundle as if its scenario had these entries in `measure`. The verdicts stay as they are.
 * Throws `ResultsError` with the reason if no run has a value for an entry.
 */
export function readResultsFor(path: string, entries: readonly MeasureEntry[]): StudyResults {
  const reasons = new Map<MeasureEntry, string>();
  const results = readResults(path, (saved, bundle) => {
    const data = readProgramData(saved, bundle, entries);
    let record = saved;
    for (const entry of entries) {
      if (metricOf(record, windowedName(entry)) !== undefined) continue;
      const answer = addMetric(record, entry, data);
      record = answer.record ?? record;
      if (answer.reason !== undefined) reasons.set(entry, answer.reason);
    }
    return record;
  });
  const runs = results.variants.flatMap(countedRuns);
  for (const entry of entries) {
    const name = windowedName(entry);
    if (runs.some((run) => metricOf(run, name) !== undefined)) continue;
    const reason = runs.length === 0 ? 'no run has a result' : reasons.get(entry);
    throw new ResultsError('no-data', `Skep cannot compute ${name} from these runs: ${reason}.`);
  }
  const variants = results.variants.map((variant) => {
    const labels = labelsOf(variant.plan);
    const measure = entries.map((entry) => ({ ...entry, label: labels[windowedName(entry)] }));
    return { ...variant, plan: { ...variant.plan, measure } };
  });
  return { ...results, variants };
}

/** `reason` says why the metric has no value. */
function addMetric(
  record: RunRecord,
  entry: MeasureEntry,
  data: ProgramData,
): { record?: RunRecord; reason?: string } {
  const { metric } = entry;
  const name = windowedName(entry);
  if (isMessageMetric(metric) || (mayUseObservations(metric) && isObserved(record, metric as OwnMetric)))
    return {
      record: withComputedMetrics(record, [name], data),
      reason: computeMetric(name, data).gap?.reason,
    };
  if (!isOwnMetric(metric)) {
    const reason =
      name === metric ? 'they have not measured it' : 'only messages and observations have windows';
    return { reason };
  }
  const { group, name: own } = parseOwnMetric(metric);
  if (isObserved(record, metric))
    return { reason: `${own} is an observation, so it takes .mean, .count or a percentile such as .p50` };
  const readings = record.lastValues?.filter(({ slot }) => prefixOf(slot) === group) ?? [];
  if (!readings.some(({ values }) => Object.hasOwn(values, own)))
    return { reason: describeUnknown(record, own) };
  const { value, ...counts } = summaryOf(metric, readings);
  if (name !== metric || (value === undefined && mayHaveWindow(metric)))
    return {
      reason:
        `${own} is a node's current value, and only observations have windows, percentiles and counts. ` +
        'Print it with observe, or read its history from samples.ndjson',
    };
  if (value === undefined) return { reason: `no running node had a number for ${own} at the end` };
  const coverage = { ...record.coverage, ...(counts.withValue < counts.nodes && { [metric]: counts }) };
  return { record: { ...record, metrics: { ...record.metrics, [metric]: value }, coverage } };
}

function describeUnknown({ lastValues = [], distributions = {} }: RunRecord, name: string): string {
  if (isUsageMetric(name)) return `Skep measures ${name} only if the scenario names it`;
  const current = lastValues.flatMap(({ slot, values }) =>
    Object.keys(values).map((each) => `${prefixOf(slot)}.${each}`),
  );
  const known = [...new Set([...Object.keys(distributions), ...current])];
  return known.length === 0
    ? 'no program has printed a value'
    : `their programs have only ${known.join(', ')}`;
}

/** Reads only the tables that the entries need. */
function readProgramData(record: RunRecord, bundle: string, entries: readonly MeasureEntry[]): ProgramData {
  const read = (table: BundleTable, count: number) => {
    const path = join(bundle, table);
    const rows = existsSync(path) ? parseTable(path) : [];
    // A figure from a part of the rows could look better than the truth.
    if (rows.length < count)
      throw new ResultsError('damaged', `${path} is missing, or lacks some of its rows.`);
    return rows;
  };
  const needs = (test: (metric: string) => boolean) => entries.some(({ metric }) => test(metric));
  const messages = needs(isMessageMetric) ? record.messages : undefined;
  const observations = needs(mayUseObservations) ? record.observations : undefined;
  return {
    messages: messages && {
      ...messages,
      all: messagesOfTables(
        read('messages.csv', messages.measured),
        read('deliveries.csv', messages.delivered),
      ),
    },
    observations: observations && {
      ...observations,
      rows: read('observations.csv', observations.rows).map(({ atMs, node = '', name = '', value }) => ({
        atMs: Number(atMs),
        node,
        name,
        value: Number(value),
      })),
    },
  };
}

function parseTable(path: string): Record<string, string>[] {
  // A row that was cut off is left out, and the caller then misses it.
  return parse(readFileSync(path), { columns: true, skip_records_with_error: true });
}
