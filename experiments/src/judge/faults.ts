/** What follows if a fault had no effect. See docs/reference/verdicts.md#did-a-fault-happen. */
import type { Miss } from './assessment.ts';
import type { Judge, RunEvidence } from './judge.ts';

/** A fault without effect prevents a pass. */
export const judgeFaults: Judge = ({ missedFaults }) =>
  missedFaults
    .slice(0, 1)
    .map(({ reason }) => ({ expectation: 'faults', outcome: 'not-judged', detail: reason, isCertain: true }));

/** Whether an expectation may have failed only because a fault had no effect. */
export function neededFault({ atMs, mayNeedFault = false }: Miss, { missedFaults }: RunEvidence): boolean {
  return mayNeedFault && missedFaults.some((fault) => fault.atMs <= atMs);
}
