/**
 * Resolves a declared spec into groups. Every node belongs to one. Bootstrap nodes, index nodes and plain peers are built-in groups.
 *
 * During an update, the nodes of a group follow different versions of the spec. A node keeps the template of its own version until the
 * update reaches it. The policy always comes from the latest version.
 */

import { type AttackConfig, attacksWithoutEnd } from './attackers.ts';
import { type BuiltImage, builtImageOf } from './builds.ts';
import type { ClusterSpec } from './cluster.ts';
import { addedFieldsIn } from './compatibility.ts';
import { diskGiBOf } from './disks.ts';
import { packWith } from './group-files.ts';
import { addressCounts, type GroupSpec, groupFields } from './group-spec.ts';
import type { Role } from './identity.ts';
import { type ImagePin, type ImagePins, pinOf } from './image-pins.ts';
import {
  declaredGroup,
  groupSizes,
  hasOwnCommand,
  type LastNumbers,
  type Layout,
  lastNumberOf,
  programGroups,
  roleOfGroup,
} from './layout.ts';
import { withTexts } from './program-texts.ts';
import { PROGRAM_STOP_MS, READY_WITHIN_MS } from './programs.ts';
import { type PublicAccess, publicAccessOf } from './public-access.ts';
import type { StrategyConfig } from './strategy.ts';
import { zoneNamesOf } from './zones.ts';

type Section<Name extends keyof typeof groupFields> = Pick<
  GroupSpec,
  keyof (typeof groupFields)[Name] & keyof GroupSpec
>;

/** A node needs a new machine if any of these settings changes. */
export interface MachineTemplate
  extends Omit<Section<'machine'>, 'build' | 'secrets' | 'strategy' | 'params'>,
    Pick<ClusterSpec, 'reputation' | 'seedForMs'> {
  /** 0 means unlimited. */
  readonly uploadBytesPerSecond: number;
  readonly downloadBytesPerSecond: number;
  readonly strategy?: Omit<StrategyConfig, 'params'>;
  readonly params?: StrategyConfig['params'];
  readonly baseStrategy?: 'textbook';
  /** A machine reads its secrets once. The source of a local one is a path that starts in `directory`. */
  readonly secrets?: {
    readonly sources: NonNullable<GroupSpec['secrets']>;
    readonly directory: string | undefined;
  };
  /** Set for a command that starts in the folder of the spec, because it has neither `files` nor an image. */
  readonly directory?: string;
  /** Set for an open node. The ports and the sources are rules of its security group, so their change needs no new machine. */
  readonly publicAddress?: 'temporary' | 'elastic';
  /** Set if the machine is in its group's security group, beside that of all nodes. */
  readonly hasSecurityGroup?: true;
}

/** A program must restart if any of these settings changes. */
export interface ProgramTemplate extends Omit<Section<'program'>, 'files' | 'ready'> {
  /** The ids of the packs that hold the group's `files`. */
  readonly packs?: string[];
  /** A node that needs more time to catch up must not start again for that, so `withinMs` is part of the policy. */
  readonly ready?: Omit<NonNullable<GroupSpec['ready']>, 'withinMs'>;
  readonly seed?: string;
}

/** What a node of a group gets from one version of the spec. */
export interface NodeTemplate {
  readonly machine: MachineTemplate;
  readonly program: ProgramTemplate;
  /** A launch needs these facts too, but their change alone makes no node outdated. */
  readonly launch: {
    readonly client: GroupSpec['client'];
    readonly attack: Omit<AttackConfig, 'index'> | undefined;
    readonly builtImage: BuiltImage | undefined;
    /** That of `machine.image`. A node is outdated if it gets another one, but not if it gets its first. */
    readonly pin: ImagePin | undefined;
    readonly zones: string[] | undefined;
    /** See `ClusterSpec.directory`. */
    readonly directory: string | undefined;
    /** The policy's values in this version. A retried launch must ask for the same as the first try. */
    readonly diskGiB: number;
    readonly stopGracePeriodMs: number;
  };
}

