import {
  isOwnMetric,
  isRunMetric,
  judgesWholeRun,
  type OwnMetric,
  parseOwnMetric,
  type RunMetricName,
  type ScenarioPlan,
} from '@skep/contract';

/** The metrics that a scenario names in `measure` or judges in `expect`, most important first. */
export function namedMetrics({ measure = [], expect }: ScenarioPlan): RunMetricName[] {
  const names = [
    ...measure,
    ...(expect.variants ?? []).map(({ metric }) => metric),
    ...(expect.downloads ? ['downloadMedian', 'downloadLast', 'shareComplete'] : []),
    ...(expect.healed ? ['healingTime'] : []),
    ...(expect.lastFinisher ? ['lastOverBound'] : []),
    ...(expect.metrics ?? []).flatMap((each) =>
      each.fromMs === 'lastFault' ? 'recoveryTime' : judgesWholeRun(each) ? each.metric : [],
    ),
  ];
  return [...new Set(names)].filter(isRunMetric);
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
