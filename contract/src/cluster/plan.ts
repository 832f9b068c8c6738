/**
 * Compares a spec with the running cluster. The result is both the plan that a user sees, and the work that the control API
 * performs. A stack also checks it before anything changes.
 */
import * as z from 'zod';
import { countOf, shortList } from '../words.ts';
import { ClusterSpec, ClusterView, Owner } from './cluster.ts';
import { groupingOf, groupOf, OTHERS, peerNames, programGroups, sizedGroups } from './groups.ts';
import { SlotName } from './identity.ts';
import { hasPrograms, isProgram, runsProgram } from './kinds.ts';
import { canRepeat } from './programs.ts';
import { UpdateView } from './redeployment.ts';
import { outdatedParts, Revision, wantedRevision } from './revision.ts';
import { describeParts } from './revision-words.ts';
import { type Abilities, kernelNeed, withRunnerDefaults } from './runners.ts';
import { numberOf, prefixOf, roleOf } from './slot-names.ts';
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
});
export type RunningNode = z.infer<typeof RunningNode>;

/** The facts about a running cluster that a plan needs. */
export const RunningCluster = z.object({
  ...ClusterView.pick({ spec: true, specVersion: true, roster: true }).shape,
  /** By version: the specs that nodes still run, and the one before `spec`. */
  earlierSpecs: z.record(z.string(), ClusterSpec),
  /** By pool: the highest number that a slot has had. See `batchSize` for pools. */
  lastNumbers: z.record(z.string(), z.int()),
  /** The pools whose machines the latest update was allowed to replace, unless that update is complete. */
  openPools: z.array(z.string()).readonly(),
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

/** Says which machines an update may replace. */
export interface Permissions {
  /** It may replace all outdated machines of these pools. Without pools, it leaves outdated nodes alone. */
  readonly pools: readonly string[];
  /** Whether a new machine has an empty disk. */
  readonly losesDisks: boolean;
}

export interface PlannedChange {
  readonly plan: ClusterPlan;
  /** The declared spec with the runner's defaults. */
  readonly spec: ClusterSpec;
  readonly permissions: Permissions;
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
  { spec: declared, rollingUpdate = true }: Declaration,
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

  const pools = rollingUpdate ? permittedPools(running, spec) : [];
  const permissions = { pools, losesDisks: abilities.losesDisks ?? false };
  const removed = new Set(remove);
  const staying = { ...running, nodes: running.nodes.filter(({ slot }) => !removed.has(slot)) };
  const work = planOutdated(staying, { spec, base }, permissions);
  const refusal = rollingUpdate ? replacementRefusal(work.stayOutdated) : undefined;
  if (refusal !== undefined) return { refusal };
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
  return { spec, permissions, additions, plan: { ...plan, notes: notesOn(plan, running, spec, abilities) } };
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

/** Skep's own nodes, and the groups of programs that are `replaceable`. */
export function replaceablePools(spec: ClusterSpec): string[] {
  const groups = programGroups(spec).filter(({ replaceable }) => replaceable);
  return ['bootstrap', 'index', 'peer', ...groups.map(({ name }) => name)];
}

/** The way back to the previous spec may replace the same programs as the way here, also in a second attempt. */
function permittedPools(
  { spec: current, earlierSpecs, openPools }: RunningCluster,
  spec: ClusterSpec,
): string[] {
  const isWanted = (other: ClusterSpec) => specChanges(other, spec).length === 0;
  const previous = Object.values(earlierSpecs).findLast((each) => specChanges(each, current).length > 0);
  const goesBack = previous !== undefined && isWanted(previous);
  const pools = replaceablePools(spec);
  if (goesBack) pools.push(...replaceablePools(current));
  if (goesBack || isWanted(current)) pools.push(...openPools);
  return [...new Set(pools)];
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
  return node.hasOverride ? [...changes, { part: 'override', effect: 'restart' }] : changes;
}

/** The names of the changes, each only once. */
export const partsOf = (changes: readonly NodeChange[]): string[] => [
  ...new Set(changes.map(({ part }) => part)),
];

/**
 * How an update treats a node with these changes. A program that is not `replaceable` keeps an old image of Skep. For other
 * changes, it gets a new machine only if that loses no disk.
 */
export function remedyFor(
  { slot, machine }: RunningNode,
  changes: readonly NodeChange[],
  { pools, losesDisks }: Permissions,
): NodeChange['effect'] | undefined {
  if (pools.length === 0) return undefined;
  const isPermitted = pools.includes(prefixOf(slot));
  const due = changes.filter(({ part }) => isPermitted || part !== 'image');
  if (due.length === 0) return undefined;
  if (due.every(({ effect }) => effect === 'restart')) return 'restart';
  return isPermitted || !losesDisks || machine !== 'up' ? 'replace' : undefined;
}

/** Sorts the outdated nodes by their remedies. */
export function planOutdated(
  { spec: current, earlierSpecs, roster, nodes }: RunningCluster,
  { spec, base }: Wanted,
  permissions: Permissions,
): Pick<ClusterPlan, 'restart' | 'replace' | 'stayOutdated'> {
  const work: ReturnType<typeof planOutdated> = { restart: [], replace: [], stayOutdated: [] };
  const wanted = { spec: groupingOf({ spec, roster }), base };
  for (const node of nodes) {
    const own = groupingOf({ spec: earlierSpecs[node.specVersion] ?? current, roster });
    const changes = changesOf(node, own, wanted);
    const remedy = remedyFor(node, changes, permissions);
    const byList = Map.groupBy(changes, ({ effect }) =>
      remedy === 'replace' || remedy === effect ? remedy : 'stayOutdated',
    );
    for (const [list, listed] of byList) work[list].push({ slot: node.slot, parts: partsOf(listed) });
  }
  return work;
}

/** Explains why these programs, which are not `replaceable`, cannot keep their machines. Only Skep's image may be old. */
export function replacementRefusal(kept: readonly OutdatedNode[]): string | undefined {
  for (const { slot, parts } of kept) {
    const changed = parts.filter((part) => part !== 'image');
    if (changed.length === 0) continue;
    const group = prefixOf(slot);
    return (
      `The change of ${describeParts(changed)} needs new machines for the group ${group}, and those have empty disks. ` +
      `If the program survives that, set groups.${group}.replaceable to true in the spec.`
    );
  }
  return undefined;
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
  const noteSlots = (text: string, slots: readonly string[]) => {
    if (slots.length > 0) notes.push(`${text}: ${shortList(slots)}.`);
  };
  if (plan.spareMachines > 0)
    notes.push(
      `The update needs ${countOf(plan.spareMachines, 'spare machine')}, because new nodes start before old ones leave.`,
    );
  const returning = plan.add.filter((slot) => numberOf(slot) <= (running.lastNumbers[prefixOf(slot)] ?? 0));
  noteSlots(
    `Removed nodes return with ${abilities.losesDisks ? 'empty disks' : 'their old data'}`,
    returning,
  );
  const planned = new Set([...plan.adopt, ...plan.remove]);
  const extra = running.nodes.filter(({ slot, isDeclared }) => !isDeclared && !planned.has(slot));
  noteSlots(
    'Nodes from `skep nodes add` stay',
    extra.map(({ slot }) => slot),
  );
  if (abilities.losesDisks)
    noteSlots(
      'These programs lose their data',
      [...plan.replace.map(({ slot }) => slot), ...plan.remove].filter(runsProgram),
    );
  if (abilities.loopback && spec.shaping !== 'kernel' && hasPrograms(spec) && !hasPrograms(running.spec))
    notes.push(
      'This cluster has started without kernel shaping, so each program must listen only on $SKEP_ADDRESS.',
    );
  return notes;
}
