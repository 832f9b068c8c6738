/** Derives the commands of peers in a cluster with attackers. */

import { type Command, hasGroupWith } from '@skep/contract';
import { addressedSlots } from '../nodes/addresses.ts';
import type { ClusterState } from '../state/decision.ts';
import type { SlotRow } from '../state/rows.ts';

/** Tells an attacker its accomplices and targets, and tells an honest peer how to measure the attack. */
export function attackCommands(
  state: ClusterState,
  self: SlotRow,
): Extract<Command, { kind: 'attack' | 'measure-attack' }>[] {
  if (!hasGroupWith(state.about.spec, 'attack')) return [];
  const attacks = ({ attackerIndex }: SlotRow) => attackerIndex !== undefined;
  const others = addressedSlots(state).filter(({ row }) => row.slot !== self.slot);
  const targets = others.flatMap(({ row, address }) => (attacks(row) ? [] : { ...address, role: row.role }));
  if (!attacks(self)) return [{ kind: 'measure-attack', honestHosts: targets.map(({ host }) => host) }];
  const accomplices = others.flatMap(({ row, address }) => (attacks(row) ? address : []));
  return [{ kind: 'attack', accomplices, targets }];
}
