/** Reads the metrics and the traffic of a node from its view. It imports no schemas, which keeps zod out of the dashboard. */

import type { NodeView } from './cluster.ts';
import { isBuiltIn } from './layout.ts';

/** The metrics that the kernel counts for every group. */
export const isTrafficMetric = (name: string): boolean => name === 'sentBytes' || name === 'receivedBytes';

/** Returns a function that gives the bytes per second that a node receives, by the slot of the sender. */
export function sendersAmong(nodes: Iterable<NodeView>): (node: NodeView) => Record<string, number> {
  const slots = new Map([...nodes].map(({ address, slot }) => [address?.host, slot]));
  return ({ traffic, silent }) =>
    Object.fromEntries(
      Object.entries((!silent && traffic?.from) || {}).flatMap(([host, rate]) =>
        slots.has(host) ? [[slots.get(host), rate]] : [],
      ),
    );
}

type Measured = Pick<NodeView, 'program' | 'strategy' | 'traffic' | 'group'>;

/** The last values of a node's program or strategy, and the traffic of a node in a declared group. */
export function lastMetricsOf({ program, strategy, traffic, group }: Measured) {
  const own = program?.usage ? { ...program.metrics, ...program.usage } : (program ?? strategy)?.metrics;
  if (traffic === undefined || isBuiltIn(group)) return own;
  return { ...own, sentBytes: traffic.sentBytes, receivedBytes: traffic.receivedBytes };
}

/** The current values of a node. A program that is down or paused has none. */
export function ownMetricsOf(node: Measured): Record<string, number | string> | undefined {
  return ['starting', 'ready', 'unready', 'exited'].includes(node.program?.state ?? 'ready')
    ? lastMetricsOf(node)
    : undefined;
}

/** The name of the metric that the command `leader` gives. */
export const LEADER_METRIC = 'isLeader';
