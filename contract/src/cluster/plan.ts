/**
 * Compares a spec with the running cluster. The result is both the plan that a user sees, and the work that the control API
 * performs. A stack also checks it before anything changes.
 */

import * as z from 'zod';
import { countOf, shortList } from '../words.ts';
import { ClusterSpec, ClusterView } from './cluster.ts';
import { endOfWayBack, fieldsBeyond } from './compatibility.ts';
import { type DiskPlan, Risk } from './disk-plan.ts';
import { EmptyData } from './disks.ts';
import { type Group, type NodeTemplate, resolveGroups } from './groups.ts';
import { GroupName, SlotName } from './identity.ts';
import { describeMove, type ImagePins, isFixedImage, movedImages, PinsByVersion } from './image-pins.ts';
import { hasPrograms, membersOf, Numbering, programGroups } from './layout.ts';
import { Owner, type Ownership, rulesOf } from './owner.ts';
import { canRepeat } from './programs.ts';
import { isNarrower, isOpen, OPENS_NOTHING, openGroups, publicAccessOf } from './public-access.ts';
import { formatPortRange } from './public-fields.ts';
import { UpdateView } from './redeployment.ts';
import { launchedRevision, outdatedParts, Revision } from './revision.ts';
import { runsProgram } from './roles.ts';
import { type Abilities, kernelNeed, runnerSettingsOf } from './runners.ts';
import { numberOf, prefixOf } from './slot-names.ts';
import { type NodeChange, specChanges, templateChanges } from './spec-changes.ts';
import { batchSize, type NewUpdate, stopsTogether } from './update.ts';

const RunningNode = z.object({
  slot: SlotName,
  group: GroupName,
  /** The version of the spec whose settings the node has. */
  specVersion: z.int(),
  revision: Revision.optional(),
  /** Those of the machine's agent. Missing until it has joined. */
  abilities: z.array(z.string()).optional(),
  /** False for a node from `skep nodes add`, until a higher count adopts it. */
  isDeclared: z.boolean(),
  /** `none`: the slot has no machine, and healing will not bring one. `coming`: its next machine has not joined yet. */
  machine: z.enum(['up', 'coming', 'none']),
  /** Whether a secret has got another value since the machine read it. */
  hasOldSecrets: z.boolean().optional(),
  /** The largest size that a launch has asked for, even if the volume did not grow. Missing without a volume. */
  diskGiB: z.int().optional(),
  /** The number of the node's Elastic IP, if that differs from the number in its name. */
  addressNumber: z.int().optional(),
  /** See `DiskUsage`. */
  emptyData: EmptyData.optional(),
});
export type RunningNode = z.infer<typeof RunningNode>;

/** The facts about a running cluster that a plan needs. */
export const RunningCluster = z.object({
  ...ClusterView.pick({
    spec: true,
    specVersion: true,
    shaping: true,
    orphanMs: true,
    pullsImages: true,
    run: true,
    format: true,
  }).shape,
  /** By version: the specs that nodes still run, and the one before `spec`. */
  earlierSpecs: z.record(z.string(), ClusterSpec),
  imagePins: PinsByVersion.optional(),
  /** See `LastNumbers`. */
  lastNumbers: z.record(z.string(), z.int()),
  /** The slots that have a disk, also those that were removed. */
  disks: z.array(z.string()),
  /** The slots that an operator has stopped, also those that were removed. */
  stopped: z.array(z.string()),
  /** By group: the members that stay. A group is missing if only its disks know them. */
  members: z.record(z.string(), z.array(z.string())).optional(),
  /** In the order of their names, without those that are leaving. */
  nodes: z.array(RunningNode),
});
export type RunningCluster = z.infer<typeof RunningCluster>;

