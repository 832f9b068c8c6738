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
export type { StudyResults, VariantResults } from './study/results.ts';
