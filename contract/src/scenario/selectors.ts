/** Selectors name nodes in scenarios, on the command line and in Python. */
import * as z from 'zod';
import { Role, SLOT_PATTERN } from '../cluster/identity.ts';
import { Fault } from '../faults/fault.ts';

export const NODE_HINT =
  'Name a slot such as peer-3, or use bootstrap, index, peer, seeder, leech, leader, control-api or a group.';
const SOME_HINT = 'Write a number of nodes, or a share such as 30%.';

/** Besides groups: a role, the peers that start with a file, or the peers that download one or have done so. */
export const nodeKinds: readonly string[] = [...Role.options, 'seeder', 'leech'];
/** Only the cluster knows its groups, so the schema accepts any word. */
const KIND = '[a-z][a-zA-Z0-9]{0,29}';

/** A slot, all nodes of a kind or a group, the current leader, or the control API. */
const NodeWord = z.string().regex(new RegExp(`^(${SLOT_PATTERN}|${KIND}|control-api)$`), NODE_HINT);

const SomeNodes = z.strictObject({
  some: z
    .union([z.int().min(0).max(10_000), z.string().regex(/^(100|\d{1,2}(\.\d{1,6})?) ?%$/, SOME_HINT)], {
      error: SOME_HINT,
    })
    .describe("Number or share of the nodes to choose at random. The run's seed determines the choice."),
  of: z
    .string()
    .regex(new RegExp(`^(?!leader$)${KIND}$`), 'Use a role, seeder, leech or a group.')
    .describe('The nodes to choose from: a role, `seeder`, `leech` or a group.'),
});

const HighestNode = z.strictObject({
  highest: z
    .string()
    .regex(
      new RegExp(`^${KIND}\\.[a-z][a-zA-Z0-9]{0,39}$`),
      'Name a group and its metric, such as store.isLeader.',
    )
    .describe(
      "A metric of a group's program. Selects the node with the highest value, which must be above 0.",
    ),
});
const NodeChoice = z.union([NodeWord, SomeNodes, HighestNode]);

/** Converts a number or a share such as `30%` into a number of nodes. A share above 0 gives at least one. */
export function countOfShare(amount: number | string, total: number): number {
  if (typeof amount === 'number') return amount;
  const exact = (Number.parseFloat(amount) * total) / 100;
  return exact < 1 ? Math.ceil(exact) : Math.round(exact);
}

/** Selects nodes. It is resolved at the time of the action, because the leader can change. */
export const NodeSelector = z
  .union([...NodeChoice.options, z.array(NodeChoice).min(1).max(1_000)], {
    error: `${NODE_HINT} For random nodes, write {some: 3, of: peer} or {some: 30%, of: leech}.`,
  })
  .describe(
    'Use a slot, a role, a group, `seeder`, `leech`, `leader`, `control-api`, a random choice such as `{some: 30%, of: leech}`, `{highest: GROUP.METRIC}`, or a list of these.',
  );
export type NodeSelector = z.infer<typeof NodeSelector>;
export type NodeChoice = z.infer<typeof NodeChoice>;

/** The slot, kind or group from which a choice takes its nodes. */
export function wordOf(choice: NodeChoice): string {
  if (typeof choice === 'string') return choice;
  return 'highest' in choice ? choice.highest.split('.')[0]! : choice.of;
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

export function choicesOf(selector: NodeSelector): readonly NodeChoice[] {
  return Array.isArray(selector) ? selector : [selector];
}
