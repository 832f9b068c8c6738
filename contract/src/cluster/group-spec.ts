/** A group as a spec declares it. groups.ts resolves it. */

import * as z from 'zod';
import { RegionName } from '../faults/region-latencies.ts';
import { Behaviour, Identities, manyAddresses, Subnets } from './attackers.ts';
import { ClientName } from './clients.ts';
import { DiskSetting } from './disks.ts';
import { GroupName } from './identity.ts';
import { hasOwnCommand, isProgram, OTHERS } from './layout.ts';
import { MAX_MEMBERS } from './membership.ts';
import {
  commandFields,
  MAX_PROGRAM_STOP_MS,
  MaxUnavailable,
  memberFields,
  programFields,
} from './programs.ts';
import { PublicGroup } from './public-fields.ts';
import { SecretSources } from './secrets.ts';
import { StrategyFile, StrategyParams } from './strategy.ts';

const MAX_GROUPS = 20;
const MAX_IDENTITIES_PER_SUBNET = 250;
const GROUPS_HINT = 'Give each group a name and fields, as in groups: { redis: { command: redis-server } }.';
const VOLUMES_HINT = 'Write a list of absolute paths, such as [/var/lib/app].';
const ACCOUNT_HINT = 'Write the name of a service account in the namespace, such as backup.';
const COUNT_HINT = 'Write a number of nodes, or a share of the peers such as 30%.';

/** Selectors and metrics, such as `honestDownload`, already use these words. */
const reserved = [
  OTHERS,
  'bootstrap',
  'index',
  'peer',
  'program',
  'seeder',
  'leech',
  'leader',
  'honest',
  'late',
  'attacker',
];

/** How a NAT maps and filters packets. The names are those of RFC 3489, section 5. */
export const NatKind = z.enum(['full-cone', 'restricted', 'port-restricted', 'symmetric']);
export type NatKind = z.infer<typeof NatKind>;

/** A list of instance types or zones. */
export const PlacementNames = z
  .array(z.string().min(1).max(64), { error: 'Write a list of names in brackets.' })
  .min(1)
  .max(8);

/** The settings that only the machine of a program has. */
const programMachineFields = {
  user: z
    .string({ error: 'Write the name of a user, such as postgres.' })
    .regex(/^\w[\w.-]{0,31}$/, 'Write the name of a user, such as postgres.')
    .optional()
    .describe('The user that owns `SKEP_DATA` and runs all commands of the group.'),
  volumes: z
    .array(
      z
        .string()
        .regex(/^(\/[\w.@+-]+)+\/?$/, VOLUMES_HINT)
        .max(200),
      VOLUMES_HINT,
    )
    .max(10)
    .optional()
    .describe(
      'Folders of the image to keep on the node’s disk, in addition to each `VOLUME` that it declares.',
    ),
  serviceAccount: z
    .string(ACCOUNT_HINT)
    .regex(/^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/, ACCOUNT_HINT)
    .optional()
    .describe('On Kubernetes, the service account of these pods. On EKS, it gives the program an IAM role.'),
  secrets: SecretSources.optional().describe(
    'Files that the program finds in `SKEP_SECRETS`, each with its source. With `$SKEP_SLOT` in a source, each node gets its own.',
  ),
};

/**
 * The settings of a group, by the effect of a change. The section of a field also decides its place in the resolved `Group`, and
 * so from which version of the spec a node gets it.
 */
