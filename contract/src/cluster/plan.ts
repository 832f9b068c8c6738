/**
 * Compares a spec with the running cluster. The result is both the plan that a user sees, and the work that the control API
 * performs. A stack also checks it before anything changes.
 */
import * as z from 'zod';
import { countOf, shortList } from '../words.ts';
import { ClusterSpec, ClusterView, Owner } from './cluster.ts';
import { EmptyData, misplacedDataRefusal } from './disks.ts';
import {
  diskGiBOfSlot,
  groupingOf,
  groupOf,
  OTHERS,
  peerNames,
  programGroups,
  sizedGroups,
} from './groups.ts';
import { SlotName } from './identity.ts';
import { hasPrograms, isProgram, runsProgram } from './kinds.ts';
import { canRepeat } from './programs.ts';
import { UpdateView } from './redeployment.ts';
import { outdatedParts, Revision, wantedRevision } from './revision.ts';
import { type Abilities, kernelNeed, withRunnerDefaults } from './runners.ts';
import { prefixOf, roleOf } from './slot-names.ts';
import { describesSlot, type NodeChange, nodeChanges, specChanges } from './spec-changes.ts';

const RunningNode = z.object({
  slot: SlotName,
  /** The version of the spec whose settings the node has. */
  specVersion: z.int(),
  revision: Revision.optional(),
  /** False for a node from `skep nodes add`, until a higher count adopts it. */
  isDeclared: z.boolean(),
  /** `none`: the slot has no machine, and healing will not bring one. `coming`: its next machine has not joined yet. */
  machine: z.enum(['up', 'coming', 'none']),
  /** Whether the program has settings that were made by hand. */
  hasOverride: z.boolean(),
  /** The largest size that a launch has asked for, even if the volume did not grow. Missing without a volume. */
  diskGiB: z.int().optional(),
  /** See `DiskUsage`. */
  emptyData: EmptyData.optional(),
});
export type RunningNode = z.infer<typeof RunningNode>;

