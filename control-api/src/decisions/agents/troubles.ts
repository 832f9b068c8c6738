/**
 * Turns the troubles that the control API observes into events. The rows remember each open trouble, so that its end
 * also gets an event after a restart of the control API.
 */

import {
  type Change,
  type ClusterState,
  type Decided,
  type DecidedEvent,
  MAX_CHANGES,
  put,
  remove,
} from '../state/decision.ts';
import type { TroubleRow } from '../state/rows.ts';

/** `observed` has the present troubles, by slot. If too many have changed for one commit, the next call goes on. */
export function decideTroubles(
  { troubles }: ClusterState,
  observed: ReadonlyMap<string, TroubleRow>,
): Decided<undefined> {
  const changes: Change[] = [];
  const events: DecidedEvent[] = [];
  for (const slot of new Set([...troubles.keys(), ...observed.keys()])) {
    const [before, present] = [troubles.get(slot), observed.get(slot)];
    if (before?.trouble === present?.trouble && before?.generation === present?.generation) continue;
    if (before !== undefined)
      events.push({
        kind: 'trouble-ended',
        slot,
        generation: before.generation,
        data: { trouble: before.trouble },
      });
    if (present !== undefined)
      events.push({ kind: `node-${present.trouble}`, slot, generation: present.generation, data: {} });
    changes.push(present === undefined ? remove('troubles', slot) : put.trouble(present));
    if (changes.length === MAX_CHANGES) break;
  }
  return changes.length === 0 ? { answer: undefined } : { answer: undefined, changes, events };
}
