/** Selectors name nodes in scenarios, in the REST API, on the command line and in Python. */

import * as z from 'zod';
import { Role, SLOT_PATTERN, SlotName } from '../cluster/identity.ts';
import {
  groupNames,
  hasOnlyPrograms,
  hasPrograms,
  type Layout,
  programGroups,
  roleOfGroup,
} from '../cluster/layout.ts';
import { clusterKindOf, type RoleTraits, roleTraits } from '../cluster/roles.ts';
import { prefixOf } from '../cluster/slot-names.ts';
import { MAX_REMOTES } from '../faults/conditions.ts';
import { CONTROL_API_NODE, Fault } from '../faults/fault.ts';

const SOME_HINT = 'Write a number of nodes, or a share such as 30%.';

/** Besides groups: a role, the peers that start with a file, or the peers that download one or have done so. */
const selectorWords: readonly string[] = [...Role.options, 'seeder', 'leech'];
/** Only the cluster knows its groups and nodes, so the schema accepts any word. See `choiceRefusal`. */
const Word = z.string().max(80);
/** Only editors use the pattern. */
const NodeWord = Word.meta({ pattern: `^(${SLOT_PATTERN}|[a-z][a-zA-Z0-9]*|control-api)$` });

const SomeNodes = z.strictObject({
  some: z
    .union([z.int().min(0).max(10_000), z.string().regex(/^(100|\d{1,2}(\.\d{1,6})?) ?%$/, SOME_HINT)], {
      error: SOME_HINT,
    })
    .describe("Number or share of the nodes to choose at random. The run's seed determines the choice."),
  of: Word.describe('The nodes to choose from: a role, `seeder`, `leech` or a group.'),
});

const HighestNode = z.strictObject({
  highest: Word.describe('`GROUP.METRIC`. Selects the node with the highest value, which must be above 0.'),
});
const LowestNode = z.strictObject({
  lowest: Word.describe('`GROUP.METRIC`. Selects the node with the lowest value, among those that have one.'),
});
const NodeChoice = z.union([NodeWord, SomeNodes, HighestNode, LowestNode]);

/** Converts a number or a share such as `30%` into a number of nodes. A share above 0 gives at least one. */
export function countOfShare(amount: number | string, total: number): number {
  if (typeof amount === 'number') return amount;
  const exact = (Number.parseFloat(amount) * total) / 100;
  return exact < 1 ? Math.ceil(exact) : Math.round(exact);
}

/** Selects nodes. It is resolved at the time of the action, because the leader can change. */
export const NodeSelector = z
  .union([...NodeChoice.options, z.array(NodeChoice).min(1).max(MAX_REMOTES)], {
    error:
      'Name a node or a group, or write { some: 3, of: GROUP }, { some: 30%, of: GROUP }, { highest: GROUP.METRIC }, { lowest: GROUP.METRIC } or a list of these.',
  })
  .describe(
    'Use a slot, a role, a group, `seeder`, `leech`, `leader`, `control-api`, a random choice such as `{some: 30%, of: leech}`, `{highest: GROUP.METRIC}`, `{lowest: GROUP.METRIC}`, or a list of these.',
  );
export type NodeSelector = z.infer<typeof NodeSelector>;
export type NodeChoice = z.infer<typeof NodeChoice>;

/** The slot, kind or group from which a choice takes its nodes. */
export function wordOf(choice: NodeChoice): string {
  if (typeof choice === 'string') return choice;
  return 'of' in choice ? choice.of : Object.values(choice)[0]!.split('.')[0]!;
}

/** The groups that errors propose. Without a ring, all nodes run programs, so `others` is empty. */
export function proposedGroups(cluster: Layout): string[] {
  return clusterKindOf(cluster).hasEngine ? groupNames(cluster) : Object.keys(cluster.groups ?? {});
}

/** The groups and the other words for sets of nodes that errors propose. */
function proposedSets(cluster: Layout): string[] {
  const groups = proposedGroups(cluster);
  const words = selectorWords.filter((word) => word !== 'program' || hasPrograms(cluster));
  return clusterKindOf(cluster).hasEngine ? [...groups, ...words] : groups;
}

