/**
 * The stored steps of a restore. The new disks exist before the first step, so that most failures leave the nodes running.
 * 1. One commit notes each slot's new disk. From then on, the restore also ends after a restart or a deletion of the cluster.
 * 2. Each slot gets a new generation, and its old machine stops. That takes one commit for each slot, because commits are small.
 * 3. When all those machines have ended, the runner marks the new disks and the old ones.
 * 4. One commit lets all the slots launch. Their programs stay stopped, unless the request says otherwise.
 */

import type { DiskAssignment } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { forceStops } from '../healing/machine-life.ts';
import type { Observed } from '../healing/redeployment.ts';
import { replaceOnRequest } from '../healing/redeployment.ts';
import { rejoinEmpty } from '../nodes/departures.ts';
import { slotsOf, withCurrentSpec } from '../nodes/differences.ts';
import { followRestore } from '../nodes/founding.ts';
import {
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  hasPendingStop,
  put,
  remove,
} from '../state/decision.ts';
import type { OpenRestore } from '../state/intent.ts';
import { openRestores, restoreOf, withRequestOf } from '../state/intent.ts';
import type { PendingRestore } from '../state/rows.ts';
import { programSlot } from './stops.ts';

/** Step 1. A request may repeat or correct an open one, and the other slots of that one still wait for these. */
export function decideRestore(
  state: ClusterState,
  bySlot: ReadonlyMap<string, Omit<PendingRestore, 'batch'>>,
): Decision<undefined> {
  for (const name of bySlot.keys()) {
    const slot = programSlot(state, name);
    if ('refusal' in slot) return slot;
  }
  const open = openRestores(state);
  const batch =
    open.find(({ slot }) => bySlot.has(slot))?.batch ?? Math.max(0, ...open.map((each) => each.batch)) + 1;
  const changes = [...bySlot].map(([slot, wanted]) =>
    put.disk({ ...state.disks.get(slot), slot, restore: { ...wanted, batch } }),
  );
  return { answer: undefined, changes, guards: ['about'] };
}

/** The slots that await step 2. One that is leaving stops anyway. */
export function slotsToStop(state: ClusterState): string[] {
  return openRestores(state)
    .filter(({ slot, hasBegun }) => !hasBegun && !('refusal' in programSlot(state, slot)))
    .map(({ slot }) => slot);
}

/** Step 2. */
export function decideStopForRestore(
  state: ClusterState,
  input: Observed & { readonly slot: string },
  now: number,
): Decided<undefined> {
  if (!slotsToStop(state).includes(input.slot)) return { answer: undefined };
  const pending = restoreOf(state, input.slot)!;
  const { addresses, isForced } = pending;
  // The new disk may record an old stop or start. This later request wins over that.
  const next = withRequestOf(
    pending,
    { ...withCurrentSpec(state, state.slots.get(input.slot)!), addresses },
    now,
  );
  const request = { ...input, reason: 'restored by an operator', ...(isForced && { isForced }) };
  const replaced = replaceOnRequest(state, next, request, now);
  // The old disk stays, even if an earlier request for an empty disk still waits to delete it.
  const deletions = [...state.effects].filter(
    ([, { kind, slot }]) => kind === 'delete-disk' && slot === input.slot,
  );
  return {
    ...replaced,
    answer: undefined,
    changes: [
      ...(isForced ? forceStops(state, input.slot).filter(({ table }) => table === 'effects') : []),
      ...replaced.changes,
      ...deletions.map(([key]) => remove('effects', key)),
      put.disk({ ...state.disks.get(input.slot)!, restore: { ...pending, hasBegun: true } }),
    ],
  };
}

/** For step 3: the slots of a restore whose old machines have all ended. Empty if there is no such restore. */
export function stoppedRestore(state: ClusterState): readonly OpenRestore[] {
  const hasStopped = ({ slot: name, hasBegun }: OpenRestore) => {
    const slot = state.slots.get(name);
    return (
      !hasPendingStop(state, name) && (hasBegun || slot === undefined || currentMachine(state, slot).gone)
    );
  };
  const batches = Map.groupBy(openRestores(state), ({ batch }) => batch);
  return batches.values().find((rows) => rows.every(hasStopped)) ?? [];
}

export function assignmentOf({ about }: ClusterState, open: OpenRestore): DiskAssignment {
  const { slot, id, isEmpty, replaces, addresses } = open;
  const { host } = addresses.listen;
  return defined({ clusterUid: about.uid, cluster: about.name, slot, host, id, isEmpty, replaces });
}

/** Step 4. If a later request has changed one of the rows meanwhile, all of them wait for that. */
export function decideRestored(
  state: ClusterState,
  assigned: readonly OpenRestore[],
  now: number,
): Decided<undefined> {
  const isUnchanged = ({ slot, ...before }: OpenRestore) =>
    JSON.stringify(restoreOf(state, slot)) === JSON.stringify(before);
  if (!assigned.every(isUnchanged)) return { answer: undefined };
  return {
    answer: undefined,
    changes: [
      ...assigned.map(({ slot, id, isEmpty }) =>
        put.disk({ slot, restoredId: id, ...(!isEmpty && { usedSince: 0 }) }),
      ),
      ...assigned.flatMap(({ slot, isEmpty }) => (isEmpty ? rejoinEmpty(state, slot) : [])),
      ...followRestore(state, slotsOf(assigned), now),
    ],
    events: assigned.map(({ slot, id }) => {
      const { generation = 1 } = state.slots.get(slot) ?? {};
      return { kind: 'disk-replaced', slot, generation, data: { disk: id } };
    }),
  };
}
