/** The checks that need the monitor or the runner. They are here because `verdicts/` must know neither. */
import type { ProgramData } from '../figures/program-metrics.ts';
import type { Check } from '../judge/checks.ts';
import type { Audit, Shortage } from './audit.ts';
import type { Collector, Monitor } from './monitor.ts';

/** A check as the run drives it. Every `Check` is one. */
export interface RunCheck extends Check {
  /** Called just before the timeline starts. */
  begin?(monitor: Monitor): void;
  /** The single events that it has collected, for the metrics of windows. */
  data?(): ProgramData;
  /** Passes on its data for the bundle, however a run ends after `begin`. */
  save?(collector: Collector): void;
}

const withoutOutcomes: Check = {
  endsRun: () => false,
  isDecided: () => true,
  outcomes: () => [],
  outcomesSoFar: () => [],
};

/** The invariants count even if the scenario does not expect them. Only the simulator has some. */
export function invariantsCheck(violations: Check['violations']): Check {
  return { ...withoutOutcomes, violations };
}

/** A failure says nothing about the subject if the platform has had a problem. A doubt only prevents a pass. */
export function auditCheck(audit: Audit, onShortage: (shortage: Shortage | undefined) => void): Check {
  return {
    ...withoutOutcomes,
    sample: async () => onShortage(audit.shortage),
    isDecided: () => audit.doubt === undefined,
    problem: (isComplete) => audit.problem ?? (isComplete ? audit.doubt : undefined),
    excuse: () => audit.shortage?.reason,
    warnings: () => [...audit.ignoredOutput].map(([message, slot]) => `${slot}: ${message}`),
  };
}
