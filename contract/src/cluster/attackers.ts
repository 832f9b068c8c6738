/** Peers that attack their own cluster in an experiment. */
import * as z from 'zod';
import { Address, Role } from './identity.ts';

export const Behaviour = z.enum([
  'free-ride',
  'collude',
  'slander',
  'whitewash',
  'sybil',
  'following-sybil',
  'hog',
  'corrupt',
  'flood',
  'eclipse',
]);
export type Behaviour = z.infer<typeof Behaviour>;

/** Behaviours that use more addresses than their machine's own. */
export const manyAddresses: ReadonlySet<Behaviour> = new Set([
  'whitewash',
  'sybil',
  'following-sybil',
  'hog',
  'eclipse',
]);

/** Whether an attacker stays after its own download, despite `seedForMs`. Leaving would end its attack early. */
export function attacksWithoutEnd(behaviour: Behaviour | undefined): boolean {
  return behaviour !== undefined && behaviour !== 'whitewash' && manyAddresses.has(behaviour);
}

export const Identities = z.int().min(1).max(2_000);
export const Subnets = z.int().min(1).max(128);

/** The attack of one peer. */
export const AttackConfig = z.strictObject({
  behaviour: Behaviour,
  identities: Identities,
  subnets: Subnets,
  /** Position among all attackers of the cluster, from 0. It keeps their extra addresses apart. */
  index: z.int().min(0),
});
export type AttackConfig = z.infer<typeof AttackConfig>;

/** Names the nodes that an attacker may contact: the other attackers, and all honest nodes of the cluster. */
export const AttackCommand = z.object({
  kind: z.literal('attack'),
  accomplices: z.array(Address),
  targets: z.array(z.object({ ...Address.shape, role: Role })),
});
export type AttackCommand = z.infer<typeof AttackCommand>;
