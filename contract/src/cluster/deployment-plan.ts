/**
 * Compares a declared cluster with the running one. `skep aws deploy` shows the resulting plan, the stack checks it before
 * anything changes, and the control API performs it.
 */
import * as z from 'zod';
import { fileField } from '../scenario/file-form.ts';
import { defined } from '../unknown-values.ts';
import { ClusterSpec } from './cluster.ts';
import { joinRefusal, memberOf, OTHERS, programGroups, sizedGroups } from './groups.ts';
import { SlotName } from './identity.ts';
import { isProgram, runsProgram } from './kinds.ts';
import { commandFields } from './programs.ts';
import { outdatedParts, Revision, type RevisionPart, wantedRevision } from './revision.ts';
import { describeParts } from './revision-words.ts';
import { prefixOf, roleOf } from './slot-names.ts';

/** Numbers of nodes. The keys are `bootstrap`, `index`, the groups, and `others` for the peers without a group. */
const Sizes = z.record(z.string(), z.int());
export type Sizes = z.infer<typeof Sizes>;

/** The `command` and `env` that a program keeps until a rolling update restarts it with those of the spec. */
const OldProgram = z.object({ command: commandFields.command, env: commandFields.env });
export type OldProgram = z.infer<typeof OldProgram>;

/** The facts about a running cluster that a plan needs. */
export const RunningCluster = z.object({
  spec: ClusterSpec,
  /** The sizes that deployments have declared so far. `skep nodes add` and `skep nodes remove` do not change them. */
  sizes: Sizes,
  /** The oldest nodes of each role come first. A node from `skep nodes add` is not declared. */
  nodes: z.array(
    z.object({
      slot: SlotName,
      isDeclared: z.boolean(),
      revision: Revision.optional(),
      oldProgram: OldProgram.optional(),
      /** Settings from the REST API. They hide those of the spec, until a deployment undoes them. */
      override: OldProgram.optional(),
    }),
  ),
});
export type RunningCluster = z.infer<typeof RunningCluster>;

export const Declaration = z.object({
  spec: ClusterSpec,
  /** Whether to replace the outdated machines. */
  rollingUpdate: z.boolean().optional(),
  /** A rollback may also replace the programs that the failed deployment was allowed to replace. */
  isRollback: z.boolean().optional(),
  /** When the deployment began. A request with the same time only follows it, and one with an earlier time fails. */
  declaredAtMs: z.number().optional(),
});
export type Declaration = z.infer<typeof Declaration>;

export interface OutdatedNode {
  readonly slot: string;
  readonly parts: readonly RevisionPart[];
}

/** The work of a rolling update. */
interface OutdatedPlan {
  readonly replace: readonly OutdatedNode[];
  /** The slots whose programs restart on their machines, and so keep their disks. */
  readonly restart: readonly string[];
  readonly stayOutdated: readonly OutdatedNode[];
}

export interface DeploymentPlan extends OutdatedPlan {
  /** The running nodes, compared with the new spec. */
  readonly nodes: RunningCluster['nodes'];
  /** The spec to store. It keeps the initial counts, because the names and groups of the slots follow from those. */
  readonly spec: ClusterSpec;
  readonly add: Sizes;
  readonly remove: readonly string[];
  /** The pools whose outdated machines may be replaced. See `batchSize` for pools. */
  readonly pools: readonly string[];
}

export function sizesOf(spec: ClusterSpec): Sizes {
  const groups = sizedGroups(spec);
  return {
    bootstrap: spec.bootstrap,
    index: spec.index,
    ...Object.fromEntries(groups.map(({ name, count }) => [name, count])),
    [OTHERS]: groups.reduce((left, { count }) => left - count, spec.peers),
  };
}

/** The key of `Sizes` that counts this slot. */
export function sizeKeyOf(spec: ClusterSpec, slot: string): string {
  return roleOf(slot) === 'peer' ? (memberOf(spec, slot)?.group ?? OTHERS) : roleOf(slot);
}

/** Skep's own nodes, and the groups of programs that are `replaceable`. */
export function replaceablePools(spec: ClusterSpec): string[] {
  const groups = programGroups(spec).filter(({ replaceable }) => replaceable);
  return ['bootstrap', 'index', 'peer', ...groups.map(({ name }) => name)];
}

/** `base` is the runner's part of each revision. Without it, no node is outdated. */
export function outdatedNodes(
  {
    spec,
    nodes,
  }: { spec: ClusterSpec; nodes: readonly Omit<RunningCluster['nodes'][number], 'isDeclared'>[] },
  base: Revision | undefined,
): OutdatedNode[] {
  if (base === undefined) return [];
  return nodes
    .map(({ slot, revision, oldProgram }) => {
      const parts = outdatedParts(revision, wantedRevision(base, spec, slot));
      return { slot, parts: oldProgram ? [...parts, 'program' as const] : parts };
    })
    .filter(({ parts }) => parts.length > 0);
}

/** How an update of outdated machines treats a node, if it may replace those of `pools`. Without pools, it changes nothing. */
export function remedyFor(
  { slot, parts }: OutdatedNode,
  pools: readonly string[],
): 'replace' | 'restart' | undefined {
  if (pools.includes(prefixOf(slot)) && parts.some((part) => part !== 'program')) return 'replace';
  return pools.length > 0 && parts.includes('program') ? 'restart' : undefined;
}

