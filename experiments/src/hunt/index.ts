/** The logic of `skep hunt`. */

export { asSaved, type Course, scenarioWith } from '../plan/hunt/scenario-text.ts';
export { faultsIn, type HuntPlan, Targets } from '../plan/hunt/targets.ts';
export { kindsOf, longFaults, nameOf } from '../plan/hunt/timelines.ts';
export { findingInWords, findingReport, formatNodeLine, isReleaseToBlame } from './finding-text.ts';
export { type Alarm, type Finding, Hunt, type HuntPort, passesIn, repeats, repeatsFor } from './hunt.ts';
export { Roles } from './roles.ts';
export { courseInWords, crashKey, listed, symptomsOf, timelineInWords } from './symptoms.ts';
export { isSearch, type Trial, type TrialResult } from './trials.ts';
export { type NodeLine, UsualLines } from './unusual-lines.ts';