/** A request to make a cluster follow a spec. */
export const Declaration = z.object({
  spec: ClusterSpec,
  owner: Owner.optional(),
  /** With false, outdated nodes wait for `skep nodes redeploy --outdated`. */
  rollingUpdate: z.boolean().optional(),
  /** Updates only this many outdated nodes of each group, and leaves the sizes for a later update. */
  maxNodes: z.int().optional(),
  /** Set in a rollback of CloudFormation, which no check of the plan's safety may block. */
  isRollback: z.boolean().optional(),
  /** Accepts that only some nodes of a new cluster's group find their disks. */
  allowEmptyMembers: z.boolean().optional(),
  /** When the deployment began. A request with the same time only follows it, and one with an earlier time fails. */
  declaredAtMs: z.number().optional(),
});
export type Declaration = z.infer<typeof Declaration>;

const OutdatedNode = z
  .object({ slot: SlotName, parts: z.array(z.string()).describe('The reasons, as in `outdated` of a node.') })
  .meta({ id: 'OutdatedNode' });
export type OutdatedNode = z.infer<typeof OutdatedNode>;

export const ClusterPlan = z
  .object({
    changed: z.array(z.string()).describe('The fields in which the spec differs from the stored one.'),
    add: z.array(SlotName),
    join: z
      .array(SlotName)
      .optional()
      .describe('The nodes of `add` that pass `join`, each with an empty disk.'),
    adopt: z.array(SlotName).describe('Nodes that were added by hand, and that the spec counts from now on.'),
    restart: z
      .array(OutdatedNode)
      .describe('Programs that restart on their machines, and so keep their disks.'),
    replace: z.array(OutdatedNode).describe('Nodes that get new machines.'),
    remove: z.array(SlotName),
    stayOutdated: z.array(OutdatedNode),
    spareMachines: z
      .int()
      .describe(
        'New nodes start before old ones leave. Meanwhile the cluster exceeds its old and its new size by this number.',
      ),
    format: z
      .int()
      .optional()
      .describe('Set if the plan raises the cluster’s format, so that the previous release refuses it.'),
    provenImages: z
      .record(z.string(), z.string())
      .optional()
      .describe('For each tag that gets another image: the last one that has worked.'),
    notes: z.array(z.string()).describe('Further consequences, as sentences.'),
    risks: z.array(Risk).describe('The request must accept each of these, or it changes nothing.'),
  })
  .meta({ id: 'ClusterPlan', description: 'The work that makes a cluster meet a spec.' });
export type ClusterPlan = z.infer<typeof ClusterPlan>;

export const AppliedSpec = z
  .object({
    plan: ClusterPlan,
    cluster: ClusterView.optional().describe('Missing in the dry run of a new cluster.'),
    update: UpdateView.optional().describe('The rolling update that performs the plan, if it needs one.'),
  })
  .meta({ id: 'AppliedSpec' });
export type AppliedSpec = z.infer<typeof AppliedSpec>;

export interface PlannedChange {
  readonly plan: ClusterPlan;
  readonly spec: ClusterSpec;
  /** See `Declaration`. */
  readonly rollingUpdate: boolean;
  /** With `maxNodes`: the slots that the update may restart or replace. */
  readonly only?: readonly string[] | undefined;
  /** The slots of `plan.add`, by group. */
  readonly additions: Readonly<Record<string, readonly string[]>>;
}

export const emptyPlan: ClusterPlan = {
  changed: [],
  add: [],
  adopt: [],
  restart: [],
  replace: [],
  remove: [],
  stayOutdated: [],
  spareMachines: 0,
  notes: [],
  risks: [],
};

/** Adds the part of a plan that depends on the runner's disks. */
export function withDiskPlan<P extends ClusterPlan>(plan: P, { notes, risks }: DiskPlan): P {
  return { ...plan, notes: [...notes, ...plan.notes], risks };
}

/** Whether the plan does anything to a node. */
export function hasWork({ add, adopt, restart, replace, remove }: ClusterPlan): boolean {
  return [add, adopt, restart, replace, remove].some(({ length }) => length > 0);
}

/** The plan for a cluster that does not exist yet. */
export function planCreation(spec: ClusterSpec, { owner }: Ownership = {}): ClusterPlan {
  const add = membersOf(spec).map(({ slot }) => slot);
  const plan = { ...emptyPlan, add, notes: [...notesOnChecks(spec, add), ...notesOnAccess(spec, owner)] };
  return owner === 'run' ? plan : withFormat(plan, spec);
}

