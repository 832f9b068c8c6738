/** Selectors name the nodes that a scenario's actions affect. */
import * as z from 'zod';
import { Role } from '../cluster/identity.ts';
import { Fault } from '../faults/fault.ts';

const NODE_HINT = 'Name a slot such as peer-3, or use bootstrap, index, peer, leader or control-api.';

/** A slot, a role (all its slots), the current leader, or the control API. */
const NodeWord = z
  .string()
  .regex(new RegExp(`^((${Role.options.join('|')})(-[1-9][0-9]{0,5})?|leader|control-api)$`), NODE_HINT);

const SomeNodes = z.strictObject({
  some: z
    .int()
    .min(1)
    .max(10_000)
    .describe("Number of nodes to choose at random. The run's seed determines the choice."),
  of: Role.describe('The role to choose from.'),
});

/** Selects a fault's nodes. It is resolved at injection time because the leader can change. */
export const NodeSelector = z
  .union(
    [
      NodeWord,
      SomeNodes,
      z
        .array(z.union([NodeWord, SomeNodes]))
        .min(1)
        .max(1_000),
    ],
    { error: `${NODE_HINT} For random nodes, write {some: 3, of: peer}.` },
  )
  .describe(
    'Use a slot, a role, `leader`, `control-api`, a random choice such as `{some: 3, of: peer}`, or a list of these.',
  );
export type NodeSelector = z.infer<typeof NodeSelector>;
export type NodeChoice = z.infer<typeof NodeWord> | z.infer<typeof SomeNodes>;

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
