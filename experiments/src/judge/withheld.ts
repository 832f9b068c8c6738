/**
 * Finds the failures for which the scenario has made the evidence impossible. The program is not to blame for those. See
 * docs/reference/verdicts.md#who-caused-a-failure.
 */
import { parseMetric, type Reason } from '@skep/contract';
import type { NodeEvidence } from '../evidence/nodes.ts';
import type { Assessment } from './assessment.ts';

/** Whether a failure only lacks values, and none of its nodes could have had one. */
export function isWithheld(reason: Reason, nodes: NodeEvidence): boolean {
  const hasFinishedEarly = (slot: string) => finishedInFault(slot, nodes);
  // Without any slot, the scenario has taken all nodes away.
  if (reason.kind === 'no-value') return reason.slots?.every(hasFinishedEarly) === true;
  if (reason.kind !== 'old-value' && reason.kind !== 'no-growth') return false;
  return reason.slot !== undefined && hasFinishedEarly(reason.slot);
}

/** Skep cannot tell whether such a program has given up, or has done its work. A later exit follows a silence of its own. */
function finishedInFault(slot: string, { histories, faults, maxAgeMs }: NodeEvidence): boolean {
  const states = histories.find((node) => node.slot === slot)?.states;
  const finishedAtMs = states?.findLast(({ state }) => state === 'finished')?.fromMs ?? Infinity;
  return faults.some(({ atMs, forMs }) => finishedAtMs <= atMs + forMs + maxAgeMs);
}

/** The evidence for expectations closes before the checks, so a name that only a check observes comes too late. */
export function withLateObservation(
  assessment: Assessment,
  observedByChecks: ReadonlySet<string> | undefined,
): Assessment {
  if (assessment.reason?.kind !== 'no-value') return assessment;
  const { group, name } = parseMetric(assessment.expectation);
  if (!observedByChecks?.has(`${group}.${name}`)) return assessment;
  const detail = `only a check has observed ${name}, and that is too late: give its script a time instead of \`at: end\``;
  return { ...assessment, causedBy: 'scenario', detail };
}