/** Adds that the spec ends the way back to the previous release, if it does. */
function withFormat(plan: ClusterPlan, spec: ClusterSpec, current?: number): ClusterPlan {
  const raised = endOfWayBack(spec, current);
  return raised ? { ...plan, format: raised.format, notes: [...plan.notes, raised.note] } : plan;
}

/** Says what outsiders can reach from now on, and which Elastic IPs end. `before` is the spec of the running cluster. */
function notesOnAccess(spec: ClusterSpec, owner: Owner | undefined, before?: ClusterSpec): string[] {
  if (!rulesOf({ owner }).opensPorts) return isOpen(spec) ? [OPENS_NOTHING] : [];
  const opened = openGroups(spec)
    .filter(({ count, sources }) => count > 0 && sources.length > 0)
    .map(({ name, ports, sources }) => {
      const from = sources.includes('0.0.0.0/0') ? 'Anyone' : shortList(sources);
      return `${from} can reach ${name} at ${ports.map(formatPortRange).join(', ')}.`;
    });
  const released = openGroups(before ?? {}).flatMap(({ name, elasticIps }) => {
    const count = elasticIps - elasticIpsOf(spec, name);
    return count > 0
      ? `The stack releases ${countOf(count, 'Elastic IP')} of ${name}. You cannot get a released address back.`
      : [];
  });
  // A security group tracks connections, and a new rule does not affect those.
  const narrowed = openGroups(before ?? {}).flatMap((previous) => {
    const next = publicAccessOf(spec, previous.name);
    return next && isNarrower(next, previous)
      ? `Some outsiders lose their access to ${previous.name}, but their open connections can go on. To end those, run \`skep nodes redeploy ${previous.name}\` afterwards.`
      : [];
  });
  return [...opened, ...narrowed, ...released];
}

const elasticIpsOf = (spec: ClusterSpec, group: string) => publicAccessOf(spec, group)?.elasticIps ?? 0;

/**
 * CloudFormation deletes a security group or an Elastic IP at the end of a deployment. A node that still had one would keep its
 * open ports, and could not be healed.
 */
function leftBehindRefusal(running: RunningCluster, spec: ClusterSpec, stay: readonly OutdatedNode[]) {
  const wanted = resolveGroups(spec);
  const losing = stay.filter(({ slot, parts }) => {
    if (!parts.includes('public') && !parts.includes('securityGroup')) return false;
    const { group, specVersion } = running.nodes.find((node) => node.slot === slot)!;
    const own = resolveGroups(running.earlierSpecs[specVersion] ?? running.spec).get(group)!.template.machine;
    const next = wanted.get(group)!.template.machine;
    const losesAddress = own.publicAddress === 'elastic' && next.publicAddress !== 'elastic';
    return losesAddress || (own.hasSecurityGroup && !next.hasSecurityGroup);
  });
  if (losing.length === 0) return undefined;
  const slots = shortList(losing.map(({ slot }) => slot));
  return `This change deletes a security group or an Elastic IP, so it must give ${slots} a new machine. Start stopped nodes first, and deploy with a rolling update. To close the ports at once, set \`from: []\` instead.`;
}

/** Names the groups of these slots whose only check cannot repeat. */
function notesOnChecks(spec: ClusterSpec, slots: readonly string[]): string[] {
  const groups = new Set(slots.map(prefixOf));
  return programGroups(spec)
    .filter(({ name, ready }) => groups.has(name) && ready !== undefined && !canRepeat(ready))
    .map(
      ({ name }) =>
        `A \`log\` check cannot repeat, so Skep will not notice if a node of ${name} hangs. Add tcp, http or command to its \`ready\`.`,
    );
}

interface RunnerFacts {
  /** The runner's part of the revision that new machines get. A runner may have none. */
  readonly base: Revision | undefined;
  readonly abilities: Abilities | undefined;
  /** The pins for the new spec. Without them, the plan assumes that no tag has moved. */
  readonly pins?: ImagePins | undefined;
  /** The slots that lead their groups. */
  readonly leaders?: readonly string[];
}

