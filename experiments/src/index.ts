/** Runs scenarios against a control API that a runner provides. */
export { minimumDistributionMs } from './bound.ts';
export { type ContentPort, describeContent, type ExperimentContent } from './content.ts';
export {
  type ExperimentProgress,
  runExperiment,
  SLOW_CLUSTER_MS,
} from './experiment.ts';
export { isOverload } from './load.ts';
export { collectorProblem } from './observe/observer.ts';
export type { Table } from './report/figure.ts';
export { renderReport } from './report/page.ts';
export { renderFigures } from './report/standalone.ts';
export { metricsTable } from './report/tables.ts';
export { analyse, runWarnings } from './statistics/analyse.ts';
export { estimate, ratio } from './statistics/bootstrap.ts';
export { describeChanges } from './statistics/changes.ts';
export { type Change, comparableMetrics, compare } from './statistics/compare.ts';
export { describeFirstFailure } from './statistics/first-failure.ts';
export { formatEstimate, formatSigned, formatValue } from './statistics/format.ts';
export { comparedGroups } from './statistics/groups.ts';
export { overviewText } from './statistics/overview.ts';
export type { StudySummary } from './statistics/summary.ts';
export { toCsv } from './statistics/table.ts';
export { coverageOf } from './statistics/values.ts';
export { inlineScripts } from './study/inline-scripts.ts';
export { inlineStrategies } from './study/inline-strategies.ts';
export {
  type PlannedRun,
  type PlannedVariant,
  planStudy,
  type StudyOptions,
  type StudyPlan,
  studyWarnings,
} from './study/plan.ts';
export {
  inconclusiveRecord,
  type StudyResults,
} from './study/results.ts';
export { type RunSize, runSizeOf } from './study/run-size.ts';
export {
  describeMistake,
  fieldName,
  MAX_SCENARIO_BYTES,
  type Mistake,
  ScenarioError,
  ScenarioSource,
} from './study/scenario-source.ts';
export { shellCommand } from './study/shell-command.ts';
export { matchesVariant } from './study/variants.ts';
