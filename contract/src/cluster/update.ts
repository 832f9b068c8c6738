/** A rolling update replaces machines while their cluster serves. See docs/how-to/update-a-cluster.md. */
import * as z from 'zod';
import { countOfShare, NodeSelector } from '../scenario/selectors.ts';
import { shortList } from '../words.ts';
import type { ClusterSpec } from './cluster.ts';
import { MaxUnavailable } from './programs.ts';
import type { UpdateView } from './redeployment.ts';

export const NewUpdate = z
  .strictObject({
    nodes: NodeSelector.optional().describe(
      'A selector, or `all`. Without it, the update replaces the outdated machines.',
    ),
    maxUnavailable: MaxUnavailable.optional().describe('Replaces the values of the spec for this update.'),
  })
  .meta({ id: 'NewUpdate' });
export type NewUpdate = z.infer<typeof NewUpdate>;

/** Whether the update has not ended. */
export function isUpdating(update: Pick<UpdateView, 'state'> | undefined): boolean {
  return update?.state === 'running' || update?.state === 'stopping';
}

/** As in a Deployment of Kubernetes. */
const DEFAULT_FOR_PEERS = '25%';
/** Max new machines that an update watches at once. Their list must fit into one stored row. */
export const MAX_STARTING = 500;

/**
 * How many nodes of a pool an update may replace at once. A pool has the nodes whose names begin with the same word: the
 * bootstrap nodes, the index nodes, the BitTorrent peers, or one group of programs.
 */
export function batchSize(
  spec: ClusterSpec,
  pool: string,
  poolSize: number,
  override?: NewUpdate['maxUnavailable'],
): number {
  if (pool === 'bootstrap' || pool === 'index') return 1;
  const declared =
    pool === 'peer' ? (spec.maxUnavailable ?? DEFAULT_FOR_PEERS) : spec.groups?.[pool]?.maxUnavailable;
  return Math.min(MAX_STARTING, countOfShare(override ?? declared ?? 1, poolSize));
}

/** Says why an update has ended without success. The lines after the first are from the failed machine's log. */
export function describeStop({ id, state, message, log }: UpdateView): string {
  if (state === 'cancelled') return `Rolling update ${id} was cancelled.`;
  const stop = `Rolling update ${id} has stopped. ${message}`;
  return log === undefined ? stop : `${stop} Its log ends with:\n${log.trimEnd()}`;
}

/** The warning for programs that Skep had to kill. */
export function describeKills(nodes: readonly string[]): string {
  return `Skep killed the program of ${shortList(nodes)}, because it did not end in time. It may have lost data. Increase its stopGracePeriod.`;
}
