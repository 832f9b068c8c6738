/** Attackers for experiments. They speak the real wire protocol, and only to the nodes of their own cluster. */
export type { Attack, AttackContext, AttackPlan, Roster } from './attack.ts';
export { type Attacker, type AttackOptions, createAttacker } from './attacker.ts';
export { type Behaviour, behaviours } from './behaviours.ts';
