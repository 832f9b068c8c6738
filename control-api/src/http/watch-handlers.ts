/** The handlers of the endpoints with which the dashboard watches a cluster. */

import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Handlers, WatchComponents } from './handler-types.ts';

export function createWatchHandlers(
  { liveness, swarmWatch }: WatchComponents,
  find: (cluster: string) => ClusterRecord,
): Pick<Handlers, 'listSamples' | 'listPieces' | 'listMoments' | 'listLinks'> {
  return {
    listSamples: async ({ params, query }) =>
      liveness.history(find(params.cluster).uid)?.after(query.after, query.limit, query.step) ?? [],
    listPieces: async ({ params }) => swarmWatch.pieces(find(params.cluster), params.infoHash),
    listMoments: async ({ params }) => swarmWatch.past(find(params.cluster), params.infoHash),
    listLinks: async ({ params }) => swarmWatch.links(find(params.cluster), params.infoHash),
  };
}