export function planChange(
  running: RunningCluster,
  declaration: Declaration,
  { base, abilities = {}, pins = running.imagePins?.[running.specVersion], leaders = [] }: RunnerFacts,
): PlannedChange | { readonly refusal: string } {
  const { spec, rollingUpdate = true, isRollback = false, maxNodes } = declaration;
  const refusal = changeRefusal(running, declaration, abilities);
  if (refusal !== undefined) return { refusal };
  const sizes = planSizes(running, spec);
  const { additions, adopt, remove } = maxNodes === undefined ? sizes : withOnlyNewGroups(sizes, running);
  const attackers = Object.keys(additions).find((key) => spec.groups?.[key]?.attack);
  if (attackers !== undefined)
    return {
      refusal: `A node of ${attackers} was removed, and attackers cannot join later. Create the cluster again.`,
    };

  const removed = new Set(sizes.remove);
  const staying = { ...running, nodes: running.nodes.filter(({ slot }) => !removed.has(slot)) };
  const work = withLimit(planOutdated(staying, { spec, base, pins }, rollingUpdate), maxNodes, leaders);
  const empty = staying.nodes
    .filter(({ slot, machine, isDeclared }) => machine === 'none' && (isDeclared || adopt.includes(slot)))
    .filter(({ slot }) => !running.stopped.includes(slot));
  const add = Object.values(additions).flat();
  const join = add.filter(
    (slot) => membersOnceApplied(running, spec, prefixOf(slot))?.includes(slot) === false,
  );
  // A node that joins has an empty disk, so its earlier stop does not return with it.
  const returning = add.filter((slot) => !join.includes(slot));
  const updated = [...work.restart, ...work.replace].map(({ slot }) => slot);
  const replaced = work.replace.map(({ slot }) => slot);
  const unsafe =
    stoppedRefusal(running, spec, { updated, add: returning, remove }) ??
    dataLossRefusal(staying, spec, replaced) ??
    (rulesOf(declaration).opensPorts ? leftBehindRefusal(running, spec, work.stayOutdated) : undefined);
  // CloudFormation cannot follow the advice, and a rollback must at least repair the nodes that are down.
  if (unsafe !== undefined && !isRollback) return { refusal: unsafe };
  const moves = movesOf(running, spec, pins);
  const plan = {
    ...work,
    changed: [...new Set([...specChanges(running.spec, spec).map(({ path }) => path), ...moves.paths])],
    add,
    ...(join.length > 0 && { join }),
    adopt,
    replace: [...work.replace, ...empty.map(({ slot }) => ({ slot, parts: ['machine'] }))],
    remove,
    spareMachines: Math.min(add.length, remove.length),
    risks: [],
  };
  const notes = [
    ...notesOn(plan, running, spec, abilities),
    ...moves.notes,
    ...notesOnMembers(plan, running, spec),
    ...notesOnData(plan, running),
    ...notesOnAccess(spec, declaration.owner, running.spec),
  ];
  return {
    spec,
    rollingUpdate,
    only: maxNodes === undefined ? undefined : plan.restart.concat(plan.replace).map(({ slot }) => slot),
    additions,
    plan: withFormat({ ...plan, notes }, spec, running.format),
  };
}

/** The fields of the spec whose tags have moved since its last version, and a sentence about each tag. */
function movesOf({ imagePins, specVersion }: RunningCluster, spec: ClusterSpec, pins: ImagePins = {}) {
  const before = imagePins?.[specVersion];
  const moved = movedImages(before, pins);
  const groups = Object.entries(spec.groups ?? {}).filter(([, { image }]) => moved.includes(image!));
  return {
    paths: groups.map(([name]) => `groups.${name}.image`),
    notes: moved.map((name) => describeMove(name, pins[name]!)),
  };
}