/** Says which words select nodes in this cluster. */
export function nodeHint(cluster: Layout): string {
  const words = proposedSets(cluster);
  if (clusterKindOf(cluster).electsLeader) words.push('leader');
  const prefix = hasOnlyPrograms(cluster) ? programGroups(cluster)[0]!.name : 'peer';
  return `name a node such as ${prefix}-1, or use ${words.join(', ')}`;
}

/** Explains why a choice never selects a node of this cluster. It does not check that a named node exists. */
export function choiceRefusal(choice: NodeChoice, cluster: Layout): string | undefined {
  const word = wordOf(choice);
  const isGroup = [...selectorWords, ...groupNames(cluster)].includes(word);
  const groups = proposedGroups(cluster);
  const [example = 'GROUP'] = groups;
  if (word === 'peer' && !clusterKindOf(cluster).hasEngine)
    return `this cluster has only programs, and no peers: use program, or ${groups.join(', ')}`;
  if (typeof choice === 'object' && 'of' in choice) {
    if (isGroup) return undefined;
    return `there is no group ${word} to choose from: use ${proposedSets(cluster).join(', ')}`;
  }
  if (typeof choice === 'object') {
    const [key, metric] = Object.entries(choice)[0]!;
    if (isGroup && /^\w+\.[a-z]\w{0,39}$/.test(metric)) return undefined;
    return `${metric} is not a metric of a group: write { ${key}: ${example}.METRIC } (groups: ${groups.join(', ') || 'none'})`;
  }
  if (word === 'leader' && !clusterKindOf(cluster).electsLeader)
    return `leader means the leader of Skep’s own ring, which a cluster of programs lacks: select your program’s leader by a metric, as in { highest: ${example}.isLeader }`;
  return isGroup || ['leader', CONTROL_API_NODE].includes(word) || SlotName.safeParse(word).success
    ? undefined
    : `there is no node or group ${word}: ${nodeHint(cluster)}`;
}

export const selectorFields = {
  nodes: NodeSelector,
  from: NodeSelector.optional(),
  with: NodeSelector.optional(),
};
type WithSelectors<F> = F extends unknown
  ? { readonly [K in keyof F]: K extends keyof typeof selectorFields ? NodeSelector : F[K] }
  : never;

/** A fault whose node selectors are not resolved yet. */
export type FaultPlan = WithSelectors<Fault>;

export const FaultPlans = z.discriminatedUnion(
  'kind',
  Fault.options.map((option) => {
    const shape = Object.entries(option.shape as Record<string, z.ZodType>).map(([key, field]) => [
      key,
      Object.hasOwn(selectorFields, key)
        ? selectorFields[key as keyof typeof selectorFields].describe(
            `${field.description} ${NodeSelector.description}`,
          )
        : field,
    ]);
    return z.strictObject(Object.fromEntries(shape));
  }) as unknown as [z.ZodObject],
) as unknown as z.ZodDiscriminatedUnion<[z.ZodObject<Record<never, never>>]> & z.ZodType<FaultPlan>;

/** A fault as the control API takes it. */
export const NewFault = FaultPlans.meta({ id: 'NewFault' }) as z.ZodType as z.ZodType<
  FaultPlan,
  WithSelectors<z.input<typeof Fault>>
>;

export function choicesOf(selector: NodeSelector): readonly NodeChoice[] {
  return Array.isArray(selector) ? selector : [selector];
}

/** The role of the nodes that a choice can select. It must not name the control API. */
export function roleOfChoice(cluster: Layout, choice: NodeChoice): Role {
  const word = wordOf(choice);
  if (word === 'leader') return 'bootstrap';
  return word === 'program' ? word : roleOfGroup(cluster, prefixOf(word));
}

/** The traits of the nodes that a selector can select. */
export function traitsOfSelected(cluster: Layout, selector: NodeSelector): RoleTraits[] {
  return choicesOf(selector).map((choice) =>
    choice === CONTROL_API_NODE ? roleTraits.controlApi : roleTraits[roleOfChoice(cluster, choice)],
  );
}
