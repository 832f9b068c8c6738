/**
 * Builds the edges of a topology. They depend only on the arguments, so the control API, a run and a hunt all get the
 * same graph. An edge lasts as long as both its nodes, so joins and departures only add edges.
 */
import { memberNamed } from '../cluster/layout.ts';
import { fractionOf, latencyBetweenMs, type NetworkSpec, type WithRegions } from './network.ts';
import { type Edge, initialGraphNodes, topologyOf, type WithTopology } from './topology.ts';

/** The edges with which a cluster starts. */
export function initialEdges(spec: WithTopology, seed: string): Edge[] {
  const { shape, random, edges } = topologyOf(spec) ?? {};
  if (edges !== undefined) return edges;
  const nodes = initialGraphNodes(spec);
  if (random !== undefined) {
    const graph = new GrowingGraph({ nodes, edges: [], degree: random }, seed);
    graph.connect(nodes);
    graph.addEdges(nodes, graph.missingEdges);
    return graph.added;
  }
  const pairs = nodes.slice(1).map((node, at) => [nodes[shape === 'star' ? 0 : at]!, node]);
  if (shape === 'ring' && nodes.length > 2) pairs.push([nodes.at(-1)!, nodes[0]!]);
  return pairs.map((between) => ({ between }));
}

export interface RandomGraph {
  readonly nodes: readonly string[];
  /** Edges to other nodes than these are ignored. */
  readonly edges: readonly Edge[];
  /** The wanted mean degree. */
  readonly degree: number;
}

/** The edges of a new node. Each edge has two ends, so half the mean degree keeps that mean. */
export function edgesForJoin(before: RandomGraph, node: string, seed: string): Edge[] {
  const graph = new GrowingGraph({ ...before, nodes: [...before.nodes, node] }, `${seed}/join/${node}`);
  graph.addEdges([node], Math.max(Math.floor(before.degree / 2), graph.missingEdges));
  return graph.added;
}

/** New edges for the neighbours of a node that leaves. They keep the graph connected, and restore its mean degree. */
export function edgesForLeave(before: RandomGraph, node: string, seed: string): Edge[] {
  const nodes = before.nodes.filter((each) => each !== node);
  const lost = neighboursByNode(before.edges).get(node);
  const neighbours = nodes.filter((each) => lost?.has(each));
  const graph = new GrowingGraph({ ...before, nodes }, `${seed}/leave/${node}`);
  graph.connect(neighbours);
  graph.addEdges(neighbours, graph.missingEdges);
  return graph.added;
}

/** For each node that has edges: its neighbours, with the edge to each. */
export function neighboursByNode(edges: readonly Edge[]): Map<string, Map<string, Edge>> {
  const byNode = new Map<string, Map<string, Edge>>();
  for (const edge of edges) {
    for (const [at, node] of edge.between.entries()) {
      if (!byNode.has(node)) byNode.set(node, new Map());
      byNode.get(node)!.set(edge.between[1 - at]!, edge);
    }
  }
  return byNode;
}

/** The form of an edge in bundles and events, which always has the one-way latency. */
export function edgeRecord(network: NetworkSpec, cluster: WithRegions, { between, latencyMs }: Edge) {
  const [from, to] = between as [string, string];
  return {
    from,
    to,
    latencyMs: latencyMs ?? latencyBetweenMs(network, cluster, memberNamed(from), memberNamed(to)),
  };
}

class GrowingGraph {
  readonly added: Edge[] = [];
  /** The number of edges that the graph lacks for its mean degree. */
  missingEdges: number;
  readonly #nodes: readonly string[];
  readonly #neighbours: ReadonlyMap<string, Set<string>>;
  readonly #seed: string;
  #draws = 0;

  constructor({ nodes, edges, degree }: RandomGraph, seed: string) {
    this.missingEdges = Math.round((nodes.length * degree) / 2);
    this.#nodes = nodes;
    this.#neighbours = new Map(nodes.map((node) => [node, new Set()]));
    this.#seed = seed;
    for (const { between } of edges)
      if (between.every((node) => this.#neighbours.has(node))) this.#link(between[0]!, between[1]!);
  }

  /** Adds the fewest edges between these nodes that give a path between any two of them. */
  connect(nodes: readonly string[]): void {
    const waiting = [...nodes];
    const connected: string[] = [];
    const reached = new Set<string>();
    while (waiting.length > 0) {
      const node = waiting.splice(this.#draw(waiting), 1)[0]!;
      if (!reached.has(node)) {
        for (const each of this.#componentOf(node)) reached.add(each);
        if (connected.length > 0) this.#add(node, connected[this.#draw(connected)]!);
      }
      connected.push(node);
    }
  }

  /** Adds edges from these nodes to random others. Stops early if they have edges to all nodes. */
  addEdges(nodes: readonly string[], count: number): void {
    const open = [...nodes];
    const total = this.added.length + count;
    while (this.added.length < total && open.length > 0) {
      const at = this.#draw(open);
      const node = open[at]!;
      const other = this.#nodes[this.#draw(this.#nodes)]!;
      const neighbours = this.#neighbours.get(node)!;
      if (neighbours.size === this.#nodes.length - 1) open.splice(at, 1);
      else if (other !== node && !neighbours.has(other)) this.#add(node, other);
    }
  }

  #componentOf(node: string): Set<string> {
    const component = new Set([node]);
    for (const each of component) for (const next of this.#neighbours.get(each)!) component.add(next);
    return component;
  }

  /** A random index of the list. */
  #draw(list: readonly string[]): number {
    this.#draws += 1;
    return Math.floor(fractionOf(`${this.#draws}/${this.#seed}`) * list.length);
  }

  #add(one: string, other: string): void {
    this.#link(one, other);
    this.added.push({ between: [one, other] });
  }

  #link(one: string, other: string): void {
    this.#neighbours.get(one)!.add(other);
    this.#neighbours.get(other)!.add(one);
    this.missingEdges -= 1;
  }
}