export const groupFields = {
  /** A running cluster refuses a change. */
  fixed: {
    client: ClientName.optional().describe('The BitTorrent client that these peers run.'),
    attack: Behaviour.optional().describe('The attack that these peers perform.'),
    identities: Identities.optional().describe(
      'Addresses of each attacker, for attacks with many identities. By default, 100.',
    ),
    subnets: Subnets.optional().describe(
      '/24 networks that hold the identities of each attacker. By default, 10.',
    ),
  },
  /** A change restarts each program on its machine. Other nodes cannot restart, so they get a new machine. */
  program: {
    command: commandFields.command,
    files: commandFields.files,
    env: commandFields.env,
    ...programFields,
    region: RegionName.optional().describe(
      'Puts all these nodes in one region. Needs `regions` in the network’s latency.',
    ),
  },
  /** A change replaces each machine. */
  machine: {
    image: commandFields.image,
    build: commandFields.build,
    ...programMachineFields,
    instanceTypes: PlacementNames.optional().describe(
      'On AWS, the instance types of these nodes, in order of preference. They replace those of `placement`.',
    ),
    nat: NatKind.optional().describe('Puts each of these nodes behind its own NAT of this kind.'),
    strategy: StrategyFile.optional().describe(
      'A TypeScript file that replaces decisions of the engine. The path is relative to this file.',
    ),
    params: StrategyParams.optional().describe('Parameters of the strategy: numbers, booleans or texts.'),
    uploadBytesPerSecond: z
      .int()
      .min(2_048)
      .optional()
      .describe('Replaces the cluster’s upload limit for these peers.'),
  },
  /** A change applies at once. Only a program has these settings. */
  policy: {
    ...memberFields,
    after: z
      .array(z.string().max(30), { error: 'Write a list of groups, such as [redis].' })
      .max(20)
      .optional()
      .describe('Groups of programs. This group first starts when all their nodes are ready.'),
    stopGracePeriodMs: z
      .int()
      .min(1_000)
      .max(MAX_PROGRAM_STOP_MS)
      .optional()
      .describe(
        'How long the program may take to end in a planned stop, before Skep kills it. By default, 10 s.',
      ),
    minReadyMs: z
      .int()
      .min(1_000)
      .max(86_400_000)
      .optional()
      .describe(
        'How long a new program must stay ready before an update goes on. By default, 10 s, or 30 s on AWS.',
      ),
    maxUnavailable: MaxUnavailable.optional().describe(
      'Number or share of this program’s machines that a rolling update replaces at once. By default, 1.',
    ),
  },
};

const onlyForPrograms = [
  ...Object.keys({ ...programFields, ...programMachineFields, ...groupFields.policy }),
  'disk',
  'public',
];

