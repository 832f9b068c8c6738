/** Runs scenarios against a control API that a runner provides. */
export { minimumDistributionMs, type SwarmRates } from './bound.ts';
export { type ContentPort, describeContent, type ExperimentContent } from './content.ts';
export {
  type ExperimentComponents,
  type ExperimentListener,
  type ExperimentOptions,
  type ExperimentProgress,
  runExperiment,
  type Violation,
} from './experiment.ts';
export { generatedContent } from './generated-content.ts';
export { collectorProblem } from './observe/observer.ts';
export type { Table } from './report/figure.ts';
export { renderReport } from './report/page.ts';
export { renderFigures } from './report/standalone.ts';
export { metricsTable } from './report/tables.ts';
export { analyse } from './statistics/analyse.ts';
export { estimate } from './statistics/bootstrap.ts';
export { type Change, comparableMetrics, compare } from './statistics/compare.ts';
export { formatEstimate, formatSigned, formatValue } from './statistics/format.ts';
export { overviewText } from './statistics/overview.ts';
export type { StudySummary } from './statistics/summary.ts';
export { inlineScripts } from './study/inline-scripts.ts';
export {
  commandOf,
  type PlannedRun,
  type PlannedVariant,
  parseScenario,
  planOfManifest,
  planStudy,
  type StudyOptions,
  type StudyPlan,
  shellCommand,
} from './study/plan.ts';
export {
  type FinishedRun,
  inconclusiveRecord,
  resultsOfRun,
  resultsOfStudy,
  type StudyResults,
  type VariantResults,
} from './study/results.ts';
export { runnerLimits } from './study/runner-limits.ts';
export { describeMistake, type Mistake, maxScenarioBytes, ScenarioError } from './study/scenario-source.ts';
export { type Row, rowsOf, toCsv } from './study/table.ts';
export { matchesVariant } from './study/variants.ts';
export { type Workload, workloadOf } from './study/workload.ts';
