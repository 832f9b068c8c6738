import {
  MIN_VALUE_AGE_MS,
  measureEntries,
  metricOfEntry,
  metricOfExpectation,
  type OwnMetric,
  type ParsedMetric,
  parseMetric,
  type RunMetricName,
  recordedMetricOf,
  recordedName,
  type ScenarioPlan,
} from '@skep/contract';

/** The figures that a scenario names in `measure` or judges in `expect`, most important first. */
export function namedMetrics(plan: ScenarioPlan): ParsedMetric[] {
  const { expect } = plan;
  const ofDownloads = [
    ...(expect.downloads ? ['downloadMedian', 'downloadLast', 'shareComplete'] : []),
    ...(expect.healed ? ['healingTime'] : []),
    ...(expect.lastFinisher ? ['lastOverBound'] : []),
  ];
  const all = [
    ...[...measureEntries(plan), ...(expect.variants ?? [])].map(metricOfEntry),
    ...ofDownloads.map(parseMetric),
    ...(expect.metrics ?? []).flatMap((each) =>
      each.fromMs === 'lastFault' ? parseMetric('recoveryTime') : (recordedMetricOf(each) ?? []),
    ),
  ];
  return [...new Map(all.map((metric) => [recordedName(metric), metric])).values()];
}

/** The main results of a workload and of messages. Summaries and comparisons show them if there is no `measure`. */
export function defaultProgramMetrics({ workload, messages }: ScenarioPlan): RunMetricName[] {
  return [
    ...(workload ? (['lost', 'longestOutage', 'acknowledged'] as const) : []),
    ...(messages ? (['reach', 'delayMedian', 'delayP99', 'duplicates'] as const) : []),
  ];
}

/** The time until which a run must go on for the windows of its messages, or for those of its observations. */
export function endOfWindows(plan: ScenarioPlan, data: 'messages' | 'observations'): number {
  const metrics = [...namedMetrics(plan), ...(plan.expect.metrics ?? []).map(metricOfExpectation)];
  const ends = metrics.map(({ source, window }) => {
    if (window === undefined || (source === 'messages') !== (data === 'messages')) return 0;
    if (window.untilMs < Infinity) return window.untilMs;
    // A program that prints as rarely as the rules allow must be able to give evidence in a late window.
    return window.fromMs === 0 ? 0 : window.fromMs + MIN_VALUE_AGE_MS;
  });
  return Math.max(0, ...ends);
}

/** `GROUP.NAME.max` for each metric with an upper bound on every node, and `.min` for a lower bound. */
export function worstNodeMetrics({ expect }: ScenarioPlan, only?: string): OwnMetric[] {
  return (expect.metrics ?? []).flatMap(({ metric, of, atLeast, atMost, holds }) => {
    const { source, group, name, statistic } = parseMetric(metric);
    const isForEachNode = source === 'nodes' && statistic === undefined && of === undefined;
    if (!isForEachNode || (only !== undefined && metric !== only)) return [];
    const [upper, lower] = holds === 'never' ? [atLeast, atMost] : [atMost, atLeast];
    const names: OwnMetric[] = [];
    if (upper !== undefined) names.push(`${group}.${name}.max`);
    if (lower !== undefined) names.push(`${group}.${name}.min`);
    return names;
  });
}

/** The names by which an expectation can mean this metric. One for each node also applies to the worst node. */
export function expectedNames({ text, group, name, statistic }: ParsedMetric): string[] {
  return statistic === 'min' || statistic === 'max' ? [text, `${group}.${name}`] : [text];
}

export const isHealingMetric = ({ group, name }: ParsedMetric): boolean =>
  group === undefined && /heal/i.test(name);

/** Whether the scenario has `missing: ignore` for this metric, in any window. */
export function ignoresMissing(plan: ScenarioPlan, metric: ParsedMetric): boolean {
  const { metrics = [], variants = [] } = plan.expect;
  return [...measureEntries(plan), ...metrics, ...variants].some(
    (entry) => entry.missing === 'ignore' && expectedNames(metric).includes(entry.metric),
  );
}
