/** Computes metrics that a finished study did not ask for, from the data in its bundles. It writes nothing. */
import {
  labelsOf,
  type MeasureEntry,
  metricOfEntry,
  nameOfEntry,
  type ParsedMetric,
  type RunRecord,
  recordedName,
} from '@skep/contract';
import { readData } from '../bundle/bundle-reader.ts';
import { ResultsError } from '../bundle/files.ts';
import { whyNoValue, withFigures } from '../figures/recorded.ts';
import { ignoresMissing } from '../plan/named-metrics.ts';
import type { StudyResults } from '../statistics/results.ts';
import { savedEvidence } from '../statistics/saved-evidence.ts';
import { countedRuns, metricOf } from '../statistics/values.ts';
import { readResults } from './study-folder.ts';

/**
 * Reads a study or a bundle as if its scenario had these entries in `measure`. The verdicts stay as they are.
 * Throws `ResultsError` with the reason if no run has a value for an entry.
 */
export function readResultsFor(path: string, entries: readonly MeasureEntry[]): StudyResults {
  const metrics = entries.map(metricOfEntry);
  const reasons = new Map<ParsedMetric, string | undefined>();
  const results = readResults(path, (saved, bundle) => {
    const evidence = savedEvidence(saved, readData(bundle).table, metrics);
    const isAbsent = (record: RunRecord) => (metric: ParsedMetric) =>
      metricOf(record, recordedName(metric)) === undefined;
    const record = withFigures(saved, metrics.filter(isAbsent(saved)), evidence);
    for (const metric of metrics.filter(isAbsent(record))) reasons.set(metric, whyNoValue(metric, evidence));
    return record;
  });
  const runs = results.variants.flatMap(countedRuns);
  for (const metric of metrics) {
    const name = recordedName(metric);
    if (runs.some((run) => metricOf(run, name) !== undefined)) continue;
    const reason = runs.length === 0 ? 'no run has a result' : reasons.get(metric);
    throw new ResultsError('no-data', `Skep cannot compute ${name} from these runs: ${reason}.`);
  }
  const variants = results.variants.map((variant) => {
    const labels = labelsOf(variant.plan);
    const measure = entries.map((entry) => ({
      ...entry,
      label: labels[nameOfEntry(entry)],
      missing: ignoresMissing(variant.plan, metricOfEntry(entry)) ? ('ignore' as const) : undefined,
    }));
    return { ...variant, plan: { ...variant.plan, measure } };
  });
  return { ...results, variants };
}
