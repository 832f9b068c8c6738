/**
 * A run goes on until its faults have ended and its nodes have recovered. So a variant with a fault can last longer than one
 * without. Its totals then grow for longer, and the calm time at its end improves its percentiles.
 */
import {
  isOwnMetric,
  isTrafficMetric,
  parseMetric,
  type RunMetricName,
  type RunRecord,
} from '@skep/contract';
import { quantile } from '../basics/quantiles.ts';
import { formatName, formatValue } from './format.ts';
import type { StudyResults } from './results.ts';
import { countedRuns, isObserved } from './values.ts';

/** A run ends at a sample, so runs of the same scenario also differ a little. */
const MAX_RATIO = 1.1;

/** Warns if the variants differ in length, and that alone can change one of these metrics. */
export function lengthWarning({ variants }: StudyResults, metrics: readonly RunMetricName[]): string[] {
  const runs = variants.flatMap(countedRuns);
  const affected = [...new Set(metrics)].filter((name) => dependsOnLength(name, runs));
  // With `waitFor`, each run does the same work, and its length is a result.
  if (affected.length === 0 || variants.every(({ plan }) => plan.waitFor !== undefined)) return [];
  const lengths = variants.flatMap((variant) => {
    const durations = countedRuns(variant).flatMap(({ durationMs }) => durationMs ?? []);
    return durations.length === 0 ? [] : { name: variant.name, ms: quantile(durations, 0.5) };
  });
  const [shortest, ...others] = lengths.sort((one, other) => one.ms - other.ms);
  const longest = others.at(-1);
  if (shortest === undefined || longest === undefined || longest.ms <= shortest.ms * MAX_RATIO) return [];
  const describe = ({ name, ms }: typeof longest) => `${formatValue(ms, 'ms')} in ${formatName(name)}`;
  return [
    `A typical run lasted ${describe(longest)}, but ${describe(shortest)}. That alone can change ${affected.join(', ')}. ` +
      'To compare equal times, raise `for`, or give a figure of observations a window with `until`.',
  ];
}

function dependsOnLength(name: RunMetricName, runs: readonly RunRecord[]): boolean {
  const metric = parseMetric(name);
  if (!isOwnMetric(metric) || Number.isFinite(metric.window?.untilMs)) return false;
  return (
    metric.name === 'cpuMs' || isTrafficMetric(metric.name) || runs.some((run) => isObserved(run, metric))
  );
}