/** The facts about a running cluster that a plan needs. */
export const RunningCluster = z.object({
  ...ClusterView.pick({ spec: true, specVersion: true, roster: true }).shape,
  /** By version: the specs that nodes still run, and the one before `spec`. */
  earlierSpecs: z.record(z.string(), ClusterSpec),
  /** By pool: the highest number that a slot has had. See `batchSize` for pools. */
  lastNumbers: z.record(z.string(), z.int()),
  /** The slots that have a disk, also those that were removed. */
  disks: z.array(z.string()),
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
  /** Set in a rollback of CloudFormation, which no program's misplaced data may block. */
  isRollback: z.boolean().optional(),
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
    notes: z.array(z.string()).describe('Further consequences, as sentences.'),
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
  /** The declared spec with the runner's defaults. */
  readonly spec: ClusterSpec;
  /** See `Declaration`. */
  readonly rollingUpdate: boolean;
  /** The slots that a rollback replaces although they have data in a `VOLUME`. */
  readonly givenUp: readonly string[];
  /** Why the update will stop before its first step. */
  readonly obstacle?: string | undefined;
  /** The slots of `plan.add`. The keys are `bootstrap`, `index`, the groups, and `others`. */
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
};

/** Whether the plan does anything to a node. */
export function hasWork({ add, adopt, restart, replace, remove }: ClusterPlan): boolean {
  return [add, adopt, restart, replace, remove].some(({ length }) => length > 0);
}

const slotNames = (pool: string, length: number, after = 0) =>
  Array.from({ length }, (_, at) => `${pool}-${after + at + 1}`);

/** The plan for a cluster that does not exist yet. */
export function planCreation(spec: ClusterSpec): ClusterPlan {
  const add = [
    ...slotNames('bootstrap', spec.bootstrap),
    ...slotNames('index', spec.index),
    ...peerNames(spec),
  ];
  return { ...emptyPlan, add, notes: notesOnChecks(spec, add) };
}

/** Names the groups of these slots whose only check cannot repeat. */
function notesOnChecks(spec: ClusterSpec, slots: readonly string[]): string[] {
  const pools = new Set(slots.map(prefixOf));
  return programGroups(spec)
    .filter(({ name, ready }) => pools.has(name) && ready !== undefined && !canRepeat(ready))
    .map(
      ({ name }) =>
        `A \`log\` check cannot repeat, so Skep will not notice if a node of ${name} hangs. Add tcp, http or command to its \`ready\`.`,
    );
}

/** `base` is the runner's part of the revision that new machines get. A runner may have none. */
export function planChange(
  running: RunningCluster,
  { spec: declared, rollingUpdate = true, isRollback = false }: Declaration,
  { base, abilities = {} }: { base: Revision | undefined; abilities: Abilities | undefined },
): PlannedChange | { readonly refusal: string } {
  // The default of `shaping` depends on the groups, but a cluster keeps the network that it has started with.
  const withDefaults = withRunnerDefaults(declared, abilities);
  const keepsShaping = declared.shaping === undefined && kernelNeed(declared, abilities) === undefined;
  const spec = keepsShaping ? { ...withDefaults, shaping: running.spec.shaping } : withDefaults;
  const changes = specChanges(running.spec, spec);
  for (const { path, change } of changes) {
    if (change.effect !== 'refuse') continue;
    const advice = 'Undo this change, or give the spec another name for a new cluster.';
    return {
      refusal: `Cluster ${spec.name} cannot change ${path} while it runs. ${change.reason} ${advice}`,
    };
  }
  const { additions, adopt, remove } = planSizes(running, spec);
  const attackers = Object.keys(additions).find((key) => spec.groups?.[key]?.attack);
  if (attackers !== undefined)
    return {
      refusal: `A node of ${attackers} was removed, and attackers cannot join later. Create the cluster again.`,
    };

  const withOldDisk = running.disks.find((slot) => spec.groups?.[prefixOf(slot)]?.disk === 'none');
  if (withOldDisk !== undefined)
    return {
      refusal: `${withOldDisk} still has a disk, so its group cannot have \`disk: none\`. Use another name for the group, or run \`skep nodes delete-disk ${withOldDisk}\` when the node has left.`,
    };

  const removed = new Set(remove);
  const staying = { ...running, nodes: running.nodes.filter(({ slot }) => !removed.has(slot)) };
  const work = planOutdated(staying, { spec, base }, rollingUpdate);
  const empty = staying.nodes.filter(
    ({ slot, machine, isDeclared }) => machine === 'none' && (isDeclared || adopt.includes(slot)),
  );
  const add = Object.values(additions).flat();
  const plan = {
    ...work,
    changed: changes.map(({ path }) => path),
    add,
    adopt,
    replace: [...work.replace, ...empty.map(({ slot }) => ({ slot, parts: ['machine'] }))],
    remove,
    spareMachines: Math.min(add.length, remove.length),
  };
  const replaced = new Set(work.replace.map(({ slot }) => slot));
  const misplaced = running.nodes.filter(
    ({ slot, emptyData }) => replaced.has(slot) && emptyData?.imageVolume,
  );
  const givenUp = misplaced.filter((node) => isRollback || goesBack(running, spec, node));
  const blocking = misplaced.find((node) => !givenUp.includes(node));
  const obstacle = blocking && misplacedDataRefusal(blocking.slot, blocking.emptyData!.imageVolume!);
  const notes = [...notesOn(plan, running, spec, abilities), ...notesOnData(plan, running)];
  if (obstacle !== undefined) notes.push(`The update will stop at once. ${obstacle}`);
  return {
    spec,
    rollingUpdate,
    additions,
    givenUp: givenUp.map(({ slot }) => slot),
    obstacle,
    plan: { ...plan, notes },
  };
}

/** The nodes of a program are numbered from 1 to its count. Skep's own nodes never reuse a name, so the oldest ones stay. */
function planSizes(running: RunningCluster, spec: ClusterSpec) {
  const grouping = groupingOf(running);
  const byKey = Map.groupBy(running.nodes, ({ slot }) =>
    roleOf(slot) === 'peer' ? (groupOf(grouping, slot) ?? OTHERS) : roleOf(slot),
  );
  const groups = sizedGroups(spec);
  const sizes = [
    { key: 'bootstrap', pool: 'bootstrap', count: spec.bootstrap },
    { key: 'index', pool: 'index', count: spec.index },
    ...groups.map((group) => ({
      key: group.name,
      pool: isProgram(group) ? group.name : 'peer',
      count: group.count,
    })),
    { key: OTHERS, pool: 'peer', count: groups.reduce((left, { count }) => left - count, spec.peers) },
  ];
  const lastNumbers = new Map(Object.entries(running.lastNumbers));
  const counted = new Set<string>();
  const additions: Record<string, string[]> = {};
  for (const { key, pool, count } of sizes) {
    const declaredFirst = (byKey.get(key) ?? []).toSorted(
      (one, other) => Number(other.isDeclared) - Number(one.isDeclared),
    );
    const present = new Set(declaredFirst.map(({ slot }) => slot));
    const last = lastNumbers.get(pool) ?? 0;
    const wanted = runsProgram(pool)
      ? slotNames(pool, count)
      : [...present, ...slotNames(pool, count, last)].slice(0, count);
    const missing = wanted.filter((slot) => !present.has(slot));
    for (const slot of wanted) counted.add(slot);
    if (missing.length > 0) additions[key] = missing;
    lastNumbers.set(pool, last + missing.length);
  }
  const slotsWhere = (test: (node: RunningNode) => boolean) =>
    running.nodes.filter(test).map(({ slot }) => slot);
  return {
    additions,
    adopt: slotsWhere(({ slot, isDeclared }) => !isDeclared && counted.has(slot)),
    remove: slotsWhere(({ slot, isDeclared }) =>
      isDeclared ? !counted.has(slot) : !describesSlot(spec, slot),
    ),
  };
}

/**
 * Whether the spec is the one before the node's own. The node must have left that spec. Otherwise the second attempt of a refused
 * update would count as the way back from its rollback.
 */
function goesBack(
  { spec: current, earlierSpecs }: RunningCluster,
  spec: ClusterSpec,
  node: RunningNode,
): boolean {
  const own = earlierSpecs[node.specVersion] ?? current;
  const [, before] =
    Object.entries(earlierSpecs).findLast(
      ([version, each]) => Number(version) < node.specVersion && specChanges(each, own).length > 0,
    ) ?? [];
  return before !== undefined && specChanges(before, spec).length === 0;
}

/** The state that the nodes should reach. */
interface Wanted {
  readonly spec: ClusterSpec;
  readonly base: Revision | undefined;
}

/** The differences between a node and the wanted state. `own` is the spec that it runs. Both specs need the roster. */
export function changesOf(node: RunningNode, own: ClusterSpec, { spec, base }: Wanted): NodeChange[] {
  const { slot, revision } = node;
  if (node.machine === 'none') return [];
  const ofRunner = base === undefined ? [] : outdatedParts(revision, wantedRevision(base, own, slot));
  const changes = [
    ...ofRunner.map((part): NodeChange => ({ part, effect: 'replace' })),
    ...nodeChanges(own, spec, slot),
  ];
  if (node.diskGiB !== undefined && node.diskGiB < diskGiBOfSlot(spec, slot))
    changes.push({ part: 'disk', effect: 'replace' });
  if (node.hasOverride) changes.push({ part: 'override', effect: 'restart' });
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

/** Sorts the outdated nodes by their remedies. Without `rollingUpdate`, all stay outdated. */
export function planOutdated(
  { spec: current, earlierSpecs, roster, nodes }: RunningCluster,
  { spec, base }: Wanted,
  rollingUpdate = true,
): Pick<ClusterPlan, 'restart' | 'replace' | 'stayOutdated'> {
  const work: ReturnType<typeof planOutdated> = { restart: [], replace: [], stayOutdated: [] };
  const wanted = { spec: groupingOf({ spec, roster }), base };
  for (const node of nodes) {
    const own = groupingOf({ spec: earlierSpecs[node.specVersion] ?? current, roster });
    const changes = changesOf(node, own, wanted);
    const remedy = remedyFor(changes);
    if (remedy)
      work[rollingUpdate ? remedy : 'stayOutdated'].push({ slot: node.slot, parts: partsOf(changes) });
  }
  return work;
}

/** A sentence that ends with a list of slots. Without slots, there is none. */
const noteOn = (text: string, slots: readonly string[]) =>
  slots.length > 0 ? [`${text}: ${shortList(slots)}.`] : [];

function notesOnData(plan: Omit<ClusterPlan, 'notes'>, running: RunningCluster): string[] {
  const disks = new Set(running.disks);
  const hasDisk = (slot: string) => disks.has(slot);
  const empty = new Set(running.nodes.filter(({ emptyData }) => emptyData).map(({ slot }) => slot));
  const ending = [...plan.replace.map(({ slot }) => slot), ...plan.remove].filter(runsProgram);
  return [
    ...noteOn('Removed nodes return with their old data', plan.add.filter(hasDisk)),
    ...noteOn('These nodes keep their disks until `skep nodes delete-disk`', plan.remove.filter(hasDisk)),
    ...noteOn(
      'These programs have no disk, so they lose their data',
      ending.filter((slot) => !hasDisk(slot)),
    ),
    ...noteOn(
      'SKEP_DATA is empty on these nodes, and the files in all other folders end with the machine',
      ending.filter((slot) => empty.has(slot)),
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
  if (abilities.loopback && spec.shaping !== 'kernel' && hasPrograms(spec) && !hasPrograms(running.spec))
    notes.push(
      'This cluster has started without kernel shaping, so each program must listen only on $SKEP_ADDRESS.',
    );
  return notes;
}
