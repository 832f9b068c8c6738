/** Compares the slots with the stored spec. */

import type { NodeChange, RunningNode } from '@skep/contract';
import {
  changesOf,
  isUpdating,
  programGroups,
  type RunningCluster,
  remedyFor,
  rulesOf,
} from '@skep/contract';
import type { ClusterState } from '../state/decision.ts';
import { currentMachine, inSlotOrder } from '../state/decision.ts';
import { currentGroups, declaredSpec, policyOf, targetGroups, templateOf } from '../state/groups.ts';
import { intentOf, isLeaving, isStop } from '../state/intent.ts';
import type { MachineRow, SlotRow, UpdateRow } from '../state/rows.ts';
import { recordOf } from '../state/update-records.ts';
import { isUp } from './health.ts';
import { isBeingRemoved, stayingMembers } from './membership.ts';

export const slotsOf = (nodes: readonly { slot: string }[]): string[] => nodes.map(({ slot }) => slot);

/** Whether the slot has no machine, and healing will not bring one. */
export function staysEmpty(state: ClusterState, slot: SlotRow, machine: MachineRow): boolean {
  return intentOf(state, slot).isVacant || (machine.state === 'dead' && !policyOf(state, slot).heals);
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

/** The programs that the spec of a lasting cluster declares, but that it lacks. A running update may still add others. */
export function missingSlots({ about, slots, update }: ClusterState): string[] {
  if (!rulesOf(about).raisesAlarms || about.state === 'deleting') return [];
  const isComing = (slot: string) => isUpdating(update) && recordOf(update!, slot).phase === 'to-add';
  return programGroups(about.spec)
    .flatMap(({ name, count }) => Array.from({ length: count }, (_, at) => `${name}-${at + 1}`))
    .filter((slot) => (!slots.has(slot) || isLeaving(slots.get(slot)!)) && !isComing(slot));
}

/** The slot after an update has reached it. A program whose group has left the spec keeps its settings. */
export function withCurrentSpec({ about }: ClusterState, slot: SlotRow): SlotRow {
  return currentGroups(about).has(slot.group) ? { ...slot, specVersion: about.specVersion } : slot;
}

/** The input for `planChange`. */
export function runningCluster(state: ClusterState): RunningCluster {
  const { about } = state;
  const slots = [...state.slots.values()].filter((slot) => !isBeingRemoved(state, slot));
  const members = [...state.memberships.keys()].flatMap((group) => {
    const names = stayingMembers(state, group);
    return names === undefined ? [] : [[group, names] as const];
  });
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
      [...new Map([...state.removedSlots, ...state.slots]).values()].filter(({ desired }) => isStop(desired)),
    ),
    members: Object.fromEntries(members),
    nodes: slots
      .sort(inSlotOrder(state))
      .map((slot) => runningNode(state, slot, currentMachine(state, slot))),
  };
}
