/** The current graph of a cluster with `network.topology`. Only the edges that were added later are stored. */

import {
  type Edge,
  edgeRecord,
  type edgesForJoin,
  initialEdges,
  neighboursByNode,
  prefixOf,
  topologyOf,
} from '@skep/contract';
import { type ClusterState, type DecidedEvent, inSlotOrder } from '../state/decision.ts';
import { declaredSpec } from '../state/groups.ts';
import { isLeaving } from '../state/intent.ts';
import type { AboutRow } from '../state/rows.ts';

function buildGraph({ about, slots }: ClusterState) {
  const { spec, uid, firstEdges, addedEdges = [] } = about;
  const { groups, random } = topologyOf(spec)!;
  const seed = declaredSpec(spec).seed ?? uid;
  const edges = [...(firstEdges ?? initialEdges(spec, seed)), ...addedEdges];
  const includes = (slot: string) => groups.includes(prefixOf(slot));
  const outside = [...slots.keys()].filter((slot) => !includes(slot));
  return { seed, degree: random, edges, neighbours: neighboursByNode(edges), includes, outside };
}

/** A cache, because the commands of every machine need the graph. Each new slot also replaces the row `about`. */
const graphs = new WeakMap<AboutRow, ReturnType<typeof buildGraph>>();

/** Undefined without a topology. It keeps the edges of a node that leaves, so that its goodbye still arrives. */
export function graphOf(state: ClusterState) {
  const { about } = state;
  if (about.spec.network?.topology && !graphs.has(about)) graphs.set(about, buildGraph(state));
  return graphs.get(about);
}

/** The value of `firstEdges` for a new spec. Other counts or another seed would otherwise give a new random graph. */
export function firstEdgesFor({ spec, uid, firstEdges }: AboutRow): readonly Edge[] | undefined {
  if (topologyOf(spec)?.random === undefined) return undefined;
  return firstEdges ?? initialEdges(spec, declaredSpec(spec).seed ?? uid);
}

const stays = ({ slots }: ClusterState, slot: string) => slots.has(slot) && !isLeaving(slots.get(slot)!);

/** The names of a slot's neighbours, without those that leave. Undefined without a topology. */
export function neighboursOf(state: ClusterState, slot: string): string[] | undefined {
  const graph = graphOf(state);
  return graph && [...(graph.neighbours.get(slot)?.keys() ?? [])].filter((other) => stays(state, other));
}

/** The new value of `addedEdges` when a slot joins or leaves, and its events. Undefined outside a random graph. */
export function rewire(state: ClusterState, slot: string, edgesFor: typeof edgesForJoin) {
  const graph = graphOf(state);
  if (graph?.degree === undefined || !graph.includes(slot)) return undefined;
  const { spec, addedEdges = [] } = state.about;
  const nodes = [...state.slots.values()]
    .filter((row) => graph.includes(row.slot) && !isLeaving(row))
    .sort(inSlotOrder(state))
    .map((row) => row.slot);
  const added = edgesFor({ nodes, edges: graph.edges, degree: graph.degree }, slot, graph.seed);
  const exists = ({ between }: Edge) => between.every((node) => state.slots.has(node));
  return {
    addedEdges: [...addedEdges.filter(exists), ...added],
    events: added.map(
      (edge): DecidedEvent => ({ kind: 'edge-added', data: edgeRecord(spec.network!, spec, edge) }),
    ),
  };
}
