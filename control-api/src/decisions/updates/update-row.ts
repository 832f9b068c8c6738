/** Reads and changes the rows of a rolling update. */

import {
  changesOf,
  formatMachineId,
  type NodeChange,
  type RunningCluster,
  type RunningNode,
  remedyFor,
  type UpdateView,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type ClusterState, currentMachine, type Decided, inSlotOrder, put } from '../decision.ts';
import { declaredSpec, policyOf, targetGroups, templateOf } from '../groups.ts';
import type { MachineRow, SlotRow, UpdateFailure, UpdateRow } from '../rows.ts';
import { isUp } from './health.ts';
import { inPhase, recordsOf } from './records.ts';

export const slotsOf = (nodes: readonly { slot: string }[]): string[] => nodes.map(({ slot }) => slot);

/** Whether the slot has no machine, and healing will not bring one. */
export function staysEmpty(state: ClusterState, slot: SlotRow, machine: MachineRow): boolean {
  return slot.held === true || (machine.state === 'dead' && !policyOf(state, slot).heals);
}

function runningNode(state: ClusterState, slot: SlotRow, machine: MachineRow): RunningNode {
  const unlessEmpty = isUp(machine) ? 'up' : 'coming';
  return {
    slot: slot.slot,
    group: slot.group,
    specVersion: slot.specVersion,
    revision: machine.revision,
    abilities: machine.agent?.abilities,
    isDeclared: !slot.isAddedByHand,
    machine: staysEmpty(state, slot, machine) ? 'none' : unlessEmpty,
    hasOldSecrets: machine.hasOldSecrets,
    addressNumber: slot.addressNumber,
    diskGiB: askedGiBOf(state, slot, machine),
    emptyData: isUp(machine) ? machine.emptyData : undefined,
  };
}

/** A launch that has not returned yet asks for the size in the slot's own spec. */
function askedGiBOf(state: ClusterState, slot: SlotRow, machine: MachineRow): number | undefined {
  // The agent sizes such a disk itself, at the start of each machine.
  if (state.about.spec.powerCuts && state.disks.has(slot.slot)) return templateOf(state, slot).launch.diskGiB;
  const askedGiB = state.disks.get(slot.slot)?.askedGiB;
  if (askedGiB === undefined || machine.name !== undefined) return askedGiB;
  return Math.max(askedGiB, templateOf(state, slot).launch.diskGiB);
}

/** The differences between a slot and the stored spec. */
export function slotChanges(
  state: ClusterState,
  slot: SlotRow,
  machine = currentMachine(state, slot),
): NodeChange[] {
  const { about, baseRevision: base } = state;
  const { pullsImages } = about;
  const node = runningNode(state, slot, machine);
  return changesOf(node, templateOf(state, slot), {
    group: targetGroups(about).get(slot.group),
    base,
    pullsImages,
  });
}

/** How the update brings a machine up to date. Undefined if it need not or may not. */
export function remedyOf(state: ClusterState, update: UpdateRow, machine: MachineRow) {
  if (!update.takesOutdated || update.only?.includes(machine.slot) === false) return undefined;
  return remedyFor(slotChanges(state, state.slots.get(machine.slot)!, machine));
}

/** The group of a slot that exists. */
export const groupNameOf = ({ slots }: ClusterState, { slot }: { slot: string }): string =>
  slots.get(slot)!.group;

/** Whether the update has added this slot. */
export function isAdded({ slots }: ClusterState, { batch }: UpdateRow, { slot }: { slot: string }): boolean {
  return slots.get(slot)!.batch === batch;
}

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

/** The input for `planChange`. */
export function runningCluster(state: ClusterState): RunningCluster {
  const { about } = state;
  const slots = [...state.slots.values()]
    .filter(({ leaving, departure }) => !leaving && departure?.kind !== 'remove')
    .sort(inSlotOrder(state));
  return {
    spec: declaredSpec(about.spec),
    specVersion: about.specVersion,
    earlierSpecs: Object.fromEntries(
      [...state.earlierSpecs].map(([version, spec]) => [version, declaredSpec(spec)]),
    ),
    shaping: about.shaping,
    orphanMs: about.orphanMs,
    pullsImages: about.pullsImages,
    run: about.run,
    format: about.format,
    imagePins: about.imagePins,
    lastNumbers: about.lastNumbers,
    disks: [...state.disks.keys()],
    stopped: slotsOf(
      [...new Map([...state.removedSlots, ...state.slots]).values()].filter(
        ({ desired }) => desired?.isStopped,
      ),
    ),
    nodes: slots.map((slot) => runningNode(state, slot, currentMachine(state, slot))),
  };
}