/** An update starts new groups first, and resizes the others last. So a part of an update includes only the former. */
function withOnlyNewGroups({ additions }: ReturnType<typeof planSizes>, { nodes }: RunningCluster) {
  const ofNewGroups = Object.entries(additions).filter(
    ([name]) => !nodes.some(({ group }) => group === name),
  );
  return { additions: Object.fromEntries(ofNewGroups), adopt: [] as string[], remove: [] as string[] };
}

/** Keeps the `maxNodes` highest numbers among the followers of each group, because an update begins with those. */
function withLimit(
  work: ReturnType<typeof planOutdated>,
  maxNodes: number | undefined,
  leaders: readonly string[],
): typeof work {
  if (maxNodes === undefined) return work;
  const rankOf = ({ slot }: OutdatedNode) => (leaders.includes(slot) ? 0 : numberOf(slot));
  const all = [...work.restart, ...work.replace].sort((one, other) => rankOf(other) - rankOf(one));
  const later = [...Map.groupBy(all, ({ slot }) => prefixOf(slot)).values()].flatMap((nodes) =>
    nodes.slice(maxNodes),
  );
  const isFirst = (node: OutdatedNode) => !later.includes(node);
  return {
    restart: work.restart.filter(isFirst),
    replace: work.replace.filter(isFirst),
    stayOutdated: [...work.stayOutdated, ...later],
  };
}

/** Explains why a running cluster cannot take this spec. It accepts a field that only states the value that the cluster has. */
function changeRefusal(
  running: RunningCluster,
  { spec, owner }: Declaration,
  abilities: Abilities,
): string | undefined {
  const advice = 'Undo this change, or give the spec another name for a new cluster.';
  const need = abilities.runsPrograms && spec.shaping === undefined && kernelNeed(spec, abilities);
  if (need && running.shaping !== 'kernel')
    return `${need} Cluster ${spec.name} has started without it. ${advice}`;
  // The default of `shaping` depends on the groups, but a cluster keeps the network that it has started with.
  const { shaping = running.shaping } = spec;
  const { orphanMs } = runnerSettingsOf(spec, rulesOf({ owner, run: running.run }), abilities);
  const before = { ...running.spec, shaping: running.shaping, orphanMs: running.orphanMs };
  for (const { path, change } of specChanges(before, { ...spec, shaping, orphanMs })) {
    if (change.effect === 'refuse')
      return `Cluster ${spec.name} cannot change ${path} while it runs. ${change.reason} ${advice}`;
  }
  return undefined;
}

/** Explains why an update with this work would have to wait for a stopped node. `override` takes the place of `maxUnavailable`. */
export function stoppedRefusal(
  { nodes, stopped }: RunningCluster,
  spec: ClusterSpec,
  {
    updated,
    add = [],
    remove = [],
  }: Partial<Record<'add' | 'remove', readonly string[]>> & { updated: readonly string[] },
  override?: NewUpdate['maxUnavailable'],
): string | undefined {
  const changing = new Set([...updated, ...remove].map(prefixOf));
  const present = nodes.map(({ slot }) => slot);
  for (const [name, slots] of Map.groupBy(stopped, prefixOf)) {
    const group = resolveGroups(spec).get(name);
    const staying = slots.filter(
      (slot) => add.includes(slot) || (present.includes(slot) && !remove.includes(slot)),
    );
    if (group === undefined || !changing.has(name)) continue;
    const size = new Set([...present, ...staying].filter((slot) => prefixOf(slot) === name)).size;
    const limit = batchSize(group, size, override);
    if (staying.length >= limit) return describeStoppedObstacle(spec.name, staying, limit);
  }
  return undefined;
}

/** Explains why a group without disks cannot have all its machines replaced together. `override` takes the place of `maxUnavailable`. */
export function dataLossRefusal(
  { nodes }: RunningCluster,
  spec: ClusterSpec,
  replaced: readonly string[],
  override?: NewUpdate['maxUnavailable'],
): string | undefined {
  const running = nodes.filter(({ machine }) => machine === 'up');
  for (const [name, members] of Map.groupBy(running, ({ group }) => group)) {
    const group = resolveGroups(spec).get(name);
    if (group === undefined || !stopsTogether(group, override) || group.policy.diskGiB > 0) continue;
    if (members.every(({ slot }) => replaced.includes(slot)))
      return `This needs new machines for ${name}, which has \`disk: none\`. With maxUnavailable 100%, the group would lose all its data at once. Lower maxUnavailable for this update.`;
  }
  return undefined;
}

