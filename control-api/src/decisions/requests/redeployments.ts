/** Decisions for operator requests: cancel a redeployment, or replace a slot's machine. */

import type { Approved, Disk } from '@skep/contract';
import { isUpdating } from '@skep/contract';
import { forceStops } from '../healing/machine-life.ts';
import type { Observed } from '../healing/redeployment.ts';
import { replaceOnRequest } from '../healing/redeployment.ts';
import { cancelled, isFinished } from '../healing/redeployment-progress.ts';
import { mustLeave, skipCommands, withDeparture } from '../nodes/departures.ts';
import { withCurrentSpec } from '../nodes/differences.ts';
import { diskDeletion } from '../nodes/disks.ts';
import {
  type Change,
  type ClusterState,
  currentMachine,
  type Decision,
  pendingLaunches,
  put,
  refuse,
  remove,
} from '../state/decision.ts';
import { isLeaving, restoreOf, wantsMachine } from '../state/intent.ts';
import { type MachineRow, machineKey, type RedeploymentRow, type SlotRow } from '../state/rows.ts';
import { recordOf, withRecords } from '../state/update-records.ts';

/**
 * Cancels an unfinished redeployment. The old generation stays invalid, and the new machine is stopped. The
 * slot is marked `held`, so it stays empty until an operator redeploys it. Otherwise the leader would request
 * another redeployment immediately.
 */
export function decideCancelRedeployment(
  state: ClusterState,
  id: string,
  now: number,
): Decision<RedeploymentRow> {
  const row = state.redeployments.get(id);
  if (row === undefined) return refuse('not-found', `${state.about.name} has no redeployment ${id}`);
  if (isFinished(row)) return { answer: row };
  const over = cancelled(row, now);
  const slot = state.slots.get(row.slot);
  return {
    answer: over,
    changes: [
      put.redeployment(over),
      ...(slot === undefined ? [] : holdEmpty(state, slot, currentMachine(state, slot), now)),
    ],
    guards: ['about'],
    events: [
      {
        kind: 'redeployment-cancelled',
        slot: row.slot,
        generation: row.toGeneration,
        data: { by: 'operator' },
      },
    ],
  };
}

/** Always adds a stop effect, because a launch may be in progress or have an unknown outcome. */
function holdEmpty(state: ClusterState, slot: SlotRow, machine: MachineRow, now: number): Change[] {
  const { slot: name, generation, attempt } = machine;
  return [
    put.slot({ ...slot, held: true }),
    put.machine({ ...machine, state: 'stopping', reason: 'its redeployment was cancelled' }),
    ...pendingLaunches(state, machine).map((key) => remove('effects', key)),
    put.effect({ kind: 'stop', slot: name, generation, attempt, notBeforeMs: now }),
  ];
}

export type RedeployNodeInput = Observed & {
  readonly slot: string;
  /** Set to give the node an empty disk. It lists the disk to delete after the machine has ended, unless that is lost. */
  readonly oldDisks?: readonly Approved<Pick<Disk, 'id'>>[] | undefined;
};

/** A living node gets the current spec, and a dead one keeps its settings, as in healing. */
export function slotForRedeployment(state: ClusterState, slot: SlotRow): SlotRow {
  return currentMachine(state, slot).state === 'dead' ? slot : withCurrentSpec(state, slot);
}

/** Replaces a slot's machine. This does not count against the redeployment budget. */
export function decideRedeployNode(
  state: ClusterState,
  input: RedeployNodeInput,
  now: number,
): Decision<RedeploymentRow> {
  const { about } = state;
  if (about.state === 'deleting') {
    return refuse('cluster-deleting', `${about.name} is being deleted, so nodes cannot be redeployed`);
  }
  const slot = state.slots.get(input.slot);
  if (slot === undefined) return refuse('node-not-found', `${about.name} has no slot ${input.slot}`);
  if (isLeaving(slot)) return refuse('held', `${input.slot} is being removed and cannot be redeployed`);
  const machine = currentMachine(state, slot);
  if (input.oldDisks && !state.disks.has(slot.slot))
    return refuse(
      'bad-request',
      `${slot.slot} has no disk that Skep could empty. Only programs of lasting clusters have one.`,
    );
  if (input.oldDisks && restoreOf(state, slot.slot))
    return refuse('disk-conflict', `A restore is giving ${slot.slot} another disk. Wait for its end.`);
  if (machine.tokenSha256 === undefined && wantsMachine(slot) && !input.oldDisks) {
    const inProgress = state.redeployments.get(machineKey(slot.slot, slot.generation));
    if (inProgress !== undefined) return { answer: inProgress, changes: forceStops(state, slot.slot) };
    return refuse(
      'not-healed',
      `${slot.slot}@${slot.generation} is still being launched. Failed launches are retried automatically.`,
    );
  }
  // `skep up` asks for dead machines too, and must not force anything.
  const isForced = machine.state === 'dead' ? undefined : true;
  const next = slotForRedeployment(state, slot);
  const request = { ...input, reason: 'requested by an operator', isForced } as const;
  const replaced = replaceOnRequest(
    state,
    input.oldDisks ? withDeparture(next, undefined) : next,
    request,
    now,
  );
  const changes = [...replaced.changes];
  if (input.oldDisks)
    changes.push(
      ...input.oldDisks.map((disk) => diskDeletion(slot, disk, now)),
      put.disk({ slot: slot.slot }),
      ...(mustLeave(state, slot) ? skipCommands(state, slot, true, now) : []),
    );
  const record = state.update && recordOf(state.update, slot.slot);
  // This is how an operator says that the program may exit from now on.
  if (machine.state !== 'dead' && record?.isServer)
    changes.push(put.update(withRecords(state.update!, [{ ...record, isServer: undefined }])));
  return { ...replaced, changes };
}

/** Lets a running update know that an operator is about to kill the slot's machine. */
export function decideKill(state: ClusterState, name: string): Decision<undefined> {
  const slot = state.slots.get(name);
  if (slot === undefined || !isUpdating(state.update)) return { answer: undefined };
  return { answer: undefined, changes: [put.machine({ ...currentMachine(state, slot), wasKilled: true })] };
}
