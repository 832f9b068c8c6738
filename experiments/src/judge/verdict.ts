/** Asks all judges, and turns their assessments into the verdict of a run. */
import type { ExpectationOutcome, Verdict } from '@skep/contract';
import type { Assessment } from './assessment.ts';
import { excuseOverload, excuseStarvation } from './excuses.ts';
import { judgeExpectations } from './expectations.ts';
import type { Judge, RunEvidence } from './judge.ts';
import { judgeMessages } from './messages.ts';
import { judgePrograms } from './programs.ts';
import { judgeTimeline } from './timeline.ts';
import { judgeWorkload } from './workload/findings.ts';

/** In the order in which a run's record lists the outcomes. */
const judges: readonly Judge[] = [
  judgeWorkload,
  judgeMessages,
  judgeExpectations,
  judgeTimeline,
  judgePrograms,
];

export const assess: Judge = (evidence) => judges.flatMap((judge) => judge(evidence));

/** The final form of an assessment. If the run ended early, only a certain one keeps its outcome. */
export function outcomeOf(
  assessment: Assessment,
  ending: RunEvidence['ending'] = 'complete',
): ExpectationOutcome {
  const {
    expectation,
    outcome,
    isCertain,
    endsRun: _,
    failedAtMs: __,
    allowedMs: ___,
    ...facts
  } = assessment;
  if (ending === 'early' && !isCertain)
    return { expectation, outcome: 'not-judged', detail: 'undecided, because the run was not completed' };
  return { expectation, outcome: outcome === 'undecided' ? 'failed' : outcome, ...facts };
}

/** The outcomes of a run that has ended. */
export function outcomesOf(evidence: RunEvidence): ExpectationOutcome[] {
  const { ending, starved, overloaded = [], nowMs } = evidence;
  return assess(evidence).map((assessment) => {
    const { failedAtMs = assessment.violation?.atMs ?? nowMs } = assessment;
    const outcome = excuseStarvation(
      outcomeOf(assessment, ending),
      starved,
      failedAtMs,
      assessment.allowedMs,
    );
    return excuseOverload(outcome, overloaded, failedAtMs);
  });
}

export function verdictOf(outcomes: readonly ExpectationOutcome[]): Verdict {
  if (outcomes.some(({ outcome }) => outcome === 'failed')) return 'failed';
  // Only the invariants may stay unjudged, so that one file works on all runners.
  const required = outcomes.filter(
    ({ expectation, outcome }) => expectation !== 'invariants' || outcome === 'passed',
  );
  return required.length > 0 && required.every(({ outcome }) => outcome === 'passed')
    ? 'passed'
    : 'inconclusive';
}

/** The run metric `recoveryTime`, unless a metric did not recover. */
export function recoveryTimeOf(outcomes: readonly ExpectationOutcome[]): Record<string, number> {
  const recoveryTime = Math.max(
    ...outcomes.flatMap(({ recovery }) => (recovery ? (recovery.tookMs ?? Infinity) : [])),
  );
  return Number.isFinite(recoveryTime) ? { recoveryTime } : {};
}
