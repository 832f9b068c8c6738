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
  return makers.flatMap((make) => make(results, summary));
}
