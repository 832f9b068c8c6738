/** The figures that a lesson takes from the nodes of a cluster. */
import type { NodeView } from '@skep/contract';
import type { PlaygroundSetup } from '@skep/sim';

/** The mean part of the file that the honest downloaders have. */
export function progressOf({ cluster, file }: PlaygroundSetup, nodes: readonly NodeView[]): number {
  const shares = nodes
    .filter(({ role }) => role === 'peer')
    .slice(file!.seeders)
    .filter(({ group }) => !cluster.groups?.[group]?.attack)
    .flatMap(({ torrents }) => torrents.map(({ haveBytes }) => haveBytes / file!.bytes));
  return shares.reduce((sum, share) => sum + share, 0) / (shares.length || 1);
}

/** Throws if a strategy has failed. Its peers would go on with the defaults, and so give a misleading result. */
export function checkStrategies(nodes: Iterable<NodeView>): void {
  for (const { strategy } of nodes) if (strategy?.failure) throw new Error(strategy.failure);
}
