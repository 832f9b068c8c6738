/** Finds what the faults of a cluster mean for the status of one node. */

import { faultKinds, type NodeView, stateDuring, type ViewContext } from '@skep/contract';
import type { ClusterState } from '../decisions/state/decision.ts';
import { intentOf } from '../decisions/state/intent.ts';
import { type FaultRow, type MachineRow, machineKey, type SlotRow } from '../decisions/state/rows.ts';

/** A fault can name 10,000 nodes, and the view of each asks. */
const slotSets = new WeakMap<FaultRow, ReadonlySet<string>>();

function names(row: FaultRow, slot: string): boolean {
  if (!slotSets.has(row)) slotSets.set(row, new Set(row.fault.nodes));
  return slotSets.get(row)!.has(slot);
}

export function faultContextOf(
  state: ClusterState,
  { slot, machine, program }: { slot: SlotRow; machine: MachineRow; program: NodeView['program'] },
  now: number,
): ViewContext {
  const own = [...state.faults.values()].filter((row) => names(row, slot.slot));
  const kills = own.filter(({ fault }) => faultKinds[fault.kind].kills);
  const isActive = (row: FaultRow) => row.state === 'active' && now < row.untilMs;
  // A pause affects only the machines of its time. A cut also affects a replacement.
  const affects = ({ fault, machines = [] }: FaultRow) =>
    stateDuring(fault) !== 'paused' ||
    machines.some((each) => each.slot === slot.slot && each.generation === machine.generation);
  const killsMachine = ({ injectedAtMs }: FaultRow) =>
    slot.role !== 'program' && injectedAtMs > machine.sinceMs;
  const lastApplied = Number(program?.appliedFaults.at(-1) ?? 0);
  const isOnItsWay = ({ id, programs }: FaultRow) =>
    Number(id) > lastApplied && programs?.includes(machineKey(slot.slot, machine.generation));
  const isUpdated = program?.heldFor !== undefined || program?.specVersion !== slot.specVersion;
  // The agent counts a fault's time from its arrival, so it ends the fault up to one report later.
  const stillHolds = ({ id, untilMs }: FaultRow) =>
    Number(id) === lastApplied &&
    now - untilMs < Math.min(state.about.spec.reportIntervalMs, program?.downMs ?? 0);
  return {
    faults: own.filter((row) => isActive(row) && affects(row)).map(({ fault }) => fault),
    isKilled: machine.state === 'serving' && kills.some(killsMachine),
    awaitsKill: kills.some(isOnItsWay),
    restartsByFault:
      kills.some((row) => isActive(row) || stillHolds(row)) ||
      (own.length > 0 && !isUpdated && !intentOf(state, slot).leave),
  };
}
