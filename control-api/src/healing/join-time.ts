import { diskOrderOf } from '../decisions/nodes/disks.ts';
import { type ClusterState, currentMachine } from '../decisions/state/decision.ts';
import { templateOf } from '../decisions/state/groups.ts';
import type { SlotRow } from '../decisions/state/rows.ts';

const MAX_DOWNLOADS = 6;

/**
 * How many times a new machine gets `downloadMs`, for its group's image or for the blocks of a restored disk. It has no agent yet
 * that could report progress. So each failed start gives the next one more time, and a large image joins in the end.
 */
export function downloadsOf(state: ClusterState, slot: SlotRow): number {
  const isRestored = diskOrderOf(state, slot)?.id !== undefined;
  if (!isRestored && templateOf(state, slot).machine.image === undefined) return 0;
  const failures = currentMachine(state, slot).failedStarts?.count ?? 0;
  return Math.min(1 + failures, MAX_DOWNLOADS);
}
