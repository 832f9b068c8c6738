/** Named sets of peers that share a client, an attack, a strategy or a program, and how they fill the slots. */

import * as z from 'zod';
import { RegionName } from '../faults/region-latencies.ts';
import { type AttackConfig, Behaviour, Identities, manyAddresses, Subnets } from './attackers.ts';
import { type Builds, builtImageOf } from './builds.ts';
import { ClientName } from './clients.ts';
import { DiskSetting, diskGiBOf } from './disks.ts';
import type { Role } from './identity.ts';
import { hasOwnCommand, hasPrograms, isProgram, isTorrentPeer, runsProgram } from './kinds.ts';
import {
  commandFields,
  MaxUnavailable,
  nodePathOf,
  type Packs,
  PROGRAM_STOP_MS,
  programFields,
  READY_WITHIN_MS,
} from './programs.ts';
import { SecretSources } from './secrets.ts';
import { numberOf, prefixOf } from './slot-names.ts';
import { StrategyFile, StrategyParams } from './strategy.ts';

/** The group of the peers that are in no other. */
export const OTHERS = 'others';
const MAX_GROUPS = 20;
const MAX_IDENTITIES_PER_SUBNET = 250;
const GROUPS_HINT = 'Give each group a name and fields, as in groups: { redis: { command: redis-server } }.';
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

/** How a NAT maps and filters packets. The names are those of RFC 3489, section 5. */
export const NatKind = z.enum(['full-cone', 'restricted', 'port-restricted', 'symmetric']);
export type NatKind = z.infer<typeof NatKind>;

/** A list of instance types or zones. */
export const PlacementNames = z
  .array(z.string().min(1).max(64), { error: 'Write a list of names in brackets.' })
  .min(1)
  .max(8);