const GroupSpec = z
  .strictObject(
    {
      count: z
        .union([z.int().min(0).max(10_000), z.string().regex(/^(100|\d{1,2}(\.\d{1,6})?) ?%$/, COUNT_HINT)], {
          error: COUNT_HINT,
        })
        .default(1)
        .describe('Number of nodes. A group of peers can also have a share of `peers`, such as `30%`.'),
      ...groupFields.program,
      ...groupFields.machine,
      disk: DiskSetting.optional().describe(
        'The minimum size of the disk that keeps `SKEP_DATA` in a lasting cluster. By default, 10GiB. With `none`, each machine gets an empty folder.',
      ),
      public: PublicGroup.optional().describe(
        'Opens ports of these programs to computers outside the cluster. Only a stack on AWS does that.',
      ),
      ...groupFields.policy,
      ...groupFields.fixed,
    },
    { error: ({ code }) => (code === 'invalid_type' ? GROUPS_HINT : undefined) },
  )
  .superRefine((group, context) => {
    const { strategy, params, client = 'skep', command, image, build, attack, scrape, metrics } = group;
    const hasCommand = hasOwnCommand(group);
    const { identities, subnets } = addressCounts(group);
    const isOwnProgram = isProgram(group);
    const hasOneAddress = attack === undefined || !manyAddresses.has(attack);
    const rules = [
      [params && !strategy, 'params', 'only a strategy takes parameters: add strategy, or remove this field'],
      [image && build, 'build', 'Skep builds the image of this group: remove image, or remove this field'],
      [
        group.volumes && !(image ?? build),
        'volumes',
        'these are folders of an image: add image or build, or use SKEP_DATA',
      ],
      [
        group.members && group.disk === 'none',
        'members',
        'a member needs its disk after healing: remove disk',
      ],
      [
        group.members && Number(group.count) > MAX_MEMBERS,
        'members',
        `a group with members can have at most ${MAX_MEMBERS} nodes: lower count`,
      ],
      [group.nat && attack, 'nat', 'an attacker cannot be behind a NAT: remove one of them'],
      [group.nat && group.public, 'public', 'nobody can call a node behind a NAT: remove one of them'],
      [strategy && attack, 'strategy', 'an attacker cannot have a strategy: remove one of them'],
      [strategy && client !== 'skep', 'strategy', 'only Skep can run a strategy: remove client'],
      [client === 'custom' && !hasCommand, 'client', 'a custom client needs a command: add one'],
      [
        group.client && client !== 'custom' && hasCommand,
        command ? 'command' : image ? 'image' : 'build',
        'Skep starts this client itself: set client to custom, or remove this field',
      ],
      [isOwnProgram && (strategy || attack), 'command', 'a program has no strategy or attack: remove it'],
      [
        group.uploadBytesPerSecond && (isOwnProgram || client === 'custom'),
        'upload',
        'this limit would not reach your command: use network.links instead',
      ],
      [group.env && !hasCommand, 'env', 'there is no command to pass these to: add command, image or build'],
      [group.files && !hasCommand, 'files', 'no command would use these: add command, image or build'],
      [
        isOwnProgram && typeof group.count === 'string',
        'count',
        'a percentage works only for peers: write a number for a group of programs',
      ],
      ...Object.entries(group).map(
        ([field, value]) =>
          [
            value && !isOwnProgram && onlyForPrograms.includes(field),
            field,
            'only a program has this: remove it',
          ] as const,
      ),
      [metrics && !scrape, 'metrics', 'these come from Prometheus: add scrape, or remove this field'],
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
export type GroupSpec = z.infer<typeof GroupSpec>;

export const Groups = z.record(z.string(), GroupSpec, GROUPS_HINT).superRefine((groups, context) => {
  const names = Object.keys(groups);
  const problem = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
  if (names.length > MAX_GROUPS) problem([], `there are too many groups: use at most ${MAX_GROUPS}`);
  const programs = names.filter((name) => isProgram(groups[name]!));
  for (const name of names) {
    const [wrongName] = GroupName.safeParse(name).error?.issues ?? [];
    if (reserved.includes(name)) problem([name], 'this name has another meaning in Skep: choose another');
    else if (wrongName) problem([name], wrongName.message);
    else if (programs.includes(name) && name !== name.toLowerCase())
      problem([name], `this name becomes part of host names, so write it as ${name.toLowerCase()}`);
    const candidates = programs.filter((other) => other !== name);
    const awaited = new Set(groups[name]!.after);
    const unknown = [...awaited].find((other) => !candidates.includes(other));
    // A loop over a set also visits the entries that it adds, so this finds the indirect waits too.
    for (const other of awaited) {
      for (const next of groups[other]?.after ?? []) awaited.add(next);
    }
    if (unknown !== undefined) {
      const advice = candidates.length > 0 ? `use ${candidates.join(', ')}` : 'remove after';
      problem(
        [name, 'after'],
        `\`after\` names ${unknown}, but there is no other group of programs with that name: ${advice}`,
      );
    } else if (awaited.has(name))
      problem(
        [name, 'after'],
        'these groups would wait for each other forever: remove after from one of them',
      );
  }
});

/** The addresses of each attacker of a group, with their defaults. */
export function addressCounts({
  attack,
  ...given
}: {
  attack?: Behaviour;
  identities?: number;
  subnets?: number;
}) {
  const { identities = attack && manyAddresses.has(attack) ? 100 : 1, subnets = 10 } = given;
  return { identities, subnets: Math.min(subnets, identities) };
}
