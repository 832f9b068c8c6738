/**
 * The one interface of everything that judges a run: its expectations, workload, timeline, programs, audit
 * and invariants.
 * A run has one list of checks, and asks all of them however it ends. The model is Jepsen's checker.clj.
 */
import type { ClusterView, ExpectationOutcome, RunRecord } from '@skep/contract';
import type { Sample } from '../evidence/readings.ts';
import { type Expectation, type Observations, outcomeOf } from './expectations.ts';

export interface Check {
  /** Called when the cluster serves, before the run's clock starts. May throw `InconclusiveRun`. */
  prepare?(view: ClusterView): Promise<void>;
  /** Called once for each sample, before the methods below. */
  sample?(sample: Sample): void | Promise<void>;
  /** Whether it has found a failure after which the run should not go on. */
  endsRun(observations: Observations): boolean;
  /** Acts after each sample that has not ended the run. May throw `InconclusiveRun`. */
  advance?(isTimelineDone: boolean): void | Promise<void>;
  /** Whether the final values of metrics must still wait for it. */
  isWorking?(): boolean;
  /** Whether it has all that it needs. The run goes on until that holds for all checks, or until its limit. */
  isDecided(observations: Observations): boolean;
  /** Fetches its last data. Called once, when the run has reached its end, its limit or a failure. */
  finish?(): Promise<void>;
  /** Its outcomes for a run that has reached its end or its limit. */
  outcomes(observations: Observations): ExpectationOutcome[];
  /** Its outcomes for any other run. Only a violation that nothing later could have undone is a failure. */
  outcomesSoFar(observations: Observations): ExpectationOutcome[];
  /** A reason why the run is inconclusive, regardless of its outcomes. `isComplete` is false if a failure ended it. */
  problem?(isComplete: boolean): string | undefined;
  /** A reason why a failure would be inconclusive. It does not prevent a pass. */
  excuse?(): string | undefined;
  /** Broken invariants. They fail even a run that would be inconclusive, or that never started. */
  violations?(): Readonly<RunRecord['violations']>;
  /** Its figures so far, for expectations and for the record. */
  metrics?(): RunRecord['metrics'];
  /** Why one of those figures may look better than it is, or undefined. */
  doubtAbout?(metric: string): string | undefined;
  /** Its own fields of the run's record. */
  record?(): Partial<RunRecord>;
  /** Observations that do not change the verdict. */
  warnings?(): readonly string[];
  /** Ends its work in a cluster that stays, or whose data will be saved. It may be called twice, and never rejects. */
  stop?(): Promise<void>;
}

/** Asks every check. `isComplete` is false if the run ended early, or if the platform had a problem. */
export function askAll(
  checks: readonly Check[],
  observations: Observations,
  isComplete: boolean,
): ExpectationOutcome[] {
  return checks.flatMap((check) =>
    isComplete ? check.outcomes(observations) : check.outcomesSoFar(observations),
  );
}

/** The outcome of a check that has found no violation, but needed the rest of the run. */
export function stillUndecided(expectation: string): ExpectationOutcome {
  return { expectation, outcome: 'not-judged', detail: 'undecided, because the run was not completed' };
}

/** With `failsFast`, an expectation that must hold at all times ends the run when it is broken. */
export function expectationCheck(expectation: Expectation, failsFast: boolean): Check {
  const { name, isConstant = false } = expectation;
  const violationIn = (observations: Observations) => {
    // The run would have gone on, so a value that is still missing is no violation yet.
    const soFar = { ...observations, isSettled: false };
    const { outcome, violation, reason } = expectation.evaluate(soFar);
    // A node may still print in time, so the age of its values is no violation until the judge says so.
    const isBroken = outcome === 'failed' || (isConstant && violation && reason?.kind !== 'old-value');
    return isBroken ? outcomeOf(expectation, soFar) : undefined;
  };
  return {
    sample: (sample) => expectation.sample?.(sample),
    endsRun: (observations) => failsFast && isConstant && violationIn(observations) !== undefined,
    isDecided: (observations) => expectation.evaluate(observations).outcome !== 'undecided',
    outcomes: (observations) => [outcomeOf(expectation, observations)],
    outcomesSoFar: (observations) => [violationIn(observations) ?? stillUndecided(name)],
  };
}
