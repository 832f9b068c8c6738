/** Peers that attack their own cluster in an experiment, and how a cluster assigns them to its slots. */
import * as z from 'zod';
import type { ClusterSpec } from './cluster.ts';
import { Address, Role } from './identity.ts';

export const Behaviour = z.enum([
  'free-ride',
  'collude',
  'slander',
  'whitewash',
  'sybil',
  'hog',
  'corrupt',
  'flood',
  'eclipse',
]);
export type Behaviour = z.infer<typeof Behaviour>;

/** Behaviours that use more addresses than their machine's own. */
const manyAddresses: ReadonlySet<Behaviour> = new Set(['whitewash', 'sybil', 'hog', 'eclipse']);

/** Whether an attacker stays after its own download, despite `seedForMs`. Leaving would end its attack early. */
export function attacksWithoutEnd(behaviour: Behaviour | undefined): boolean {
  return behaviour === 'sybil' || behaviour === 'hog' || behaviour === 'eclipse';
}

const Identities = z.int().min(1).max(2_000);
const Groups = z.int().min(1).max(128);
/** The spare addresses of a runner are enough for this many attackers. */
const MAX_WITH_ADDRESSES = 128;
const MAX_IDENTITIES_PER_GROUP = 250;
/** Each peer receives the addresses of all honest nodes, so the commands grow with the square of this. */
const MAX_PEERS = 1_000;
const PEERS_HINT = 'Write a number of peers, or a share such as 30%.';

export const Attackers = z
  .strictObject({
    behaviour: Behaviour.describe('The attack that these peers perform.'),
    peers: z
      .union([z.int().min(0).max(MAX_PEERS), z.string().regex(/^\d{1,2}(\.\d{1,6})? ?%$/, PEERS_HINT)], {
        error: PEERS_HINT,
      })
      .default(1)
      .describe('Number of attacking peers, or their share of the initial peers, such as `30%`.'),
    identities: Identities.optional().describe(
      'Addresses of each attacker, for `whitewash`, `sybil`, `hog` and `eclipse`. By default, 100.',
    ),
    groups: Groups.optional().describe(
      'Address groups (/24 networks) that hold the identities of each attacker. By default, 10.',
    ),
  })
  .superRefine((entry, context) => {
    const problem = (field: string, message: string) =>
      context.addIssue({ code: 'custom', path: [field], message });
    for (const field of ['identities', 'groups'] as const) {
      if (entry[field] !== undefined && !manyAddresses.has(entry.behaviour))
        problem(field, `a ${entry.behaviour} attacker has only one address: remove this field`);
    }
    const { identities, groups } = addressCounts(entry);
    if (identities > groups * MAX_IDENTITIES_PER_GROUP)
      problem('identities', `a group holds at most ${MAX_IDENTITIES_PER_GROUP} identities: increase groups`);
  });
export type Attackers = z.infer<typeof Attackers>;

/** The attack of one peer. */
export const AttackConfig = z.strictObject({
  behaviour: Behaviour,
  identities: Identities,
  groups: Groups,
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

type Peers = Pick<ClusterSpec, 'peers' | 'attackers'>;

function addressCounts(entry: { behaviour: Behaviour; identities?: number; groups?: number }) {
  const { identities = manyAddresses.has(entry.behaviour) ? 100 : 1, groups = 10 } = entry;
  return { identities, groups: Math.min(groups, identities) };
}

function countOf({ peers }: Attackers, spec: Peers): number {
  return typeof peers === 'number' ? peers : Math.round((Number.parseFloat(peers) * spec.peers) / 100);
}

/** The number of attacking peers in a cluster. */
export function countAttackers(spec: Peers): number {
  return (spec.attackers ?? []).reduce((sum, entry) => sum + countOf(entry, spec), 0);
}

/** A slot's attack, or undefined if it is honest. Attackers take the last of the initial peer slots. */
export function attackOf(spec: Peers, slot: string): AttackConfig | undefined {
  if (spec.attackers === undefined || !slot.startsWith('peer-')) return undefined;
  const index = Number(slot.slice('peer-'.length)) - 1 - (spec.peers - countAttackers(spec));
  if (index < 0) return undefined;
  let end = 0;
  for (const entry of spec.attackers) {
    end += countOf(entry, spec);
    if (index < end) return { behaviour: entry.behaviour, ...addressCounts(entry), index };
  }
  return undefined;
}

/** The abilities of a runner that some attacks and policies need. */
export interface MachineAbilities {
  /** Whether a machine can take more IP addresses. */
  readonly hasExtraAddresses?: boolean;
  /** Whether all machines run in one process, so that they can share an object. */
  readonly sharesMemory?: boolean;
}

const skepOnlyFields = ['reputation', 'attackers', 'seedForMs'] as const;

/** Explains why a runner cannot provide a cluster's policy or attackers, and names the field to change. */
export function reputationRefusal(
  spec: Pick<ClusterSpec, 'peers' | 'clients' | (typeof skepOnlyFields)[number]>,
  abilities: MachineAbilities,
): { field: string; message: string } | undefined {
  const field = spec.clients && skepOnlyFields.find((name) => spec[name] !== undefined);
  if (field)
    return {
      field,
      message: 'A mix of clients cannot have a policy, attackers or a seeding time. Give a number of peers.',
    };
  if (spec.reputation === 'eigentrust' && !abilities.sharesMemory) {
    const message = 'The policy eigentrust needs a view of all nodes. Use the sim runner, or another policy.';
    return { field: 'reputation', message };
  }
  const message = attackRefusal(spec, abilities);
  return message === undefined ? undefined : { field: 'attackers', message };
}

function attackRefusal(spec: Peers, abilities: MachineAbilities): string | undefined {
  if (!spec.attackers?.length) return undefined;
  const count = countAttackers(spec);
  if (count > spec.peers) return `There are ${count} attackers, but only ${spec.peers} peers. Add peers.`;
  if (spec.peers > MAX_PEERS)
    return `A cluster with attackers can have at most ${MAX_PEERS} peers. Use fewer.`;
  const entry = spec.attackers.find(({ behaviour }) => manyAddresses.has(behaviour));
  if (entry === undefined) return undefined;
  if (count > MAX_WITH_ADDRESSES)
    return `A cluster with a ${entry.behaviour} attacker can have at most ${MAX_WITH_ADDRESSES} attackers. Use fewer.`;
  if (abilities.hasExtraAddresses) return undefined;
  return `A ${entry.behaviour} attacker needs extra addresses. Use the sim or process runner.`;
}
