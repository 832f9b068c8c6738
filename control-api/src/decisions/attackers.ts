/** Derives the commands of peers in a cluster with attackers. */
import { attackOf, type Command, hasGroupWith } from '@skep/contract';
import type { ClusterState } from './decision.ts';
import type { SlotRow } from './rows.ts';

/** Tells an attacker its accomplices and targets, and tells an honest peer how to measure the attack. */
export function attackCommands(
  { about: { spec }, slots }: ClusterState,
  self: SlotRow,
): Extract<Command, { kind: 'attack' | 'measure-attack' }>[] {
  if (!hasGroupWith(spec, 'attack')) return [];
  const attacks = ({ slot }: SlotRow) => attackOf(spec, slot) !== undefined;
  const others = [...slots.values()].filter(({ slot }) => slot !== self.slot);
  const targets = others
    .filter((row) => !attacks(row))
    .map(({ role, addresses }) => ({ ...addresses.listen, role }));
  if (!attacks(self)) return [{ kind: 'measure-attack', honestHosts: targets.map(({ host }) => host) }];
  return [
    { kind: 'attack', accomplices: others.filter(attacks).map(({ addresses }) => addresses.listen), targets },
  ];
}