export function planOutdated(outdated: readonly OutdatedNode[], pools: readonly string[]): OutdatedPlan {
  const {
    replace = [],
    restart = [],
    keep = [],
  } = Object.groupBy(outdated, (node) => remedyFor(node, pools) ?? 'keep');
  const restarted = restart.map(({ slot, parts }) => ({
    slot,
    parts: parts.filter((part) => part !== 'program'),
  }));
  const stayOutdated = [...keep, ...restarted].filter(({ parts }) => parts.length > 0);
  return { replace, restart: restart.map(({ slot }) => slot), stayOutdated };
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

/** The declared spec must have the runner's defaults, as the stored one does. */
export function planDeployment(
  running: RunningCluster,
  { spec: declared, rollingUpdate, isRollback }: Declaration,
  base: Revision | undefined,
): DeploymentPlan | { readonly refusal: string } {
  const fixed = changedFields(fixedFields(running.spec), fixedFields(declared));
  if (fixed.length > 0) {
    const refusal =
      `Cluster ${declared.name} already exists with another value of ${fixed.join(', ')}. ` +
      'A running cluster cannot change that. Delete it first, or choose another name.';
    return { refusal };
  }
  const spec = withInitialCounts(declared, running.spec);
  const { add, remove } = planSizes(running, sizesOf(declared));
  const nodes = withOldPrograms(running, spec);
  const outdated = outdatedNodes({ spec, nodes }, base).filter(({ slot }) => !remove.includes(slot));
  const permitted = [...replaceablePools(spec), ...(isRollback ? replaceablePools(running.spec) : [])];
  const pools = rollingUpdate ? [...new Set(permitted)] : [];
  const work = planOutdated(outdated, pools);
  const growingGroups = Object.keys(add).filter((key) => roleOf(key) === 'peer');
  const refusal =
    growingGroups.map((group) => joinRefusal(spec, group)).find(Boolean) ??
    (rollingUpdate && !isRollback ? replacementRefusal(work.stayOutdated) : undefined);
  return refusal === undefined ? { spec, nodes, add, remove, pools, ...work } : { refusal };
}

/** Marks the launched programs whose settings differ from those of `wanted`. */
function withOldPrograms({ spec, nodes }: RunningCluster, wanted: ClusterSpec): RunningCluster['nodes'] {
  return nodes.map(({ oldProgram, override, ...node }) => {
    if (!runsProgram(node.slot) || node.revision === undefined) return node;
    const programIn = (each: ClusterSpec) => {
      const { command, env = {} } = memberOf(each, node.slot)!;
      return defined({ command, env });
    };
    const actual = oldProgram ?? programIn(spec);
    if (override !== undefined) {
      const { command = actual.command, env } = override;
      return { ...node, oldProgram: defined({ command, env: { ...actual.env, ...env } }) };
    }
    return changedFields(actual, programIn(wanted)).length === 0 ? node : { ...node, oldProgram: actual };
  });
}

/** Applies only the change of each size. The newest declared nodes leave first. */
function planSizes({ spec, sizes, nodes }: RunningCluster, wanted: Sizes) {
  const add: Sizes = {};
  const remove: string[] = [];
  for (const [key, size] of Object.entries(wanted)) {
    if (size > sizes[key]!) add[key] = size - sizes[key]!;
    const declared = nodes.filter(({ slot, isDeclared }) => isDeclared && sizeKeyOf(spec, slot) === key);
    remove.push(...declared.slice(size).map(({ slot }) => slot));
  }
  return { add, remove };
}

/** The parts of a spec that a running cluster cannot change. */
function fixedFields(spec: ClusterSpec): object {
  const { bootstrap, index, peers, joined, maxUnavailable, placement, groups = {}, ...others } = spec;
  const fixedGroups = Object.entries(groups).map(([name, group]) => {
    const { count, image, replaceable, maxUnavailable, command, env, ...fixed } = group;
    return [
      name,
      { ...fixed, image: image !== undefined, ...(isProgram(group) ? { command: true } : { command, env }) },
    ];
  });
  return {
    ...others,
    bootstrap: bootstrap > 0,
    placement: { zones: placement?.zones },
    groups: Object.fromEntries(fixedGroups),
  };
}

/** The paths at which two values differ, with the names that files use. */
function changedFields(before: unknown, after: unknown, path: readonly string[] = []): string[] {
  if (!isRecord(before) || !isRecord(after))
    return JSON.stringify(before) === JSON.stringify(after) ? [] : [path.join('.')];
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    changedFields(before[key], after[key], [...path, fileField(key).name]),
  );
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function withInitialCounts(declared: ClusterSpec, stored: ClusterSpec): ClusterSpec {
  const { bootstrap, index, peers, joined } = stored;
  const counted = Object.entries(stored.groups ?? {}).map(([name, { count }]) => [
    name,
    { ...declared.groups![name], count },
  ]);
  const groups = stored.groups && Object.fromEntries(counted);
  return { ...declared, ...defined({ bootstrap, index, peers, joined, groups }) };
}
