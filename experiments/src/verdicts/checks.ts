/**
 * The one interface of everything that judges a run: its expectations, its workload, its timeline and its programs.
 * A run has one list of checks, and asks all of them however it ends. The model is Jepsen's checker.clj.
 */
import type { ExpectationOutcome } from '@skep/contract';
import { type Expectation, type Observations, outcomeOf } from './expectations.ts';
import type { Sample } from './readings.ts';

export interface Check {
  /** Called once for each sample, before the methods below. */
  sample?(sample: Sample): void | Promise<void>;
  /** Whether it has found a failure after which the run should not go on. */
  endsRun(observations: Observations): boolean;
  /** Whether it has all that it needs. The run goes on until that holds for all checks, or until its limit. */
  isDecided(observations: Observations): boolean;
  /** Its outcomes for a run that has reached its end or its limit. */
  outcomes(observations: Observations): ExpectationOutcome[];
  /** Its outcomes for any other run. Only a violation that nothing later could have undone is a failure. */
  outcomesSoFar(observations: Observations): ExpectationOutcome[];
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
