/** Reads metrics from runs, and says which runs the numbers leave out. */
import {
  isMessageMetric,
  isOwnMetric,
  type OwnMetric,
  parseGroupMetric,
  parseOwnMetric,
  type RunMetricName,
  type RunRecord,
  runMetricNames,
  splitWindow,
} from '@skep/contract';
import { withoutExtreme } from '../plan/named-metrics.ts';
import type { StudyResults, VariantResults } from './results.ts';

const hasOpenDownload = ({ downloads }: RunRecord) => downloads.some((file) => file.complete < file.leeches);
const hasOpenRedeployment = (run: RunRecord) => run.redeployments.some(({ joinMs }) => joinMs === undefined);

/** Tells a metric that is absent because the run ended first from one that does not apply. */
const isUnfinished: Partial<Record<RunMetricName, (run: RunRecord) => boolean>> = {
  downloadMedian: hasOpenDownload,
  downloadP95: hasOpenDownload,
  downloadP99: hasOpenDownload,
  downloadLast: hasOpenDownload,
  lastOverBound: (run) => hasOpenDownload(run) && run.downloads.some(({ boundMs }) => boundMs !== undefined),
  healingTime: ({ healing }) => healing !== undefined,
  recoveryTime: ({ expectations }) => expectations.some(({ recovery }) => recovery),
  honestDownload: (run) => Boolean(run.downloadCounts?.honest),
  lateDownload: (run) => Boolean(run.downloadCounts?.late),
  attackerDownload: (run) => Boolean(run.downloadCounts?.attacker),
  attackerSlowdown: (run) => Boolean(run.downloadCounts?.attacker && run.metrics.honestDownload),
  healReplace: hasOpenRedeployment,
  healJoin: hasOpenRedeployment,
};

function endedWithout(run: RunRecord, metric: RunMetricName): boolean {
  const { group, figure } = parseGroupMetric(metric) ?? {};
  if (figure === 'Download') return Boolean(run.groups?.find(({ name }) => name === group)?.downloads);
  const plain = splitWindow(metric).metric;
  // The reach has a value whenever there is a message to measure.
  if (isMessageMetric(plain)) return plain !== 'duplicates' && metric.replace(plain, 'reach') in run.metrics;
  return isUnfinished[metric]?.(run) === true;
}

/** The metrics that these runs can have: those of the catalogue, and then those of their groups and their windows. */
export function metricNamesOf(runs: readonly RunRecord[]): RunMetricName[] {
  const ofGroups = runs.flatMap(({ groups = [], metrics, coverage }) => [
    ...groups.map(({ name }) => `${name}Download`),
    ...Object.keys({ ...metrics, ...coverage }).filter(
      (name) => parseGroupMetric(name) ?? splitWindow(name).window,
    ),
  ]);
  return [...runMetricNames, ...new Set(ofGroups as RunMetricName[])];
}

export const isHealingMetric = (metric: RunMetricName): boolean =>
  !parseGroupMetric(splitWindow(metric).metric) && /heal/i.test(metric);

/** True if the run ended during a healing, because its scenario does not measure the healing. */
function wasNotAwaited(run: RunRecord, metric: RunMetricName): boolean {
  const isOpen = run.metrics[metric] === undefined && endedWithout(run, metric);
  return isOpen && isHealingMetric(metric) && !run.healing?.awaited;
}

/** A run's metric: `Infinity` if the run reached its end without it, undefined if it was not measured. */
export function metricOf(run: RunRecord, metric: RunMetricName): number | undefined {
  if (wasNotAwaited(run, metric)) return undefined;
  return run.metrics[metric] ?? (endedWithout(run, metric) ? Infinity : undefined);
}

/**
 * Whether the measurements of a run can be trusted. That holds for a failed run too. A run in which no message arrived is
 * inconclusive, because its program may not print its lines. But leaving it out would hide a study's worst runs.
 */
export function countsInStudy({ verdict, expectations }: RunRecord): boolean {
  const hasNoDelivery = expectations.some(
    ({ reason }) => reason?.kind === 'messages' && reason.problem === 'none-received',
  );
  return verdict !== 'inconclusive' || hasNoDelivery;
}

