import { isRunMetric, judgesWholeRun, type RunMetricName, type ScenarioPlan } from '@skep/contract';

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
