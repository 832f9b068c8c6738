/** Reads and changes the rows of a rolling update. */
import {
  formatMachineId,
  outdatedNodes,
  type RevisionPart,
  type RunningCluster,
  remedyFor,
  sizesOf,
  type UpdateView,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { type ClusterState, currentMachine, type Decided, inSlotOrder, put } from '../decision.ts';
import { oldProgramOf } from '../programs.ts';
import type { MachineRow, StartingMachine, UpdateRow } from '../rows.ts';

/** The slot in a machine's name, such as `peer-1` in `peer-1@2`. */
export const slotOfMachine = (name: string): string => name.split('@')[0]!;

/** The parts of a machine's revision that a new machine would not get. */
export function outdatedPartsOf(state: ClusterState, machine: MachineRow): RevisionPart[] {
  const { slot, revision } = machine;
  const nodes = [{ slot, revision, oldProgram: oldProgramOf(state, machine) }];
  return [...(outdatedNodes({ spec: state.about.spec, nodes }, state.baseRevision)[0]?.parts ?? [])];
}

/** How the update brings a machine up to date. Undefined if it need not or may not. */
export function remedyOf(state: ClusterState, { pools }: UpdateRow, machine: MachineRow) {
  return remedyFor({ slot: machine.slot, parts: outdatedPartsOf(state, machine) }, pools);
}

/** The entry of a machine that must become healthy from now on. */
export function watched(
  machine: Pick<MachineRow, 'slot' | 'generation' | 'failedStarts'>,
  now: number,
): StartingMachine {
  return { name: formatMachineId(machine), sinceMs: now, failedStarts: machine.failedStarts?.count ?? 0 };
}

/** The update after a failure. It ends once the control API has read the log of `machine`. */
export function stopped(update: UpdateRow, message: string, now: number, machine?: string): UpdateRow {
  return { ...update, state: 'stopping', failure: defined({ machine }), message, changedAtMs: now };
}

export function ended(
  update: UpdateRow,
  state: 'complete' | 'failed' | 'cancelled',
  now: number,
): Decided<undefined> {
  const message = state === 'failed' ? update.message : undefined;
  return {
    answer: undefined,
    changes: [put.update(defined({ ...update, state, message, endedAtMs: now }))],
    events: [{ kind: 'update-ended', data: defined({ update: update.id, state, message }) }],
  };
}

export function updateView(row: UpdateRow): UpdateView {
  const { id, state, startedAtMs, endedAtMs, pending, done, skipped, message, log } = row;
  const starting = row.starting.map(({ name }) => name);
  return { id, state, startedAtMs, endedAtMs, pending, starting, done, skipped, message, log };
}

/** The input for `planDeployment`. */
export function runningCluster(state: ClusterState): RunningCluster {
  const { spec } = state.about;
  const initial = { bootstrap: spec.bootstrap, index: spec.index, peer: spec.peers };
  const added = new Set(state.declaration?.addedSlots);
  const slots = [...state.slots.values()].filter(({ leaving }) => !leaving).sort(inSlotOrder(state));
  const nodes = slots.map((row) => ({
    slot: row.slot,
    isDeclared: row.ordinal <= initial[row.role] || added.has(row.slot),
    revision: row.held ? undefined : currentMachine(state, row).revision,
    oldProgram: row.held ? undefined : oldProgramOf(state, row),
    override: row.program,
  }));
  return { spec, sizes: state.declaration?.sizes ?? sizesOf(spec), nodes };
}
