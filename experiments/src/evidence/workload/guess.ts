/** Lets a hunt shrink a loss without waiting for each recovery. The values may still come back, so this is no evidence. */
import type { RunRecord } from '@skep/contract';
import { acknowledgedIn, lastReads } from './checks.ts';
import type { WorkloadEvidence } from './evidence.ts';

/** The problem of a run that has ended for that reason. */
export const GUESSED_LOSS =
  'Values seem to be lost, so this trial ended early. That is only a guess. The reruns wait for the whole recovery.';

export const isGuess = ({ problem }: RunRecord): boolean => problem?.endsWith(GUESSED_LOSS) === true;

/** Whether each node has read since `sinceMs`, and all these reads lack one value that was acknowledged before. */
export function seemsLost({ history, running }: WorkloadEvidence, sinceMs: number): boolean {
  const last = lastReads(history);
  const reads = running.flatMap((slot) => last.get(slot) ?? []).filter(({ read }) => read.beganMs > sinceMs);
  if (reads.length === 0 || reads.length < running.length) return false;
  return acknowledgedIn(history).some(
    ({ value, endedMs }) => endedMs < sinceMs && reads.every(({ values }) => !values.has(value)),
  );
}
