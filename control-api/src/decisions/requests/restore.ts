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
import { type RedeploymentInput, replace } from '../healing/redeployment.ts';
import { rejoinEmpty } from '../nodes/departures.ts';
import { withCurrentSpec } from '../nodes/differences.ts';
import { followRestore } from '../nodes/founding.ts';
import {
  type ClusterState,
  currentMachine,
  type Decided,
  type Decision,
  put,
  remove,
} from '../state/decision.ts';
import type { DiskRow, PendingRestore } from '../state/rows.ts';
import { programSlot, withRequest } from './stops.ts';

type Restoring = DiskRow & { readonly restore: PendingRestore };

const restoring = ({ disks }: ClusterState): Restoring[] =>
  [...disks.values()].filter((disk): disk is Restoring => disk.restore !== undefined);

/** Step 1. A request may repeat or correct an open one, and the other slots of that one still wait for these. */
export function decideRestore(
  state: ClusterState,
  bySlot: ReadonlyMap<string, Omit<PendingRestore, 'batch'>>,
): Decision<undefined> {
  for (const name of bySlot.keys()) {
    const slot = programSlot(state, name);
    if ('refusal' in slot) return slot;
  }
  const open = restoring(state);
  const batch =
    open.find(({ slot }) => bySlot.has(slot))?.restore.batch ??
    Math.max(0, ...open.map(({ restore }) => restore.batch)) + 1;
  const changes = [...bySlot].map(([slot, restore]) =>
    put.disk({ ...state.disks.get(slot), slot, restore: { ...restore, batch } }),
  );
  return { answer: undefined, changes, guards: ['about'] };
}

/** The slots that await step 2. One that is leaving stops anyway. */
export function slotsToStop(state: ClusterState): string[] {
  return restoring(state)
    .filter(({ slot, restore }) => !restore.hasBegun && !('refusal' in programSlot(state, slot)))
    .map(({ slot }) => slot);
}

/** Step 2. */
export function decideStopForRestore(
  state: ClusterState,
  input: Pick<RedeploymentInput, 'slot' | 'heard' | 'drainMs' | 'reportedTerm'>,
  now: number,
): Decided<undefined> {
  if (!slotsToStop(state).includes(input.slot)) return { answer: undefined };
  const disk = state.disks.get(input.slot) as Restoring;
  const slot = state.slots.get(input.slot)!;
  const { addresses, isForced, isStopped = slot.desired?.isStopped ?? false } = disk.restore;
  // The new disk may record an old stop or start. This later request wins over that.
  const next = withRequest({ ...withCurrentSpec(state, slot), addresses }, isStopped, now);
  const request = {
    ...input,
    by: { kind: 'operator' },
    cause: 'operator',
    reason: 'restored by an operator',
    term: state.lease.term,
    ...(isForced && { isForced }),
  } as const;
  const replaced = replace(state, next, currentMachine(state, slot), request, now);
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
      put.disk({ ...disk, restore: { ...disk.restore, hasBegun: true } }),
    ],
  };
}

/** For step 3: the rows of a restore whose old machines have all ended. Empty if there is no such restore. */
export function stoppedRestore(state: ClusterState): readonly Restoring[] {
  const hasStopped = ({ slot: name, restore }: Restoring) => {
    const slot = state.slots.get(name);
    const isStopping = state.effects.values().some(({ kind, slot }) => kind === 'stop' && slot === name);
    return !isStopping && (restore.hasBegun || slot === undefined || currentMachine(state, slot).gone);
  };
  const batches = Map.groupBy(restoring(state), ({ restore }) => restore.batch);
  return batches.values().find((rows) => rows.every(hasStopped)) ?? [];
}

export function assignmentOf({ about }: ClusterState, { slot, restore }: Restoring): DiskAssignment {
  const { id, isEmpty, replaces, addresses } = restore;
  const { host } = addresses.listen;
  return defined({ clusterUid: about.uid, cluster: about.name, slot, host, id, isEmpty, replaces });
}

/** Step 4. If a later request has changed one of the rows meanwhile, all of them wait for that. */
export function decideRestored(
  state: ClusterState,
  assigned: readonly Restoring[],
  now: number,
): Decided<undefined> {
  const isUnchanged = ({ slot, restore }: Restoring) =>
    JSON.stringify(state.disks.get(slot)?.restore) === JSON.stringify(restore);
  if (!assigned.every(isUnchanged)) return { answer: undefined };
  return {
    answer: undefined,
    changes: [
      ...assigned.map(({ slot, restore }) =>
        put.disk({ slot, restoredId: restore.id, ...(!restore.isEmpty && { usedSince: 0 }) }),
      ),
      ...assigned.flatMap(({ slot, restore }) => (restore.isEmpty ? rejoinEmpty(state, slot, now) : [])),
      ...followRestore(
        state,
        assigned.map(({ slot }) => slot),
      ),
    ],
    events: assigned.map(({ slot, restore }) => {
      const { generation = 1 } = state.slots.get(slot) ?? {};
      return { kind: 'disk-replaced', slot, generation, data: { disk: restore.id } };
    }),
  };
}
