/** The logic of `skep hunt`. */
export { type Finding, Hunt, type HuntPort, type Trial, type TrialResult } from './hunt.ts';
export { scenarioWith } from './scenario-text.ts';
export { faultsInWords, symptomsOf } from './symptoms.ts';
export { type HuntPlan, huntIssues, Targets } from './targets.ts';
export { singleFaults } from './timelines.ts';
