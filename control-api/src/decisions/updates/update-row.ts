/** Reads and changes the rows of a rolling update. */
import {
  changesOf,
  diskGiBOfSlot,
  formatMachineId,
  groupingOf,
  type NodeChange,
  type RunningCluster,
  type RunningNode,
  remedyFor,
  type UpdateView,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type ClusterState, currentMachine, type Decided, inSlotOrder, put, specOf } from '../decision.ts';
import { torrentRoster } from '../healing/ring-change.ts';
import type { MachineRow, SlotRow, StartingMachine, UpdateRow } from '../rows.ts';
import { isUp } from './health.ts';

/** The slot in a machine's name, such as `peer-1` in `peer-1@2`. */
export const slotOfMachine = (name: string): string => name.split('@')[0]!;

/** Whether the slot has no machine, and healing will not bring one. */
export function staysEmpty({ about }: ClusterState, slot: SlotRow, machine: MachineRow): boolean {
  return slot.held === true || (machine.state === 'dead' && !about.spec.heal.includes(slot.role));
}

function runningNode(state: ClusterState, slot: SlotRow, machine: MachineRow): RunningNode {
  const unlessEmpty = isUp(machine) ? 'up' : 'coming';
  return {
    slot: slot.slot,
    specVersion: slot.specVersion,
    revision: machine.revision,
    isDeclared: !slot.isAddedByHand,
    machine: staysEmpty(state, slot, machine) ? 'none' : unlessEmpty,
    hasOverride: slot.program !== undefined,
    diskGiB: askedGiBOf(state, slot, machine),
    emptyData: isUp(machine) ? machine.emptyData : undefined,
  };
}

/** A launch that has not returned yet asks for the size in the slot's own spec. */
function askedGiBOf(state: ClusterState, slot: SlotRow, machine: MachineRow): number | undefined {
  const askedGiB = state.disks.get(slot.slot)?.askedGiB;
  if (askedGiB === undefined || machine.name !== undefined) return askedGiB;
  return Math.max(askedGiB, diskGiBOfSlot(specOf(state, slot), slot.slot));
}

/** The differences between a slot and the stored spec. Settings by hand count only once a spec has undone them. */
export function slotChanges(
  state: ClusterState,
  slot: SlotRow,
  machine = currentMachine(state, slot),
): NodeChange[] {
  const { about, baseRevision: base } = state;
  const node = withUndoneOverride(state, runningNode(state, slot, machine));
  return changesOf(node, specOf(state, slot), { spec: groupingOf(about), base });
}

export function withUndoneOverride(
  { about: { undoneOverrides = [] } }: ClusterState,
  node: RunningNode,
): RunningNode {
  return node.hasOverride ? { ...node, hasOverride: undoneOverrides.includes(node.slot) } : node;
}

/** How the update brings a machine up to date. Undefined if it need not or may not. */
export function remedyOf(state: ClusterState, update: UpdateRow, machine: MachineRow) {
  if (!update.takesOutdated) return undefined;
  return remedyFor(slotChanges(state, state.slots.get(machine.slot)!, machine));
}

/** The entry of a machine that must become healthy from now on. */
export function watched(
  machine: Pick<MachineRow, 'slot' | 'generation' | 'failedStarts'>,
  now: number,
): StartingMachine {
  return { name: formatMachineId(machine), sinceMs: now, failedStarts: machine.failedStarts?.count ?? 0 };
}

/** Whether the update has added the slot of this machine. */
export function isAdded({ slots }: ClusterState, { batch }: UpdateRow, { name }: { name: string }): boolean {
  return slots.get(slotOfMachine(name))!.batch === batch;
}

/** The update after a failure. It ends once the control API has read the log of the failed machine. */
export function stopped(
  update: UpdateRow,
  message: string,
  now: number,
  failure: UpdateRow['failure'] = {},
): UpdateRow {
  return { ...update, state: 'stopping', failure, message, changedAtMs: now };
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
  const program = state === 'failed' && update.failure?.isOfProgram ? update.failure.machine : undefined;
  return {
    answer: undefined,
    changes: [put.update(defined({ ...update, state, message, endedAtMs: now }))],
    events: [{ kind: 'update-ended', data: defined({ update: update.id, state, message, program }) }],
  };
}

export function updateView(row: UpdateRow): UpdateView {
  const {
    id,
    state,
    startedAtMs,
    endedAtMs,
    pending,
    done,
    toRemove,
    removed,
    killed,
    warnings,
    message,
    log,
  } = row;
  const starting = row.starting.map(({ name }) => name);
  const toAdd = Object.values(row.additions).flat();
  return {
    id,
    state,
    startedAtMs,
    endedAtMs,
    pending,
    starting,
    done,
    toAdd,
    toRemove,
    removed,
    killed,
    warnings,
    message,
    log,
  };
}

/** The input for `planChange`. */
export function runningCluster(state: ClusterState): RunningCluster {
  const { about } = state;
  const slots = [...state.slots.values()].filter(({ leaving }) => !leaving).sort(inSlotOrder(state));
  return {
    spec: about.spec,
    specVersion: about.specVersion,
    earlierSpecs: Object.fromEntries(state.earlierSpecs),
    roster: torrentRoster(about),
    lastNumbers: about.lastNumbers,
    disks: [...state.disks.keys()],
    nodes: slots.map((slot) => runningNode(state, slot, currentMachine(state, slot))),
  };
}
