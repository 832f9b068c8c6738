import {
  isOwnMetric,
  isRunMetric,
  judgesWholeRun,
  measuredNames,
  type OwnMetric,
  parseOwnMetric,
  type RunMetricName,
  type ScenarioPlan,
  splitWindow,
  windowedName,
  windowOf,
} from '@skep/contract';

/** The metrics that a scenario names in `measure` or judges in `expect`, most important first. */
export function namedMetrics(plan: ScenarioPlan): RunMetricName[] {
  const { expect } = plan;
  const names = [
    ...measuredNames(plan),
    ...(expect.variants ?? []).map(windowedName),
    ...(expect.downloads ? ['downloadMedian', 'downloadLast', 'shareComplete'] : []),
    ...(expect.healed ? ['healingTime'] : []),
    ...(expect.lastFinisher ? ['lastOverBound'] : []),
    ...(expect.metrics ?? []).flatMap((each) => {
      if (each.fromMs === 'lastFault') return 'recoveryTime';
      return windowOf(each) ?? (judgesWholeRun(each) ? each.metric : []);
    }),
  ];
  return [...new Set(names)].filter(isRunMetric);
}

/** The main results of a workload and of messages. Summaries and comparisons show them if there is no `measure`. */
export function defaultProgramMetrics({ workload, messages }: ScenarioPlan): RunMetricName[] {
  return [
    ...(workload ? (['lost', 'longestOutage', 'acknowledged'] as const) : []),
    ...(messages ? (['reach', 'delayMedian', 'delayP99', 'duplicates'] as const) : []),
  ];
}

/** The time until which a run must go on for its windows, or 0. It looks only at the metrics for which `isWanted` holds. */
export function endOfWindows(plan: ScenarioPlan, isWanted: (metric: string) => boolean): number {
  const ends = namedMetrics(plan)
    .map(splitWindow)
    .map(({ metric, window }) => (window && isWanted(metric) ? window.untilMs : 0));
  return Math.max(0, ...ends.filter(Number.isFinite));
}

/** `GROUP.NAME.max` for each metric with an upper bound on every node, and `.min` for a lower bound. */
export function worstNodeMetrics({ expect }: ScenarioPlan, only?: string): OwnMetric[] {
  return (expect.metrics ?? []).flatMap(({ metric, of, atLeast, atMost, holds }) => {
    const isForEachNode = isOwnMetric(metric) && !parseOwnMetric(metric).combination && of === undefined;
    if (!isForEachNode || (only !== undefined && metric !== only)) return [];
    const [upper, lower] = holds === 'never' ? [atLeast, atMost] : [atMost, atLeast];
    const names: OwnMetric[] = [];
    if (upper !== undefined) names.push(`${metric}.max`);
    if (lower !== undefined) names.push(`${metric}.min`);
    return names;
  });
}

/** Removes `.min` or `.max`. An expectation for each node also applies to the worst one. */
export const withoutExtreme = (metric: string): string => metric.replace(/\.(min|max)$/, '');
