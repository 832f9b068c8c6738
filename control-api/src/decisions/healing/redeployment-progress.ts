/**
 * Tracks a redeployment's progress. Its state is derived from its milestone times. It is complete when the
 * new machine is serving and the old one is confirmed gone.
 */
import type { RedeploymentState, RedeploymentTimes } from '@skep/contract';
import { type Change, type ClusterState, type DecidedEvent, put } from '../state/decision.ts';
import { machineKey, type RedeploymentRow } from '../state/rows.ts';

export interface Progress {
  readonly changes: readonly Change[];
  readonly events: readonly DecidedEvent[];
}

type Milestones = Partial<Omit<RedeploymentTimes, 'askedMs' | 'acceptedMs' | 'completeMs' | 'cancelledMs'>>;

const nothing: Progress = { changes: [], events: [] };

export function isFinished({ state }: RedeploymentRow): boolean {
  return state === 'complete' || state === 'cancelled';
}

/** Records milestones of the redeployment that creates this generation, if any. Existing times are kept. */
export function reached(
  state: ClusterState,
  slot: string,
  generation: number,
  milestones: Milestones,
  now: number,
): Progress {
  const row = state.redeployments.get(machineKey(slot, generation));
  if (row === undefined) return nothing;
  const times: RedeploymentTimes = { ...milestones, ...row.times };
  const completes =
    !isFinished(row) && times.servingMs !== undefined && times.goneMs !== undefined
      ? { completeMs: now }
      : {};
  const after = withTimes(row, { ...times, ...completes });
  return {
    changes: [put.redeployment(after)],
    events:
      after.state === 'complete' && row.state !== 'complete'
        ? [
            {
              kind: 'redeployment-complete',
              slot,
              generation,
              data: { from: row.fromGeneration, tookMs: Math.round(now - row.times.acceptedMs) },
            },
          ]
        : [],
  };
}

/** Clears the milestones of a failed launch attempt. */
export function resetForRetry(row: RedeploymentRow): RedeploymentRow {
  const { launchingMs: _, launchedMs: _1, bootedMs: _2, joinedMs: _3, ...times } = row.times;
  return withTimes({ ...row, attempts: row.attempts + 1 }, times);
}

export function cancelled(row: RedeploymentRow, now: number): RedeploymentRow {
  return isFinished(row) ? row : withTimes(row, { ...row.times, cancelledMs: now });
}

function withTimes(row: RedeploymentRow, times: RedeploymentTimes): RedeploymentRow {
  return { ...row, state: stateAt(times), times };
}

function stateAt(times: RedeploymentTimes): RedeploymentState {
  if (times.cancelledMs !== undefined) return 'cancelled';
  if (times.completeMs !== undefined) return 'complete';
  if (times.servingMs !== undefined) return 'serving';
  if (times.joinedMs !== undefined) return 'joining';
  if (times.launchedMs !== undefined) return 'booting';
  return times.goneMs === undefined ? 'stopping' : 'launching';
}
