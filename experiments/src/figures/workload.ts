/** The figures of a workload. Their times count from the start of the timeline. */
import type { RunRecord, WorkloadMetricName } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { quantile } from '../basics/quantiles.ts';
import { acknowledgedIn, finalReads, missingAdds, staleReads } from '../evidence/workload/checks.ts';
import { finalAdds, type WorkloadEvidence } from '../evidence/workload/evidence.ts';

/** The acknowledged adds that no node has at the end, and those that some lack. Only a complete history shows them. */
export function lossesOf({ history, running, status }: WorkloadEvidence) {
  if (status !== 'complete') return { lost: undefined, missing: [] };
  const { lost, finals, unanswered } = finalReads(history, running);
  const haveAllAnswered = finals.length > 0 && unanswered.length === 0;
  return { lost: haveAllAnswered ? lost : undefined, missing: missingAdds(history, finals) };
}

/** A workload that did not reach its end has no figures. */
export function workloadFigures(evidence: WorkloadEvidence): RunRecord['metrics'] {
  const { history, status, quiet, recoveredAtMs } = evidence;
  if (status !== 'complete') return {};
  const { lost, missing } = lossesOf(evidence);
  const acknowledged = acknowledgedIn(history).filter(({ endedMs }) => endedMs >= 0);
  // The time for other nodes' tries, and for killing the open commands, is no outage.
  const stops = history.filter(({ kind }) => kind === 'stop').map(({ beganMs }) => beganMs);
  const lastMs = acknowledgedIn(finalAdds(evidence))[0]?.endedMs ?? Math.max(...stops);
  const ends = [0, ...acknowledged.map(({ endedMs }) => endedMs).filter((endMs) => endMs < lastMs), lastMs];
  // Nor is a quiet recovery, in which Skep tries no add.
  const quietMs = (fromMs: number, untilMs: number) =>
    Math.max(0, Math.min(untilMs, recoveredAtMs) - Math.max(fromMs, quiet?.fromMs ?? Infinity));
  const outagesMs = ends.slice(1).map((endMs, at) => endMs - ends[at]! - quietMs(ends[at]!, endMs));
  const times = acknowledged.map(({ beganMs, endedMs }) => endedMs - beganMs);
  const timeAt = (share: number) => (times.length === 0 ? undefined : quantile(times, share));
  return defined({
    acknowledged: acknowledgedIn(history).length,
    lost: lost?.length,
    missing: lost && missing.length - lost.length,
    stale: staleReads(history, lost).length,
    longestOutage: outagesMs.reduce((most, ms) => Math.max(most, ms), 0),
    addMedian: timeAt(0.5),
    addP95: timeAt(0.95),
    addP99: timeAt(0.99),
  } satisfies Record<WorkloadMetricName, number | undefined>);
}
