/** Finds the nodes of a lasting cluster that are in trouble because something has not happened. No agent can report that. */
import { rulesOf } from '@skep/contract';
import type { ClusterState } from '../decisions/decision.ts';
import { missingSlots } from '../decisions/programs.ts';
import type { TroubleRow } from '../decisions/rows.ts';
import type { Liveness } from './liveness.ts';
import { observeNode } from './node-views.ts';
import { healthOverTime } from './program-health.ts';

/** By slot. */
export function observeTroubles(
  state: ClusterState,
  liveness: Liveness,
  now: number,
): Map<string, TroubleRow> {
  const found = new Map<string, TroubleRow>();
  if (!rulesOf(state.about).raisesAlarms || state.about.state !== 'active') return found;
  for (const row of state.slots.values()) {
    const { slot, generation } = row;
    const node = observeNode(state, row, liveness, now);
    const isOnItsWay = node.health === 'starting' || node.health === 'restarting';
    // After a restart of the control API, a silent node stays so until its first report.
    const staysSilent = node.health === 'silent' && state.troubles.get(slot)?.trouble === 'silent';
    if (node.isSilent || staysSilent) found.set(slot, { slot, generation, trouble: 'silent' });
    else if (isOnItsWay && healthOverTime(state, node, now) === 'unready')
      found.set(slot, { slot, generation, trouble: 'overdue' });
  }
  for (const slot of missingSlots(state)) {
    const { generation = 1 } = state.slots.get(slot) ?? state.removedSlots.get(slot) ?? {};
    found.set(slot, { slot, generation, trouble: 'missing' });
  }
  return found;
}
