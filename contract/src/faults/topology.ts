/** The field `network.topology`, which says which programs can reach each other. graph.ts builds its edges. */

import * as z from 'zod';
import { SlotName } from '../cluster/identity.ts';
import { type Layout, programGroups } from '../cluster/layout.ts';

export const LatencyMs = z.number().min(0).max(60_000);

const Shape = z.enum(['line', 'ring', 'star']);
const Pair = z.array(SlotName).length(2, 'an edge has two nodes, as in [app-1, app-2]');

/** Two nodes that reach each other in both directions. */
export const Edge = z.strictObject({
  between: Pair.describe('The two nodes.'),
  latencyMs: LatencyMs.optional().describe('One-way latency. It replaces that of the network.'),
});
export type Edge = z.infer<typeof Edge>;

const TopologyFields = z
  .strictObject({
    shape: Shape.optional().describe('Connects the nodes in order. The first is the centre of a star.'),
    random: z.int().min(2).max(64).optional().describe('The mean degree of a connected random graph.'),
    edges: z
      .array(z.union([Pair, Edge]))
      .min(1)
      .max(4_000)
      .optional()
      .describe('Pairs of nodes.'),
    groups: z
      .array(z.string())
      .min(1)
      .optional()
      .describe('The groups in the graph. Other nodes reach everyone. Default: all programs.'),
  })
  .refine(
    ({ shape, random, edges }) => [shape, random, edges].filter(Boolean).length === 1,
    'set exactly one of shape, random and edges',
  );

export const TopologySpec = z.union([Shape, TopologyFields]);

/** The fields of a cluster spec that decide its graph. */
export interface WithTopology extends Layout {
  readonly network?: { readonly topology?: z.infer<typeof TopologySpec> | undefined } | undefined;
}

/** The cluster's topology without short forms and defaults. Undefined if it has none. */
export function topologyOf(spec: WithTopology) {
  const given = spec.network?.topology;
  if (given === undefined) return undefined;
  const fields: z.infer<typeof TopologyFields> = typeof given === 'string' ? { shape: given } : given;
  return {
    ...fields,
    groups: fields.groups ?? programGroups(spec).map(({ name }) => name),
    edges: fields.edges?.map((edge): Edge => (Array.isArray(edge) ? { between: edge } : edge)),
  };
}

/** The nodes with which the graph starts, group by group. */
export function initialGraphNodes(spec: WithTopology): string[] {
  const counts = new Map(programGroups(spec).map(({ name, count }) => [name, count]));
  return [...new Set(topologyOf(spec)?.groups)].flatMap((group) =>
    Array.from({ length: counts.get(group) ?? 0 }, (_, at) => `${group}-${at + 1}`),
  );
}

/** Explains why the topology does not fit the cluster's nodes. */
export function topologyRefusal(spec: WithTopology): string | undefined {
  const { groups = [], edges = [] } = topologyOf(spec) ?? {};
  const names = programGroups(spec).map(({ name }) => name);
  const strayGroup = groups.find((group) => !names.includes(group));
  if (strayGroup !== undefined)
    return `There is no group of programs named ${strayGroup}. Use ${names.join(', ')}.`;
  const nodes = new Set(initialGraphNodes(spec));
  const pairs = new Set<string>();
  for (const { between } of edges) {
    const stray = between.find((node) => !nodes.has(node));
    if (stray) return `The graph has no node ${stray}. Name an initial node of ${groups.join(' or ')}.`;
    if (between[0] === between[1]) return `An edge leads from ${between[0]} to itself. Remove it.`;
    const pair = between.toSorted().join(' and ');
    if (pairs.has(pair))
      return `There are two edges between ${pair}. Remove one, because an edge works both ways.`;
    pairs.add(pair);
  }
  return undefined;
}

/** Explains why the topology has no place for a new node of this group. */
export function graphJoinRefusal(spec: WithTopology, group = ''): string | undefined {
  const topology = topologyOf(spec);
  if (!topology?.groups.includes(group) || topology.random !== undefined) return undefined;
  return `The topology has no place for a new node of ${group}. Use a random one, or leave ${group} out of its groups.`;
}
