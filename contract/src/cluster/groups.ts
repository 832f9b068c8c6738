/** Named sets of peers that share a client, an attack or a strategy, and how they fill a cluster's slots. */
import * as z from 'zod';
import { type AttackConfig, Behaviour, Identities, manyAddresses, Subnets } from './attackers.ts';
import { ClientName } from './clients.ts';
import { StrategyFile, StrategyParams } from './strategy.ts';

/** The group of the peers that are in no other. */
const OTHERS = 'others';
const MAX_GROUPS = 20;
const MAX_IDENTITIES_PER_SUBNET = 250;
const COUNT_HINT = 'Write a number of peers, or a share such as 30%.';

/** Selectors and metrics, such as `honestDownload`, already use these words. */
const reserved = [
  OTHERS,
  'bootstrap',
  'index',
  'peer',
  'seeder',
  'leech',
  'leader',
  'honest',
  'late',
  'attacker',
];

const Group = z
  .strictObject({
    count: z
      .union([z.int().min(0).max(10_000), z.string().regex(/^(100|\d{1,2}(\.\d{1,6})?) ?%$/, COUNT_HINT)], {
        error: COUNT_HINT,
      })
      .default(1)
      .describe('Number of peers, or their share of `peers`, such as `30%`.'),
    strategy: StrategyFile.optional().describe(
      'A TypeScript file that replaces decisions of the engine. The path is relative to this file.',
    ),
    params: StrategyParams.optional().describe('Parameters of the strategy: numbers, booleans or texts.'),
    client: ClientName.optional().describe('The BitTorrent client that these peers run.'),
    command: z
      .string()
      .min(1)
      .max(4_096)
      .optional()
      .describe('For the client `custom`, a shell command that downloads `$TORRENT` into `$FOLDER`.'),
    attack: Behaviour.optional().describe('The attack that these peers perform.'),
    identities: Identities.optional().describe(
      'Addresses of each attacker, for attacks with many identities. By default, 100.',
    ),
    subnets: Subnets.optional().describe(
      '/24 networks that hold the identities of each attacker. By default, 10.',
    ),
  })
  .superRefine((group, context) => {
    const { strategy, params, client = 'skep', command, attack } = group;
    const { identities, subnets } = addressCounts(group);
    const hasOneAddress = attack === undefined || !manyAddresses.has(attack);
    const rules = [
      [params && !strategy, 'params', 'only a strategy takes parameters: add strategy, or remove this field'],
      [strategy && attack, 'strategy', 'an attacker cannot have a strategy: remove one of them'],
      [strategy && client !== 'skep', 'strategy', 'only Skep can run a strategy: remove client'],
      [client === 'custom' && !command, 'client', 'a custom client needs a command: add one'],
      [client !== 'custom' && command, 'command', 'only a custom client has a command: set client to custom'],
      [
        hasOneAddress && group.identities,
        'identities',
        'these peers have only one address: remove this field',
      ],
      [hasOneAddress && group.subnets, 'subnets', 'these peers have only one address: remove this field'],
      [
        identities > subnets * MAX_IDENTITIES_PER_SUBNET,
        'identities',
        `a subnet holds at most ${MAX_IDENTITIES_PER_SUBNET} identities: increase subnets`,
      ],
    ] as const;
    for (const [isBroken, field, message] of rules)
      if (isBroken) context.addIssue({ code: 'custom', path: [field], message });
  });
type Group = z.infer<typeof Group>;

export const Groups = z.record(z.string(), Group).superRefine((groups, context) => {
  const names = Object.keys(groups);
  const problem = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
  if (names.length > MAX_GROUPS) problem([], `there are too many groups: use at most ${MAX_GROUPS}`);
  for (const name of names) {
    if (reserved.includes(name)) problem([name], 'this name has another meaning in Skep: choose another');
    else if (!/^[a-z][a-zA-Z0-9]{0,29}$/.test(name))
      problem([name], 'name a group with up to 30 letters and digits, such as freeRiders');
  }
});

/** The fields of a cluster spec that decide the group of each peer. */
export interface Grouping {
  readonly peers: number;
  readonly groups?: Readonly<Record<string, Group>> | undefined;
}

/** What the group of one peer tells it. */
export interface Member extends Pick<Group, 'strategy' | 'params' | 'client' | 'command'> {
  readonly group: string;
  readonly attack?: AttackConfig;
}

function addressCounts({ attack, ...given }: Pick<Group, 'attack' | 'identities' | 'subnets'>) {
  const { identities = attack && manyAddresses.has(attack) ? 100 : 1, subnets = 10 } = given;
  return { identities, subnets: Math.min(subnets, identities) };
}

/** The groups with their numbers of initial peers. Shares round so that their sum never exceeds the whole. */
export function sizedGroups({ peers, groups = {} }: Grouping) {
  let [percent, taken] = [0, 0];
  return Object.entries(groups).map(([name, { count, ...group }]) => {
    if (typeof count === 'number') return { ...group, name, count };
    const before = taken;
    percent += Number.parseFloat(count);
    taken = Math.round((percent * peers) / 100);
    return { ...group, name, count: taken - before };
  });
}

/** The names that selectors and metrics can use. Empty for a cluster without groups. */
export function groupNames({ groups = {} }: Grouping): string[] {
  const names = Object.keys(groups);
  return names.length === 0 ? [] : [...names, OTHERS];
}

/** A cache, because the control API looks up a peer's group for every report. */
const knownMembers = new WeakMap<Grouping, { initial: Member[]; honest: Member[] }>();

/** Peers without a group come first, because the first peers seed. The groups alternate in the other slots. */
function membersOf(spec: Grouping) {
  const groups = sizedGroups(spec);
  const grouped: Member[] = [];
  let index = 0;
  for (let round = 0; groups.some(({ count }) => count > round); round++) {
    for (const group of groups.filter(({ count }) => count > round)) {
      const { name, attack: behaviour } = group;
      const attack = behaviour && { behaviour, ...addressCounts(group), index: index++ };
      grouped.push({ ...group, group: name, attack });
    }
  }
  const others = Array<Member>(Math.max(0, spec.peers - grouped.length)).fill({ group: OTHERS });
  const initial = [...others, ...grouped];
  return { initial, honest: initial.filter(({ attack }) => attack === undefined) };
}

/**
 * The group and the settings of a peer slot. Undefined for other roles, and in a cluster without groups. Peers that
 * join later repeat the pattern of the initial peers, without the attackers.
 */
export function memberOf(spec: Grouping, slot: string): Member | undefined {
  if (groupNames(spec).length === 0 || !slot.startsWith('peer-')) return undefined;
  if (!knownMembers.has(spec)) knownMembers.set(spec, membersOf(spec));
  const { initial, honest } = knownMembers.get(spec)!;
  const index = Number(slot.slice('peer-'.length)) - 1;
  return initial[index] ?? honest[(index - initial.length) % honest.length] ?? { group: OTHERS };
}

/** A slot's attack, or undefined if it is honest. */
export function attackOf(spec: Grouping, slot: string): AttackConfig | undefined {
  return memberOf(spec, slot)?.attack;
}

/** The number of attacking peers in a cluster. */
export function countAttackers(spec: Grouping): number {
  return sizedGroups(spec).reduce((sum, { attack, count }) => sum + (attack ? count : 0), 0);
}

/** Whether any group sets the field, even a group without peers. One `client` makes the cluster a mix of clients. */
export function hasGroupWith(
  { groups = {} }: Pick<Grouping, 'groups'>,
  field: 'client' | 'attack' | 'strategy',
): boolean {
  return Object.values(groups).some((group) => group[field] !== undefined);
}