const Group = z
  .strictObject(
    {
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
      uploadBytesPerSecond: z
        .int()
        .min(2_048)
        .optional()
        .describe('Replaces the cluster’s upload limit for these peers.'),
      client: ClientName.optional().describe('The BitTorrent client that these peers run.'),
      ...commandFields,
      ...programFields,
      minReadyMs: z
        .int()
        .min(1_000)
        .max(86_400_000)
        .optional()
        .describe(
          'How long a new program must stay ready before an update goes on. By default, 10 s, or 30 s on AWS.',
        ),
      disk: DiskSetting.optional().describe(
        'The minimum size of the disk that keeps `SKEP_DATA` in a lasting cluster. By default, 10GiB. With `none`, each machine gets an empty folder.',
      ),
      secrets: SecretSources.optional().describe(
        'Files that the program finds in `SKEP_SECRETS`, each with its source. With `$SKEP_SLOT` in a source, each node gets its own.',
      ),
      maxUnavailable: MaxUnavailable.optional().describe(
        'Number or share of this program’s machines that a rolling update replaces at once. By default, 1.',
      ),
      instanceTypes: PlacementNames.optional().describe(
        'On AWS, the instance types of these peers, in order of preference. They replace those of `placement`.',
      ),
      nat: NatKind.optional().describe('Puts each of these peers behind its own NAT of this kind.'),
      region: RegionName.optional().describe(
        'Puts all these peers in one region. Needs `regions` in the network’s latency.',
      ),
      attack: Behaviour.optional().describe('The attack that these peers perform.'),
      identities: Identities.optional().describe(
        'Addresses of each attacker, for attacks with many identities. By default, 100.',
      ),
      subnets: Subnets.optional().describe(
        '/24 networks that hold the identities of each attacker. By default, 10.',
      ),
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
      [group.nat && attack, 'nat', 'an attacker cannot be behind a NAT: remove one of them'],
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
      ...(
        [
          'ready',
          'scrape',
          'after',
          'user',
          'stopGracePeriodMs',
          'minReadyMs',
          'disk',
          'secrets',
          'maxUnavailable',
        ] as const
      ).map((field) => [group[field] && !isOwnProgram, field, 'only a program has this: remove it'] as const),
      [scrape && !metrics, 'scrape', 'name the series to keep, such as metrics: { open: process_open_fds }'],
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
type Group = z.infer<typeof Group>;

export const Groups = z.record(z.string(), Group, GROUPS_HINT).superRefine((groups, context) => {
  const names = Object.keys(groups);
  const problem = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
  if (names.length > MAX_GROUPS) problem([], `there are too many groups: use at most ${MAX_GROUPS}`);
  const programs = names.filter((name) => isProgram(groups[name]!));
  for (const name of names) {
    if (reserved.includes(name)) problem([name], 'this name has another meaning in Skep: choose another');
    else if (!/^[a-z][a-zA-Z0-9]{0,29}$/.test(name))
      problem([name], 'name a group with up to 30 letters and digits, such as freeRiders');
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

/** The fields of a cluster spec that decide the group of each peer. */
export interface Grouping {
  readonly peers: number;
  readonly groups?: Readonly<Record<string, Group>> | undefined;
  /** The group of each peer, in the order of their creation. Later peers are in `others`. By default, `initialRoster`. */
  readonly roster?: readonly string[] | undefined;
  readonly builds?: Builds | undefined;
  readonly upgradeImages?: Readonly<Record<string, readonly string[]>> | undefined;
}

/** What the group of one peer tells it. */
export interface Member extends Omit<Group, 'count' | 'attack'> {
  readonly group: string;
  readonly attack?: AttackConfig | undefined;
}

function addressCounts({ attack, ...given }: Pick<Group, 'attack' | 'identities' | 'subnets'>) {
  const { identities = attack && manyAddresses.has(attack) ? 100 : 1, subnets = 10 } = given;
  return { identities, subnets: Math.min(subnets, identities) };
}

/** Gives a group with `build` the image that was built for it, so that no other code must tell the two apart. */
function withBuiltImage<Fields extends Pick<Group, 'build' | 'image'>>(
  group: Fields,
  builds: Builds | undefined,
): Fields {
  const built = builtImageOf(group.build, builds);
  return built ? { ...group, image: built.image } : group;
}

/** The groups with their numbers of initial peers. Shares round so that their sum never exceeds the whole. */
export function sizedGroups({ peers, groups = {}, builds }: Grouping) {
  let [percent, taken] = [0, 0];
  return Object.entries(groups).map(([name, { count, ...fields }]) => {
    const group = withBuiltImage(fields, builds);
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

/** Peers without a group come first, because the first peers seed. The groups alternate, and programs come last. */
export function initialRoster(spec: Grouping): string[] {
  const groups = sizedGroups(spec);
  const grouped: typeof groups = [];
  for (let round = 0; groups.some(({ count }) => count > round); round++)
    grouped.push(...groups.filter(({ count }) => count > round));
  const others = Array<string>(Math.max(0, spec.peers - grouped.length)).fill(OTHERS);
  const inOrder = [...grouped.filter((group) => !isProgram(group)), ...grouped.filter(isProgram)];
  return [...others, ...inOrder.map(({ name }) => name)];
}

const knownGroupings = new WeakMap<Grouping, Grouping>();

/** Joins a running cluster's spec and roster. The spec alone does not give the group of a peer that was added later. */
export function groupingOf<Spec extends Grouping>(
  cluster: { readonly spec: Spec } & Pick<Grouping, 'roster'>,
): Spec {
  const { spec, roster } = cluster;
  if (roster === undefined) return spec;
  if (knownGroupings.get(spec)?.roster !== roster) knownGroupings.set(spec, { ...spec, roster });
  return knownGroupings.get(spec) as Spec;
}

/** The settings of a group that has no attackers. */
function honestMember({ groups, builds }: Grouping, group: string): Member {
  return withBuiltImage({ ...groups?.[group], attack: undefined, group }, builds);
}

/** A BitTorrent peer, and its number among the peers of its group, from 1. */
type Numbered = Member & { readonly number: number };

/** A cache, because the control API looks up a peer's group for every report. */
const knownRosters = new WeakMap<Grouping, { names: string[]; torrentPeers: Numbered[]; others: number }>();

/** Names the peers in the order of their creation. Each group of programs counts from 1, and so do BitTorrent peers. */
function rosterOf(spec: Grouping) {
  if (knownRosters.has(spec)) return knownRosters.get(spec)!;
  const sizes = new Map<string, number>();
  const names: string[] = [];
  const torrentPeers: Numbered[] = [];
  let attackers = 0;
  for (const group of spec.roster ?? initialRoster(spec)) {
    const member = honestMember(spec, group);
    const number = (sizes.get(member.group) ?? 0) + 1;
    sizes.set(member.group, number);
    if (isProgram(member)) {
      names.push(`${member.group}-${number}`);
    } else {
      const fields = spec.groups?.[group];
      const attack = fields?.attack && {
        behaviour: fields.attack,
        ...addressCounts(fields),
        index: attackers++,
      };
      torrentPeers.push({ ...member, attack, number });
      names.push(`peer-${torrentPeers.length}`);
    }
  }
  const roster = { names, torrentPeers, others: sizes.get(OTHERS) ?? 0 };
  knownRosters.set(spec, roster);
  return roster;
}

function torrentPeerNamed(spec: Grouping, slot: string): Numbered {
  const { torrentPeers, others } = rosterOf(spec);
  const number = numberOf(slot);
  return torrentPeers[number - 1] ?? { group: OTHERS, number: others + number - torrentPeers.length };
}

/** The name of the slot with this number among the slots of its role, such as `peer-3` or `redis-1`. */
export function slotName(spec: Grouping, role: Role, ordinal: number): string {
  if (role !== 'peer') return `${role}-${ordinal}`;
  const { names, torrentPeers } = rosterOf(spec);
  return names[ordinal - 1] ?? `peer-${torrentPeers.length + ordinal - names.length}`;
}

/** A slot's number among the slots of its group, or of its role if it has no group. The first is 1. */
export function numberInGroup(spec: Grouping, slot: string): number {
  return isTorrentPeer(slot) ? torrentPeerNamed(spec, slot).number : numberOf(slot);
}

/** The names of the peers in the roster. */
export function peerNames(spec: Grouping): readonly string[] {
  return rosterOf(spec).names;
}

/** The group and the settings of a peer slot. Undefined for other roles, and in a cluster without groups. */
export function memberOf(spec: Grouping, slot: string): Member | undefined {
  if (groupNames(spec).length === 0) return undefined;
  if (isTorrentPeer(slot)) return torrentPeerNamed(spec, slot);
  const group = prefixOf(slot);
  return Object.hasOwn(spec.groups!, group) ? honestMember(spec, group) : undefined;
}

/** The group of a peer slot. A program keeps its group until it has left, even if the spec no longer has that group. */
export function groupOf(spec: Grouping, slot: string): string | undefined {
  return runsProgram(slot) ? prefixOf(slot) : memberOf(spec, slot)?.group;
}

/** The roster in which the peer with this number, from 1, is in `group`. */
export function rosterWith(roster: readonly string[], number: number, group = OTHERS): string[] {
  const length = Math.max(roster.length, number);
  return Array.from({ length }, (_, at) => roster[at] ?? OTHERS).with(number - 1, group);
}

/** Explains why no peer can join this group. Without a name, the group is that of the ordinary peers. */
export function joinRefusal(spec: Grouping, name = OTHERS): string | undefined {
  const choices = hasOnlyPrograms(spec) ? programGroups(spec).map((group) => group.name) : groupNames(spec);
  const group = sizedGroups(spec).find((each) => each.name === name);
  if (group === undefined && name !== OTHERS)
    return `There is no group ${name}. Use ${choices.join(', ') || 'no group, or add it to the cluster'}.`;
  if (hasOnlyPrograms(spec) && !choices.includes(name))
    return `This cluster has only programs. Set the group to one of: ${choices.join(', ')}.`;
  if (group === undefined) return undefined;
  if (group.attack)
    return `Skep sets up attackers only when a cluster starts. Increase the count of ${name}.`;
  if (group.client && group.count === 0)
    return `Skep sets up only the clients that a cluster starts with. Give ${name} a count of at least 1.`;
  return undefined;
}

/** The groups of the initial peers, without the attackers. The arrivals of churn repeat this pattern. */
export function arrivalPattern(spec: Grouping): string[] {
  const honest = initialRoster(spec).filter((group) => spec.groups?.[group]?.attack === undefined);
  return honest.length > 0 ? honest : [OTHERS];
}

/** The upload limit of a slot's BitTorrent client, in bytes per second. 0 means none. */
export function uploadLimitOf(
  spec: Grouping & { readonly uploadBytesPerSecond: number },
  slot: string,
): number {
  return memberOf(spec, slot)?.uploadBytesPerSecond ?? spec.uploadBytesPerSecond;
}

/** A slot's attack, or undefined if it is honest. */
export function attackOf(spec: Grouping, slot: string): AttackConfig | undefined {
  return memberOf(spec, slot)?.attack;
}

/** Whether a slot is behind a NAT, so that other nodes cannot dial it. */
export function isBehindNat(spec: Grouping, slot: string): boolean {
  return memberOf(spec, slot)?.nat !== undefined;
}

/** The number of attacking peers in a cluster. */
export function countAttackers(spec: Grouping): number {
  return sizedGroups(spec).reduce((sum, { attack, count }) => sum + (attack ? count : 0), 0);
}

/** Whether any group sets the field, even a group without peers. One `client` makes the cluster a mix of clients. */
export function hasGroupWith(
  { groups = {} }: Pick<Grouping, 'groups'>,
  field: 'client' | 'attack' | 'strategy' | 'command' | 'build' | 'nat' | 'region' | 'secrets',
): boolean {
  return Object.values(groups).some((group) => group[field] !== undefined);
}

/** The groups that run programs, with their numbers of initial peers. */
export function programGroups(spec: Grouping) {
  return sizedGroups(spec).filter(isProgram);
}

/** The groups whose nodes have disks in a lasting cluster, with the size of each disk. */
export function groupsWithDisks(spec: Grouping) {
  return programGroups(spec)
    .map((group) => ({ ...group, diskGiB: diskGiBOf(group) }))
    .filter(({ diskGiB }) => diskGiB > 0);
}

/** The minimum size of a slot's disk in a lasting cluster. 0 if it has none, or if its group is not in the spec. */
export function diskGiBOfSlot(spec: Grouping, slot: string): number {
  const member = runsProgram(slot) ? memberOf(spec, slot) : undefined;
  return member === undefined ? 0 : diskGiBOf(member);
}

/** The number of initial peers that seed and download. */
export function countTorrentPeers(spec: Grouping): number {
  return programGroups(spec).reduce((left, { count }) => left - count, spec.peers);
}

/** Whether all initial peers run programs. */
export function hasOnlyPrograms(spec: Grouping): boolean {
  return hasPrograms(spec) && countTorrentPeers(spec) === 0;
}

/**
 * Fills in `peers` and `bootstrap` for a cluster with programs, before the schema applies its own defaults. Such a
 * cluster has only the peers of its groups, and no ring if all of them run programs. The input is not checked yet.
 */
export function withProgramDefaults(cluster: unknown): unknown {
  const Counted = z.looseObject({ count: z.union([z.int(), z.string()]).default(1) });
  const Sized = z.looseObject({ groups: z.record(z.string(), Counted), peers: z.int().optional() });
  const data = Sized.safeParse(cluster).data as (Partial<Grouping> & { index?: unknown }) | undefined;
  if (data === undefined || !hasPrograms(data)) return cluster;
  const counts = Object.values(data.groups!).map(({ count }) => count);
  const sum = counts.every((count) => typeof count === 'number') ? counts.reduce((a, b) => a + b) : undefined;
  const { peers = sum } = data;
  if (peers === undefined) return cluster;
  const needsRing = data.index || countTorrentPeers({ ...data, peers }) > 0;
  return { peers, ...(!needsRing && { bootstrap: 0 }), ...(cluster as object) };
}

/** The images that the peers of a cluster run. */
export function imagesOf(spec: Grouping): string[] {
  const withPeers = sizedGroups(spec).filter(({ name, count }) => count > 0 || spec.roster?.includes(name));
  const later = Object.values(spec.upgradeImages ?? {}).flat();
  return [...new Set([...withPeers.flatMap(({ image }) => image ?? []), ...later])];
}

/** The spec with the paths that the entries of `files` have on the nodes. Only those may reach a control API. */
export function withNodePaths<Spec extends Pick<Grouping, 'groups'>>(spec: Spec): Spec {
  if (filesOf(spec).every((path) => path === nodePathOf(path))) return spec;
  const groups = Object.entries(spec.groups!).map(([name, group]) => [
    name,
    { ...group, ...(group.files && { files: group.files.map(nodePathOf) }) },
  ]);
  return { ...spec, groups: Object.fromEntries(groups) };
}

/** The entries of `files` in all groups. */
export function filesOf({ groups = {} }: Pick<Grouping, 'groups'>): string[] {
  return [...new Set(Object.values(groups).flatMap(({ files = [] }) => files))];
}

/** The entry of this path, or else that of the nearest folder around it. `git archive` always lists those folders. */
export function packWith(packs: Packs, path: string): Packs[string] | undefined {
  if (Object.hasOwn(packs, path)) return packs[path];
  return path.includes('/') ? packWith(packs, path.slice(0, path.lastIndexOf('/'))) : undefined;
}

/** The ids of the packs that a peer needs. Undefined if its group has no `files`. */
export function packsOf(spec: Grouping & { readonly packs?: Packs | undefined }, slot: string) {
  const ids = memberOf(spec, slot)?.files?.map((path) => packWith(spec.packs!, path)!.id);
  return ids && [...new Set(ids)];
}

/** Explains which entries of `files` have no pack. Undefined if all have one. */
export function missingFiles(spec: Pick<Grouping, 'groups'>, packs: Packs = {}): string | undefined {
  const above = filesOf(spec).find((path) => path !== nodePathOf(path));
  if (above !== undefined)
    return `${above} is outside every pack. Name it as ${nodePathOf(above)} in \`files\`.`;
  const missing = filesOf(spec).filter((path) => packWith(packs, path) === undefined);
  if (missing.length === 0) return undefined;
  return (
    `The request has no pack with ${missing.join(', ')}. Put each entry of \`files\` into a .tar.gz file, ` +
    'send the result to POST /v1/packs, and pass the response as `packs`.'
  );
}

export function describeMissingImage(image: string): string {
  return (
    `Docker has no image ${image}, and Skep does not pull images. ` +
    `Run \`docker pull ${image}\`. To build it from a Dockerfile, replace \`image\` with \`build: FOLDER\`.`
  );
}

/** More would fill the journal, and would load the computer that the run measures. */
const OBSERVATIONS_PER_SECOND = 5_000;

/**
 * The number of single observations that a program may report per second. All nodes have an equal share. A small group, such
 * as one load generator beside many servers, gets the equal share of a group instead. `peers` also counts the peers that
 * have joined later.
 */
export function observationShare(spec: Grouping, slot: string, peers = spec.peers): number {
  const groups = programGroups(spec);
  const { count = 0 } = groups.find(({ name }) => name === prefixOf(slot)) ?? {};
  const shares = Math.min(peers, count > 0 ? groups.length * count : Infinity);
  return OBSERVATIONS_PER_SECOND / Math.max(1, shares);
}

/** The images to which the nodes of a group can change. Undefined if there are none. */
export function upgradeImagesFor({ upgradeImages = {} }: Grouping, group: string): string[] | undefined {
  return Object.hasOwn(upgradeImages, group) ? [...upgradeImages[group]!] : undefined;
}

/** The longest time that any program of a cluster may take to become ready, and to stop. Both are 0 without programs. */
export function programTimesOf(spec: Grouping): { readyMs: number; stopMs: number } {
  const groups = programGroups(spec);
  return {
    readyMs: Math.max(0, ...groups.map(({ ready }) => ready?.withinMs ?? READY_WITHIN_MS)),
    stopMs: Math.max(0, ...groups.map(({ stopGracePeriodMs = PROGRAM_STOP_MS }) => stopGracePeriodMs)),
  };
}

/** Whether a spec needs `directory`, because commands start there or local secrets lie there. */
export function usesDirectory(spec: Pick<Grouping, 'groups'>): boolean {
  return hasGroupWith(spec, 'command') || hasGroupWith(spec, 'secrets');
}
