import { tryParseMetric } from '@skep/contract';
import type { StudyResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import type { Chart } from '../chart.ts';
import { completionCharts } from './completion.ts';
import { distributionCharts } from './distributions.ts';
import { faultCharts } from './faults.ts';
import { groupCharts, recordedCharts } from './groups.ts';
import { healingCharts } from './healing.ts';
import { messageCharts } from './messages.ts';
import { metricCharts } from './metrics.ts';
import { overTimeCharts } from './over-time.ts';
import { overviewCharts } from './overview.ts';

/** In the order of the report. Each returns no chart if the study has no data for it. */
const makers = [
  overviewCharts,
  messageCharts,
  completionCharts,
  groupCharts,
  metricCharts,
  distributionCharts,
  overTimeCharts,
  recordedCharts,
  healingCharts,
  faultCharts,
];

/** All charts of a study. */
export function chartsOf(results: StudyResults, summary: StudySummary): Chart[] {
  // The curves of messages cover the whole run. They do not answer a question about a window or another metric.
  const [first = 'reach'] = summary.keyMetrics;
  const leadsWithMetrics =
    results.variants[0]!.plan.messages !== undefined && tryParseMetric(first)?.source !== 'messages';
  const order = new Set(leadsWithMetrics ? [overviewCharts, metricCharts, ...makers] : makers);
  return [...order].flatMap((make) => make(results, summary));
}