function slotsLeavingContainers({ restart, replace }: Pick<ClusterPlan, 'restart' | 'replace'>): string[] {
  return [...replace, ...restart.filter(({ parts }) => parts.includes('groupImage'))].map(({ slot }) => slot);
}

/** `stopped` are the stopped nodes of one group, and `limit` is its `maxUnavailable` as a number. */
function describeStoppedObstacle(cluster: string, stopped: readonly string[], limit: number): string {
  const subject = `${shortList(stopped)} ${stopped.length === 1 ? 'is' : 'are'} stopped`;
  return (
    `${subject}, and maxUnavailable of ${prefixOf(stopped[0]!)} is ${limit}, so an update may stop no other node. ` +
    `Run \`skep nodes start ${stopped[0]} --cluster ${cluster}\` first. If the group can do without one more node, raise its maxUnavailable instead.`
  );
}

/**
 * The nodes of a program are numbered from 1 to its count. Skep's own nodes never reuse a name, so the oldest ones stay. A node
 * must leave if the spec has no Elastic IP with its number.
 */
function planSizes(running: RunningCluster, spec: ClusterSpec) {
  const groups = resolveGroups(spec);
  const elasticIps = new Map(openGroups(spec).map((group) => [group.name, group.elasticIps]));
  const lacksAddress = ({ slot, group, addressNumber = numberOf(slot) }: RunningNode) =>
    addressNumber > (elasticIps.get(group) || Infinity);
  const mayStay = running.nodes.filter((node) => !lacksAddress(node));
  const byGroup = Map.groupBy(mayStay, ({ group }) => group);
  const numbering = new Numbering(running.lastNumbers);
  const counted = new Set<string>();
  const additions: Record<string, string[]> = {};
  for (const { name, role, count } of groups.values()) {
    const present = (byGroup.get(name) ?? [])
      .toSorted((one, other) => Number(other.isDeclared) - Number(one.isDeclared))
      .map(({ slot }) => slot);
    const wanted = Array.from({ length: count }, (_, at) =>
      role === 'program' ? `${name}-${at + 1}` : (present[at] ?? numbering.next(role, name).slot),
    );
    const missing = [...new Set(wanted).difference(new Set(present))];
    for (const slot of wanted) counted.add(slot);
    if (missing.length > 0) additions[name] = missing;
  }
  const slotsWhere = (test: (node: RunningNode) => boolean) =>
    running.nodes.filter(test).map(({ slot }) => slot);
  return {
    additions,
    adopt: slotsWhere(({ slot, isDeclared }) => !isDeclared && counted.has(slot)),
    remove: slotsWhere((node) =>
      node.isDeclared ? !counted.has(node.slot) : !groups.has(node.group) || lacksAddress(node),
    ),
  };
}

/** The state that the nodes should reach. */
interface Wanted {
  readonly spec: ClusterSpec;
  readonly base: Revision | undefined;
  /** By default, those of the stored spec. */
  readonly pins?: ImagePins | undefined;
}

/** Whether a machine that was launched with `image` has that of its template. The pin may be unknown yet. */
function hasImageOf({ machine, launch: { pin } }: NodeTemplate, image: string | undefined): boolean {
  if (image === undefined || machine.image === undefined) return false;
  return pin ? image === pin.image : isFixedImage(image) && !isFixedImage(machine.image);
}