/** How the control API treats the nodes of a group. */
export interface GroupPolicy extends Section<'policy'> {
  /** Whether dead machines are replaced. */
  readonly heals: boolean;
  readonly after: string[];
  readonly maxUnavailable: number | string;
  /** 0 unless the nodes run a program. */
  readonly stopGracePeriodMs: number;
  readonly readyWithinMs: number;
  readonly restartsOnFailure: boolean;
  /** The minimum size of each node's disk in a lasting cluster. 0 if the nodes have none. */
  readonly diskGiB: number;
}

export interface Group {
  readonly name: string;
  readonly role: Role;
  readonly count: number;
  readonly template: NodeTemplate;
  readonly policy: GroupPolicy;
  /** The entries of `addedFields` that its spec uses. */
  readonly addedFields: readonly string[];
}

/** A spec, also that of a scenario, which has no name. */
export type GroupsSpec = Omit<ClusterSpec, 'name'>;

/** As in a Deployment of Kubernetes. */
const MAX_UNAVAILABLE_PEERS = '25%';

/** All groups of a spec, by name: `bootstrap`, `index`, the declared groups and `others`. Some may have no nodes. */
export function resolveGroups(spec: GroupsSpec, pins?: ImagePins): ReadonlyMap<string, Group> {
  const groups = [...groupSizes(spec)].map(([name, count]): Group => {
    const role = roleOfGroup(spec, name);
    const declared = declaredGroup(spec, name) ?? { count };
    const policy = policyOf(spec, role, declared);
    const template = templateOf(spec, role, declared, policy, pinOf(pins, declared.image));
    const machine = { ...template.machine, ...networkOf(spec, name, publicAccessOf(spec, name)) };
    return {
      name,
      role,
      count,
      policy,
      template: { ...template, machine },
      addedFields: addedFieldsIn(declared),
    };
  });
  return new Map(groups.map((group) => [group.name, group]));
}

function sectionOf<Name extends keyof typeof groupFields>(group: GroupSpec, name: Name): Section<Name> {
  const fields = Object.entries(group).filter(([field]) => Object.hasOwn(groupFields[name], field));
  return Object.fromEntries(fields) as Section<Name>;
}

function policyOf(spec: GroupsSpec, role: Role, group: GroupSpec): GroupPolicy {
  const isProgram = role === 'program';
  const maxUnavailable = role === 'peer' ? (spec.maxUnavailable ?? MAX_UNAVAILABLE_PEERS) : 1;
  return {
    ...sectionOf(group, 'policy'),
    heals: spec.heal.includes(role),
    after: group.after ?? [],
    maxUnavailable: group.maxUnavailable ?? maxUnavailable,
    stopGracePeriodMs: isProgram ? (group.stopGracePeriodMs ?? PROGRAM_STOP_MS) : 0,
    readyWithinMs: group.ready?.withinMs ?? READY_WITHIN_MS,
    restartsOnFailure: spec.restart !== 'never',
    diskGiB: isProgram ? diskGiBOf(group) : 0,
  };
}

function templateOf(
  spec: GroupsSpec,
  role: Role,
  group: GroupSpec,
  policy: GroupPolicy,
  pin: ImagePin | undefined,
): NodeTemplate {
  const builtImage = builtImageOf(group.build, spec.builds);
  const launch = {
    client: group.client,
    attack: group.attack && { behaviour: group.attack, ...addressCounts(group) },
    builtImage,
    pin,
    zones: zoneNamesOf(spec.placement),
    directory: spec.directory,
    diskGiB: policy.diskGiB,
    stopGracePeriodMs: policy.stopGracePeriodMs,
  };
  const machine = machineOf(spec, group, builtImage?.image ?? group.image);
  return {
    machine: role === 'peer' ? { ...machine, ...engineOf(spec, group) } : machine,
    program: programOf(spec, role, group),
    launch,
  };
}

function machineOf(spec: GroupsSpec, group: GroupSpec, image: string | undefined): MachineTemplate {
  const { build: _, secrets, strategy: file, ...fields } = sectionOf(group, 'machine');
  const { directory } = spec;
  const startsInDirectory = hasOwnCommand(group) && group.files === undefined && image === undefined;
  return {
    ...fields,
    image,
    instanceTypes: group.instanceTypes ?? spec.placement?.instanceTypes,
    uploadBytesPerSecond: 0,
    downloadBytesPerSecond: 0,
    strategy: file === undefined ? undefined : { file, source: spec.sources?.[file] ?? '' },
    secrets: secrets && { sources: secrets, directory },
    directory: startsInDirectory ? directory : undefined,
  };
}

