/** The logic of `skep hunt`. */
export { type Finding, Hunt, type HuntPort, type Trial, type TrialResult } from './hunt.ts';
export { Roles } from './roles.ts';
export { scenarioWith } from './scenario-text.ts';
export { symptomsOf, timelineInWords } from './symptoms.ts';
export { faultsIn, type HuntPlan, Targets } from './targets.ts';
export { longFaults } from './timelines.ts';
