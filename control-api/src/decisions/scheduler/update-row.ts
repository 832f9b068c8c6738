import { formatMachineId, isUpdating, type UpdateView } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { slotsOf } from '../nodes/differences.ts';
import { type ClusterState, type Decided, put } from '../state/decision.ts';
import type { UpdateFailure, UpdateRow } from '../state/rows.ts';
import { inPhase, recordsOf } from '../state/update-records.ts';

/** The update, unless it has ended or failed. */
export const openUpdateOf = ({ update }: ClusterState): UpdateRow | undefined =>
  isUpdating(update) && !update!.failure ? update : undefined;

/** The update after a failure. It ends once the control API has read the log of the failed machine. */
export function stopped(update: UpdateRow, failure: UpdateFailure, now: number): UpdateRow {
  return { ...update, state: 'stopping', failure, message: failure.message, changedAtMs: now };
}

/** Most steps only wait, and need no commit. */
export function save(state: ClusterState, update: UpdateRow): Decided<undefined> {
  const isSame = JSON.stringify(update) === JSON.stringify(state.update);
  return isSame ? { answer: undefined } : { answer: undefined, changes: [put.update(update)] };
}

export function ended(
  update: UpdateRow,
  state: 'complete' | 'failed' | 'cancelled',
  now: number,
): Decided<undefined> {
  const message = state === 'failed' ? update.message : undefined;
  const program =
    state === 'failed' && update.failure?.cause === 'program' ? update.failure.machine : undefined;
  return {
    answer: undefined,
    changes: [put.update(defined({ ...update, state, message, endedAtMs: now }))],
    events: [{ kind: 'update-ended', data: defined({ update: update.id, state, message, program }) }],
  };
}

export function updateView(row: UpdateRow): UpdateView {
  const { id, state, startedAtMs, endedAtMs, warnings, message, log } = row;
  const records = recordsOf(row);
  return {
    id,
    state,
    startedAtMs,
    endedAtMs,
    pending: inPhase(records, 'pending').map(formatMachineId),
    starting: inPhase(records, 'starting').map(formatMachineId),
    done: inPhase(records, 'done').map(formatMachineId),
    toAdd: slotsOf(inPhase(records, 'to-add')),
    toRemove: slotsOf(inPhase(records, 'to-remove')),
    removed: slotsOf(inPhase(records, 'removed')),
    killed: records.flatMap(({ slot, killed = [] }) =>
      killed.map((generation) => formatMachineId({ slot, generation })),
    ),
    warnings,
    message,
    log,
  };
}
