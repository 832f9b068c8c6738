/** The part of a lasting program's health that needs its past. Without it, a node could hide in `starting`, or between its crashes. */

import { crashLoop, endOfCrashLoop, type NodeView, type ProgramStatus, rulesOf } from '@skep/contract';
import type { ClusterState } from '../decisions/state/decision.ts';
import { policyOf, startTimeOf, stopGraceOf } from '../decisions/state/groups.ts';
import { isStop } from '../decisions/state/intent.ts';
import { type MachineRow, machineKey, type SlotRow } from '../decisions/state/rows.ts';

interface Observed {
  readonly slot: SlotRow;
  readonly machine: MachineRow;
  readonly program: ProgramStatus | undefined;
  /** The result of `healthOf`. */
  readonly health: NodeView['health'];
}

export function healthOverTime(state: ClusterState, node: Observed, now: number): NodeView['health'] {
  const { health, slot, program } = node;
  if (slot.role !== 'program' || !rulesOf(state.about).raisesAlarms) return health;
  const isOnItsWay = health === 'starting' || health === 'restarting';
  if (isStop(slot.desired) || !(isOnItsWay || health === 'healthy')) return health;
  const agesMs = [...(program?.crashesAgoMs ?? []), ...deathsAgoMs(state, slot, now)];
  if (endOfCrashLoop(agesMs.map((ageMs) => now - ageMs)) > now) return 'crashing';
  return isOnItsWay && isOverdue(state, node, now) ? 'unready' : health;
}

/** The ages of the slot's latest healings, without evictions. A replacement on request may have been the cure, so it ends the list. */
function deathsAgoMs(
  { redeployments, machines }: ClusterState,
  { slot, generation }: SlotRow,
  now: number,
): number[] {
  const agesMs = [];
  for (let back = 0; agesMs.length < crashLoop.crashes; back++) {
    const row = redeployments.get(machineKey(slot, generation - back));
    if (row?.cause !== 'evidence' && row?.cause !== 'silence') break;
    const machine = machines.get(machineKey(slot, row.fromGeneration));
    // The rows keep only the latest machines, and the end of an older one may have been an eviction too.
    if (machine === undefined) break;
    if (!machine.wasEvicted) agesMs.push(now - row.times.acceptedMs);
  }
  return agesMs;
}

function isOverdue(state: ClusterState, { slot, machine, program }: Observed, now: number): boolean {
  // The reconciler limits the time of each attempt, so a later attempt means that the first has failed.
  if (machine.state === 'launching') return machine.attempt > 1;
  // The agent has no command yet, because it waits for other nodes.
  if (program?.downMs === undefined) return now - machine.sinceMs > startTimeOf(state, slot);
  const stopMs = program.starts > 0 ? stopGraceOf(state, slot) : 0;
  return program.downMs > stopMs + policyOf(state, slot).readyWithinMs;
}