function networkOf(
  spec: GroupsSpec,
  group: string,
  access: PublicAccess | undefined,
): Partial<MachineTemplate> {
  if (access)
    return { hasSecurityGroup: true, publicAddress: access.elasticIps > 0 ? 'elastic' : 'temporary' };
  return spec.securityGroups?.includes(group) ? { hasSecurityGroup: true } : {};
}

/** The settings of a peer's BitTorrent engine. */
function engineOf(spec: GroupsSpec, { uploadBytesPerSecond, attack }: GroupSpec) {
  return {
    uploadBytesPerSecond: uploadBytesPerSecond ?? spec.uploadBytesPerSecond,
    downloadBytesPerSecond: spec.downloadBytesPerSecond,
    reputation: spec.reputation,
    seedForMs: attacksWithoutEnd(attack) ? undefined : spec.seedForMs,
    baseStrategy: spec.strategy === 'textbook' && attack === undefined ? spec.strategy : undefined,
  };
}

function programOf(spec: GroupsSpec, role: Role, group: GroupSpec): ProgramTemplate {
  const { files, ready, ...fields } = sectionOf(withTexts(group), 'program');
  const { withinMs: _, ...checks } = ready ?? {};
  // A spec has no packs until the command has packed its files.
  const packs = files?.flatMap((path) => packWith(spec.packs ?? {}, path)?.id ?? []);
  return {
    ...fields,
    packs: packs && [...new Set(packs)],
    ready: ready && checks,
    seed: role === 'program' ? spec.seed : undefined,
  };
}

/** The groups whose nodes have disks in a lasting cluster, with the size of each disk. */
export function groupsWithDisks(spec: GroupsSpec): { name: string; count: number; diskGiB: number }[] {
  return [...resolveGroups(spec).values()]
    .map(({ name, count, policy: { diskGiB } }) => ({ name, count, diskGiB }))
    .filter(({ diskGiB }) => diskGiB > 0);
}

/** The images of the groups that have nodes. `joining` has the groups of the nodes that come later. */
export function imagesOf(spec: GroupsSpec, joining: readonly string[] = []): string[] {
  const withNodes = [...resolveGroups(spec).values()].filter(
    ({ name, count }) => count > 0 || joining.includes(name),
  );
  return [...new Set(withNodes.flatMap(({ template }) => template.machine.image ?? []))];
}

export function describeMissingImage(image: string): string {
  if (image.startsWith('sha256:'))
    return `Docker has no image ${image} any more. Load it again, or apply a spec whose image exists.`;
  return (
    `Docker has no image ${image}, and Skep does not pull images. ` +
    `Run \`docker pull ${image}\`. To build it from a Dockerfile, replace \`image\` with \`build: FOLDER\`.`
  );
}

/** The longest time that any program of a spec may take to become ready, and to stop. Both are 0 without programs. */
export function programTimesOf(spec: GroupsSpec): { readyMs: number; stopMs: number } {
  const policies = [...resolveGroups(spec).values()]
    .filter(({ role }) => role === 'program')
    .map(({ policy }) => policy);
  return {
    readyMs: Math.max(0, ...policies.map(({ readyWithinMs }) => readyWithinMs)),
    stopMs: Math.max(0, ...policies.map(({ stopGracePeriodMs }) => stopGracePeriodMs)),
  };
}

/** More would fill the journal, and would load the computer that the run measures. */
const OBSERVATIONS_PER_SECOND = 5_000;

/**
 * The number of single observations that a program of this group may report per second. All programs have an equal share. A small
 * group, such as one load generator beside many servers, gets the equal share of a group instead. `lastNumbers` also counts the
 * programs that have joined later.
 */
export function observationShare(spec: Layout, group: string, lastNumbers: LastNumbers = {}): number {
  const groups = programGroups(spec);
  const programs = groups.reduce(
    (sum, { name, count }) => sum + Math.max(count, lastNumberOf(lastNumbers, name)),
    0,
  );
  const { count = 0 } = groups.find(({ name }) => name === group) ?? {};
  const shares = Math.min(programs, count > 0 ? groups.length * count : Infinity);
  return OBSERVATIONS_PER_SECOND / Math.max(1, shares);
}