/** The differences between a node and its group in the wanted spec. `own` is the template that it has. */
export function changesOf(
  node: RunningNode,
  own: NodeTemplate,
  {
    group,
    base,
    pullsImages,
  }: Pick<RunningCluster, 'pullsImages'> & {
    readonly group: Group | undefined;
    readonly base: Revision | undefined;
  },
): NodeChange[] {
  if (node.machine === 'none') return [];
  const wanted = base && launchedRevision(base, { config: own.machine, choices: own.machine });
  // Such a machine follows the image of its slot by itself, like the other settings of its program.
  const followsImage = pullsImages && runsProgram(node.slot) && own.machine.image !== undefined;
  const differences = wanted === undefined ? [] : outdatedParts(node.revision, wanted);
  // An upgrade of Skep must not stop a user's program. The control API serves the agents of the previous release instead.
  const ofRunner = differences.filter((part) => part !== 'image' || !runsProgram(node.slot));
  // A machine that has not joined may be unable to pull its first image, and its launch must repeat with the same one.
  const canPull = followsImage && node.machine === 'up' && group?.template.machine.image !== undefined;
  const changes = [
    ...ofRunner
      .filter(
        (part) => part !== 'groupImage' || !(followsImage || hasImageOf(own, node.revision?.groupImage)),
      )
      .map((part): NodeChange => ({ part, effect: 'replace' })),
    ...(group === undefined ? [] : templateChanges(own, group.template, group.role)).map(
      (change): NodeChange =>
        canPull && change.part === 'groupImage' ? { ...change, effect: 'restart' } : change,
    ),
  ];
  if (node.diskGiB !== undefined && node.diskGiB < (group?.policy.diskGiB ?? 0))
    changes.push({ part: 'disk', effect: 'replace' });
  if (node.abilities && group && fieldsBeyond(node.abilities, group.addedFields).length > 0)
    changes.push({ part: 'agent', effect: 'replace' });
  if (node.hasOldSecrets) changes.push({ part: 'secretValue', effect: 'replace' });
  return changes;
}

/** The names of the changes, each only once. */
export const partsOf = (changes: readonly NodeChange[]): string[] => [
  ...new Set(changes.map(({ part }) => part)),
];

/** The cheapest action that makes all these changes. */
export function remedyFor(changes: readonly NodeChange[]): NodeChange['effect'] | undefined {
  if (changes.length === 0) return undefined;
  return changes.every(({ effect }) => effect === 'restart') ? 'restart' : 'replace';
}

/** Sorts the outdated nodes by their remedies. A stopped one stays outdated, and without `rollingUpdate` all do. */
export function planOutdated(
  { spec: current, specVersion, earlierSpecs, nodes, stopped, pullsImages, imagePins }: RunningCluster,
  { spec, base, pins = imagePins?.[specVersion] }: Wanted,
  rollingUpdate = true,
): Pick<ClusterPlan, 'restart' | 'replace' | 'stayOutdated'> {
  const work: ReturnType<typeof planOutdated> = { restart: [], replace: [], stayOutdated: [] };
  const wanted = resolveGroups(spec, pins);
  const specs = Object.entries<ClusterSpec>({ ...earlierSpecs, [String(specVersion)]: current });
  const versions = new Map(
    specs.map(([version, each]) => [Number(version), resolveGroups(each, imagePins?.[version])]),
  );
  for (const node of nodes) {
    const own = versions.get(node.specVersion)!.get(node.group)!.template;
    const changes = changesOf(node, own, { group: wanted.get(node.group), base, pullsImages });
    const remedy = remedyFor(changes);
    const isUpdated = rollingUpdate && !stopped.includes(node.slot);
    if (remedy) work[isUpdated ? remedy : 'stayOutdated'].push({ slot: node.slot, parts: partsOf(changes) });
  }
  return work;
}

/** A sentence that ends with a list of slots. Without slots, there is none. */
const noteOn = (text: string, slots: readonly string[]) =>
  slots.length > 0 ? [`${text}: ${shortList(slots)}.`] : [];

/** The members of a group with `members`, if they are known. If a running group gets that field, its nodes are the members. */
function membersOnceApplied(running: RunningCluster, spec: ClusterSpec, group: string): string[] | undefined {
  if (!spec.groups?.[group]?.members) return undefined;
  if (running.spec.groups?.[group]?.members) return running.members?.[group];
  const slots = running.nodes.filter((node) => node.group === group).map(({ slot }) => slot);
  return slots.length > 0 ? slots : undefined;
}

