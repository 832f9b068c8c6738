import { isMessageMetric } from '@skep/contract';
import type { StudySummary } from '../../statistics/summary.ts';
import type { StudyResults } from '../../study/results.ts';
import type { Figure } from '../figure.ts';
import { completionFigures } from './completion.ts';
import { distributionFigures } from './distributions.ts';
import { faultFigures } from './faults.ts';
import { groupFigures, recordedFigures } from './groups.ts';
import { healingFigures } from './healing.ts';
import { messageFigures } from './messages.ts';
import { metricFigures } from './metrics.ts';
import { overTimeFigures } from './over-time.ts';
import { overviewFigures } from './overview.ts';

/** In the order of the report. Each returns no figure if the study has no data for it. */
const makers = [
  overviewFigures,
  messageFigures,
  completionFigures,
  groupFigures,
  metricFigures,
  distributionFigures,
  overTimeFigures,
  recordedFigures,
  healingFigures,
  faultFigures,
];

/** All figures of a study. */
export function figuresOf(results: StudyResults, summary: StudySummary): Figure[] {
  // The curves of messages cover the whole run. They do not answer a question about a window or another metric.
  const [first = 'reach'] = summary.keyMetrics;
  const leadsWithMetrics = results.variants[0]!.plan.messages !== undefined && !isMessageMetric(first);
  const order = new Set(leadsWithMetrics ? [overviewFigures, metricFigures, ...makers] : makers);
  return [...order].flatMap((make) => make(results, summary));
}
