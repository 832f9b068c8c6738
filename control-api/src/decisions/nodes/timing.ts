/** The time limits of updates and of the changes of members. */

import { faultDurationMs } from '@skep/contract';
import type { ClusterState } from '../state/decision.ts';
import type { Reports } from './health.ts';

export interface Timing {
  /** How long a new machine must be ready to count as healthy. */
  readonly minReadyMs: number;
  /** How long a new machine, or a waiting update, may make no progress. */
  readonly deadlineMs: number;
  /** When this control API started, or when the latest fault ended. The time before that does not count towards a deadline. */
  readonly sinceMs: number;
  readonly now: number;
}

/** An injected fault may keep a good version from becoming healthy. A clock that stays wrong does not count as one. */
export function timingOf(
  { faults }: ClusterState,
  input: Omit<Timing, 'sinceMs' | 'now'> & { reports: Reports },
  now: number,
): Timing {
  const faultEndsMs = [...faults.values()].map(({ fault, injectedAtMs, untilMs }) =>
    faultDurationMs(fault) > 0 ? Math.min(untilMs, now) : injectedAtMs,
  );
  return { ...input, sinceMs: Math.max(input.reports.sinceMs, ...faultEndsMs), now };
}

/** Whether the deadline has passed for a wait that began at `fromMs`. */
export function isLate(fromMs: number, { deadlineMs, sinceMs, now }: Timing): boolean {
  return now - Math.max(fromMs, sinceMs) > deadlineMs;
}
