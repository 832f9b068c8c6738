import fc from 'fast-check';
import { expect, it } from 'vitest';
import { ClusterSpec } from '../cluster/cluster.ts';
import { edgesForJoin, edgesForLeave, initialEdges, neighboursByNode, type RandomGraph } from './graph.ts';
import { initialGraphNodes, topologyRefusal } from './topology.ts';

const specOf = (count: number, topology: unknown) =>
  ClusterSpec.parse({
    name: 'bees',
    peers: count,
    groups: { app: { count, command: 'app' } },
    network: { topology },
  });

it.each([
  ['line', 4, '12 23 34'],
  ['ring', 4, '12 23 34 41'],
  ['ring', 2, '12'],
  ['star', 4, '12 13 14'],
  ['star', 1, ''],
])('builds a %s of %i nodes', (shape, count, expected) => {
  const pairs = initialEdges(specOf(count, shape), '1').map(({ between }) => between.join(''));
  expect(pairs.join(' ').replaceAll('app-', '')).toBe(expected);
});

it('refuses loops and repeated edges', () => {
  const refusalOf = (...edges: string[][]) => topologyRefusal(specOf(2, { edges }));
  expect(refusalOf(['app-1', 'app-1'])).toContain('itself');
  expect(refusalOf(['app-1', 'app-2'], ['app-2', 'app-1'])).toContain('two edges');
});

it('draws a random graph from the seed', () => {
  const draw = (seed: string) => initialEdges(specOf(20, { random: 4 }), seed);
  expect(draw('1')).toEqual(draw('1'));
  expect(draw('1')).not.toEqual(draw('2'));
});

function randomGraph(count: number, degree: number, seed: string): RandomGraph {
  const spec = specOf(count, { random: degree });
  return { nodes: initialGraphNodes(spec), edges: initialEdges(spec, seed), degree };
}

function join(graph: RandomGraph, node: string): RandomGraph {
  return {
    ...graph,
    nodes: [...graph.nodes, node],
    edges: [...graph.edges, ...edgesForJoin(graph, node, '1')],
  };
}

function leave(graph: RandomGraph, at: number): RandomGraph {
  const node = graph.nodes[at % graph.nodes.length]!;
  const kept = graph.edges.filter(({ between }) => !between.includes(node));
  const nodes = graph.nodes.filter((each) => each !== node);
  return { ...graph, nodes, edges: [...kept, ...edgesForLeave(graph, node, '1')] };
}

function expectSimpleAndConnected({ nodes, edges }: RandomGraph): void {
  const neighbours = neighboursByNode(edges);
  const reached = new Set(nodes.slice(0, 1));
  for (const node of reached) for (const next of neighbours.get(node)?.keys() ?? []) reached.add(next);
  expect([...reached].sort()).toEqual(nodes.toSorted());
  expect([...neighbours.values()].reduce((sum, { size }) => sum + size, 0)).toBe(2 * edges.length);
}

it('starts a random graph with its mean degree, and keeps it connected', () => {
  const steps = fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 30, size: 'max' });
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 40 }),
      fc.integer({ min: 2, max: 9 }),
      fc.string(),
      steps,
      (count, degree, seed, leavers) => {
        let graph = randomGraph(count, degree, seed);
        expect(graph.edges).toHaveLength(Math.round((count * Math.min(degree, count - 1)) / 2));
        expectSimpleAndConnected(graph);
        for (const [step, at] of leavers.entries()) {
          graph = at === null || graph.nodes.length === 0 ? join(graph, `new-${step}`) : leave(graph, at);
          expectSimpleAndConnected(graph);
        }
      },
    ),
  );
});

it('keeps the mean degree through long churn', () => {
  let graph = randomGraph(50, 8, '1');
  for (let step = 0; step < 300; step++) graph = join(leave(graph, step * 7), `new-${step}`);
  expect((2 * graph.edges.length) / 50).toBeCloseTo(8, 0);
});