/** Whether the programs of a run have printed the metric as observations, and not as a current value. */
export function isObserved({ distributions = {} }: RunRecord, metric: OwnMetric): boolean {
  const { group, name } = parseOwnMetric(metric);
  return Object.hasOwn(distributions, `${group}.${name}`);
}

export function countedRuns({ runs }: VariantResults): RunRecord[] {
  return runs.filter(countsInStudy);
}

/** One value for each counted run to which the metric applies. */
export function valuesOf(variant: VariantResults, metric: RunMetricName): number[] {
  const runs = countedRuns(variant);
  // The remaining values would be those of the fastest healings, so their median would be too low.
  if (runs.some((run) => wasNotAwaited(run, metric))) return [];
  return runs.flatMap((run) => metricOf(run, metric) ?? []);
}

/** "1 of 5 nodes had a value". Undefined if all nodes of the run had one. */
export function coverageOf({ coverage }: RunRecord, metric: string): string | undefined {
  const counts = coverage?.[metric];
  return counts && `${counts.withValue} of ${counts.nodes} nodes had a value`;
}

/**
 * Rule 5 of docs/reference/verdicts.md. `note` says which nodes and runs lack the metric of a program, a
 * strategy or a window. They may be the slowest ones, so the variant is comparable only if the scenario explains the lack.
 */
export function lackOf(variant: VariantResults, metric: RunMetricName) {
  const { metric: plain, window } = splitWindow(metric);
  const runs = isOwnMetric(metric) || window ? countedRuns(variant) : [];
  const gaps = runs.flatMap((run) => (run.coverage?.[metric] ? { run, ...run.coverage[metric] } : []));
  const [worst] = gaps.sort((one, other) => one.withValue / one.nodes - other.withValue / other.nodes);
  const isAlike = new Set(runs.map((run) => coverageOf(run, metric))).size === 1;
  const measured = runs.filter((run) => metricOf(run, metric) !== undefined).length;
  const notes = [
    worst && `${coverageOf(worst.run, metric)}${isAlike ? '' : ' in the worst run'}`,
    measured < runs.length && !(worst && isAlike) && `${measured} of ${runs.length} runs had a value`,
  ];
  const names = [plain, withoutExtreme(plain)];
  const isExplained =
    variant.plan.expect.metrics?.some((each) => names.includes(each.metric) && each.missing === 'ignore') ||
    gaps.every(({ withValue, nodes, skipped = 0 }) => withValue + skipped === nodes);
  const note = notes.filter(Boolean).join(', ') || undefined;
  return { note, isComparable: measured === runs.length && isExplained };
}

export type RunCounts = Readonly<Record<RunRecord['verdict'] | 'planned' | 'missing', number>>;

/** Counts the planned runs by their verdict. */
export function countRuns({ variants, repeats }: Pick<StudyResults, 'variants' | 'repeats'>): RunCounts {
  const counts = { planned: 0, passed: 0, failed: 0, inconclusive: 0, missing: 0 };
  for (const { runs } of variants) {
    counts.planned += Math.max(repeats, runs.length);
    counts.missing += Math.max(0, repeats - runs.length);
    for (const { verdict } of runs) counts[verdict] += 1;
  }
  return counts;
}

/** Warnings about missing and inconclusive runs. */
export function gapsOf(results: StudyResults): string[] {
  const { planned, missing } = countRuns(results);
  const are = (count: number) =>
    planned === 1 ? 'The run is' : `${count} of ${planned} runs ${count === 1 ? 'is' : 'are'}`;
  const gaps: string[] = [];
  if (missing > 0)
    gaps.push(`${are(missing)} missing. If the study has stopped, continue it or merge its shards.`);
  const inconclusive = results.variants
    .flatMap(({ runs }) => runs)
    .filter((run) => run.verdict === 'inconclusive');
  const [kept, leftOut] = [
    inconclusive.filter(countsInStudy),
    inconclusive.filter((run) => !countsInStudy(run)),
  ];
  if (leftOut[0] !== undefined) {
    const { seed, problem = 'no expectation could be judged' } = leftOut[0];
    gaps.push(`${are(leftOut.length)} inconclusive and not in the statistics. Seed ${seed}: ${problem}`);
  }
  if (kept.length > 0)
    gaps.push(
      `${are(kept.length)} inconclusive, because no message arrived. The statistics count a reach of 0.`,
    );
  return gaps;
}