/** Says which nodes pass the commands of `members`. A group that loses all its nodes only pauses. */
function notesOnMembers(
  { join = [], remove }: Pick<ClusterPlan, 'join' | 'remove'>,
  { nodes }: RunningCluster,
  spec: ClusterSpec,
): string[] {
  const isChange = (slot: string) =>
    spec.groups?.[prefixOf(slot)]?.members &&
    nodes.some((node) => node.group === prefixOf(slot) && !remove.includes(node.slot));
  return [
    ...noteOn('These nodes join one at a time, each with an empty disk', join),
    ...noteOn('These members leave one at a time', remove.filter(isChange)),
  ];
}

function notesOnData(plan: Omit<ClusterPlan, 'notes'>, running: RunningCluster): string[] {
  const disks = new Set(running.disks);
  const hasDisk = (slot: string) => disks.has(slot);
  const empty = new Set(running.nodes.filter(({ emptyData }) => emptyData).map(({ slot }) => slot));
  const ending = [...plan.replace.map(({ slot }) => slot), ...plan.remove].filter(runsProgram);
  const withOtherFiles = [...plan.restart, ...plan.replace].filter(({ parts }) => parts.includes('files'));
  return [
    ...noteOn('These nodes keep their disks until `skep disks delete`', plan.remove.filter(hasDisk)),
    ...noteOn(
      'These programs have no disk, so they lose their data',
      ending.filter((slot) => !hasDisk(slot)),
    ),
    ...noteOn(
      'These programs have no file in SKEP_DATA or a VOLUME, and all other folders end with the container',
      [...slotsLeavingContainers(plan), ...plan.remove].filter((slot) => empty.has(slot)),
    ),
    ...noteOn(
      'These programs start in another folder, without the files that they have written outside SKEP_DATA',
      withOtherFiles.map(({ slot }) => slot).filter(hasDisk),
    ),
  ];
}

function notesOn(
  plan: Omit<ClusterPlan, 'notes'>,
  running: RunningCluster,
  spec: ClusterSpec,
  abilities: Abilities,
): string[] {
  const notes = notesOnChecks(spec, [
    ...plan.add,
    ...[...plan.restart, ...plan.replace].map(({ slot }) => slot),
  ]);
  const updatedGroups = new Set([...plan.restart, ...plan.replace].map(({ slot }) => prefixOf(slot)));
  for (const group of resolveGroups(spec).values())
    if (updatedGroups.has(group.name) && stopsTogether(group))
      notes.push(
        `The group ${group.name} will be down. Its maxUnavailable is 100%, so all these nodes stop before any starts.`,
      );
  notes.push(
    ...noteOn(
      'These nodes need new machines, because their agents are too old for the spec',
      plan.replace.filter(({ parts }) => parts.includes('agent')).map(({ slot }) => slot),
    ),
  );
  if (plan.spareMachines > 0)
    notes.push(
      `The update needs ${countOf(plan.spareMachines, 'spare machine')}, because new nodes start before old ones leave.`,
    );
  const planned = new Set([...plan.adopt, ...plan.remove]);
  const extra = running.nodes.filter(({ slot, isDeclared }) => !isDeclared && !planned.has(slot));
  notes.push(
    ...noteOn(
      'Nodes from `skep nodes add` stay',
      extra.map(({ slot }) => slot),
    ),
  );
  const waiting = [...plan.stayOutdated.map(({ slot }) => slot), ...plan.add];
  notes.push(
    ...noteOn(
      'These nodes stay stopped, and get the new version with `skep nodes start`',
      waiting.filter((slot) => running.stopped.includes(slot)),
    ),
  );
  if (abilities.loopback && running.shaping !== 'kernel' && hasPrograms(spec) && !hasPrograms(running.spec))
    notes.push(
      'This cluster has started without kernel shaping, so each program must listen only on $SKEP_ADDRESS.',
    );
  return notes;
}
