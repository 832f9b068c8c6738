/** Derives the command of a peer that runs a program. */

import { isProgram, memberOf, type RunProgram } from '@skep/contract';
import { addressedSlots, hostOf } from './addresses.ts';
import { type ClusterState, currentMachine } from './decision.ts';
import type { SlotRow } from './rows.ts';

/** Empty for a peer without a program. The command changes whenever a peer joins, leaves or moves. */
export function programCommands(state: ClusterState, own: SlotRow): RunProgram[] {
  const { spec, uid } = state.about;
  const member = memberOf(spec, own.slot);
  if (member === undefined || !isProgram(member)) return [];
  // A program reads `SKEP_PEERS` only when it starts, so it waits for the addresses that will come soon.
  const isStarting = currentMachine(state, own).state === 'joined';
  if (isStarting && [...state.slots.values()].some((row) => awaitsAddress(state, row))) return [];
  const { group, command, image, env, ready, scrape, metrics } = member;
  const nodes = addressedSlots(state)
    .filter(({ row }) => row.role === 'peer' && !row.leaving)
    .sort((one, other) => one.row.ordinal - other.row.ordinal)
    .map(({ row: { slot }, address }) => ({
      name: slot,
      group: memberOf(spec, slot)!.group,
      address: address.host,
    }));
  // Peers that have left count too, so that the index of a slot never changes.
  let index = 0;
  for (let at = 1; at < own.ordinal; at++) if (memberOf(spec, `peer-${at}`)!.group === group) index++;
  const { directory, seed = uid } = spec;
  return [
    {
      kind: 'run-program',
      command,
      image,
      env,
      ready,
      scrape,
      metrics,
      group,
      index,
      seed,
      directory,
      nodes,
    },
  ];
}

/** A replacement that has failed to launch does not count, or it could keep other slots from healing. */
function awaitsAddress(state: ClusterState, row: SlotRow): boolean {
  if (row.role !== 'peer' || hostOf(state, row) !== undefined) return false;
  const { state: at, generation } = currentMachine(state, row);
  return at === 'launching' || at === 'joined' || (at === 'failed' && generation === 1);
}
