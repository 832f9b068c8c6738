/** Runs scenarios against a control API that a runner provides. */

export { textOfCell, toCsv } from './basics/csv.ts';
export { type ContentPort, describeContent, type ExperimentContent } from './cluster/content.ts';
export { enterCluster } from './cluster/lasting-cluster.ts';
export { wasExcused } from './judge/excuses.ts';
export { minimumDistributionMs } from './plan/bound.ts';
export { inlineClusters } from './plan/inline-clusters.ts';
export { inlineScripts } from './plan/inline-scripts.ts';
export { inlineStrategies } from './plan/inline-strategies.ts';
export {
  type PlannedRun,
  type PlannedVariant,
  planStudy,
  type StudyOptions,
  type StudyPlan,
  studyWarnings,
} from './plan/plan.ts';
export { secretsOfPlan } from './plan/plan-secrets.ts';
export { type RunSize, runSizeOf } from './plan/run-size.ts';
export {
  describeMistake,
  fieldName,
  MAX_SCENARIO_BYTES,
  type Mistake,
  ScenarioError,
  ScenarioSource,
} from './plan/scenario-source.ts';
export { shellCommand } from './plan/shell-command.ts';
export { optionsForCluster, whyBusy, whyUnfit } from './plan/target.ts';
export { matchesVariant } from './plan/variants.ts';
export { collectorProblem } from './record/monitor.ts';
export type { Table } from './report/chart.ts';
export { renderReport } from './report/page.ts';
export { renderCharts } from './report/standalone.ts';
export { metricsTable } from './report/tables.ts';
export {
  type ExperimentProgress,
  runExperiment,
  SLOW_CLUSTER_MS,
} from './run/experiment.ts';
export { analyse, runWarnings } from './statistics/analyse.ts';
export { estimate, ratio } from './statistics/bootstrap.ts';
export { describeChanges, describeStage } from './statistics/changes.ts';
export { type Change, comparableMetrics, compare } from './statistics/compare.ts';
export { describeFirstFailure } from './statistics/first-failure.ts';
export { formatEstimate, formatSigned, formatValue } from './statistics/format.ts';
export { comparedGroups } from './statistics/groups.ts';
export { isOverload } from './statistics/load-warnings.ts';
export { overviewText } from './statistics/overview.ts';
export {
  inconclusiveRecord,
  type StudyResults,
} from './statistics/results.ts';
export type { StudySummary } from './statistics/summary.ts';
export { coverageOf } from './statistics/values.ts';
