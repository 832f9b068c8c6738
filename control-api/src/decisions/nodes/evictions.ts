/** How many nodes of a group a platform must leave running when it moves machines, as in a drain of Kubernetes. */
import { batchSize, isUpdating, prefixOf } from '@skep/contract';
import type { ClusterState } from '../state/decision.ts';
import { groupOf } from '../state/groups.ts';
import { missingSlots } from './differences.ts';

/** By group, without the groups that need no node. A node that is missing, stopped or being replaced counts as unavailable. */
export function minAvailableOf(state: ClusterState): Map<string, number> {
  const missing = missingSlots(state).filter((slot) => !state.slots.has(slot));
  const minimums = new Map<string, number>();
  for (const [name, slots] of Map.groupBy(state.slots.values(), ({ group }) => group)) {
    const size = slots.length + missing.filter((slot) => prefixOf(slot) === name).length;
    const needed = size - batchSize(groupOf(state, slots[0]!), size);
    // Without this bound, a group that has too many stopped nodes could not even move those.
    const running = slots.filter(({ desired }) => !desired?.isStopped).length;
    if (needed <= 0 || running === 0) continue;
    // An update and a drain could otherwise each take a node in the same moment.
    minimums.set(name, isUpdating(state.update) ? running : Math.min(needed, running));
  }
  return minimums;
}
