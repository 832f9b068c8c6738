/** Cluster deletion: cancels launches and stops all machines before the rows are removed. */

import { cancelled, isFinished } from '../healing/redeployment-progress.ts';
import { type ClusterState, type Decided, MAX_CHANGES, put, remove } from '../state/decision.ts';
import { openRestores } from '../state/intent.ts';
import { effectKey } from '../state/rows.ts';

/**
 * Returns the next batch of deletion changes that fits in a commit. The reconciler repeats it until nothing
 * changes. This also catches launches that another control API added before it saw the deletion.
 */
export function decideDelete(state: ClusterState, now: number, deletesDisks = false): Decided<undefined> {
  const isBegun = state.about.state === 'deleting';
  const needless = [...state.effects].filter(([, { kind }]) => kind === 'launch');
  const about = {
    ...state.about,
    state: 'deleting' as const,
    ...(deletesDisks && { deletesDisksAtMs: now }),
  };
  const stops = [...state.machines.values()]
    .filter((machine) => !machine.gone)
    .map(({ slot, generation, attempt }) => ({
      kind: 'stop' as const,
      slot,
      generation,
      attempt,
      notBeforeMs: now,
    }))
    .filter((effect) => !state.effects.has(effectKey(effect)));
  const changes = [
    ...(isBegun && !deletesDisks ? [] : [put.about(about)]),
    ...needless.map(([key]) => remove('effects', key)),
    ...stops.map(put.effect),
    ...[...state.redeployments.values()]
      .filter((row) => !isFinished(row))
      .map((row) => put.redeployment(cancelled(row, now))),
  ];
  if (changes.length === 0) return { answer: undefined };
  return {
    answer: undefined,
    changes: changes.slice(0, MAX_CHANGES),
    events: isBegun ? [] : [{ kind: 'cluster-deleting', data: {} }],
  };
}

/** Whether the cluster is being deleted and the launcher has confirmed that all its machines have stopped. */
export function isEnded(state: ClusterState): boolean {
  return (
    state.about.state === 'deleting' &&
    state.effects.size === 0 &&
    openRestores(state).length === 0 &&
    [...state.machines.values()].every((machine) => machine.gone)
  );
}
