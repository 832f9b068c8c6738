/**
 * Healing comes before growth. All clusters of a control API share one quota, so a new slot could take the room
 * that a dead machine has left for its replacement.
 */

import { rulesOf } from '@skep/contract';
import { type Change, type ClusterState, put, remove } from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import { wantsMachine } from '../state/intent.ts';
import { type EffectRow, effectKey, machineKey } from '../state/rows.ts';
import { cancelled } from './redeployment-progress.ts';

/** Limits the wait of a new slot. Otherwise a replacement that never succeeds would prevent all growth. */
const MAX_WAIT_MS = 300_000;

/** Whether no machine has joined in this slot yet. */
export function isNewSlot({ slots, machines }: ClusterState, slot: string): boolean {
  for (let generation = slots.get(slot)?.generation ?? 0; ; generation--) {
    const machine = machines.get(machineKey(slot, generation));
    if (machine === undefined) return true;
    if (machine.tokenSha256 !== undefined) return false;
  }
}

/** Whether a launch in `state` must wait until the replacements in all `clusters` have their machines. */
export function waitsForHealing(
  state: ClusterState,
  launch: EffectRow,
  clusters: readonly ClusterState[],
  now: number,
): boolean {
  if (!isNewSlot(state, launch.slot) || now - launch.notBeforeMs >= MAX_WAIT_MS) return false;
  return clusters.some((cluster) => needsRoom(cluster, now));
}

function needsRoom(state: ClusterState, now: number): boolean {
  const { about, machines, redeployments, slots } = state;
  if (about.state === 'deleting' || !rulesOf(about).healsBeforeGrowth) return false;
  for (const { slot, state: step, times } of redeployments.values()) {
    const lacksMachine = step === 'stopping' || step === 'launching';
    if (lacksMachine && now - times.acceptedMs < MAX_WAIT_MS && !isNewSlot(state, slot)) return true;
  }
  // A dead machine has no redeployment until a leader asks for one.
  for (const machine of machines.values()) {
    const slot = machine.state === 'dead' ? slots.get(machine.slot) : undefined;
    if (slot?.generation !== machine.generation || !wantsMachine(slot)) continue;
    if (policyOf(state, slot).heals) return true;
  }
  return false;
}

/**
 * Ends the launches of a new slot that the runner has refused. A retry could take the room of a dead machine
 * before the control API learns of the death. The stop removes the remains of the launch, such as a pending pod.
 */
export function holdRefusedSlot(state: ClusterState, launch: EffectRow, now: number): Change[] {
  const { slot, generation, attempt } = launch;
  const redeployment = state.redeployments.get(machineKey(slot, generation));
  return [
    put.slot({ ...state.slots.get(slot)!, held: true }),
    remove('effects', effectKey(launch)),
    put.effect({ kind: 'stop', slot, generation, attempt, notBeforeMs: now }),
    ...(redeployment === undefined ? [] : [put.redeployment(cancelled(redeployment, now))]),
  ];
}
