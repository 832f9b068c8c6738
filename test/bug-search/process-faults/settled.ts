/** Checks that a cluster has healed. */
import type { NodeView } from '@skep/contract';
import { expect } from 'vitest';
import { until } from '../../setup/waiting.ts';
import type { ChaosCluster } from './cluster.ts';

/** Formats the control API's nodes as sorted `slot@generation is pid` strings. */
function formatNodes(nodes: readonly NodeView[]): string[] {
  return nodes.map(({ slot, generation, machine }) => `${slot}@${generation} is ${machine}`).sort();
}

/** Formats the running processes in the same way. */
function running(cluster: ChaosCluster): string[] {
  return cluster
    .machines()
    .map(({ slot, generation, process }) => `${slot}@${generation} is ${process.pid}`)
    .sort();
}

/** Waits for all redeployments, then checks that the process list matches the control API's nodes. */
export async function settled(cluster: ChaosCluster): Promise<NodeView[]> {
  await until(
    'every redeployment to finish',
    async () =>
      (await cluster.redeployments()).every(
        ({ state, times }) => state === 'complete' && times.goneMs !== undefined,
      ),
    { state: () => cluster.describe() },
  );
  const nodes = await cluster.awaitServing();
  expect(running(cluster)).toEqual(formatNodes(nodes));
  return nodes;
}
