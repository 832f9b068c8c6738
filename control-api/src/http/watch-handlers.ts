/** The handlers of the endpoints with which the dashboard signs in and watches a cluster. */

import type { watchEndpoints } from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Handlers, WatchComponents } from './handler-types.ts';

export function createWatchHandlers(
  { liveness, signIns, swarmWatch, features }: WatchComponents,
  find: (cluster: string) => ClusterRecord,
): Pick<Handlers, Exclude<keyof typeof watchEndpoints, 'getMetrics'>> {
  return {
    getSession: async ({ isAdmin }) => ({ role: isAdmin ? 'admin' : 'viewer', ...features }),
    createSignInCode: async () => ({ code: signIns.createCode() }),
    signIn: async ({ body }) => ({ token: signIns.redeem(body.code) }),
    signOut: async ({ request }) =>
      void signIns.end(request.headers.get('authorization')!.split(' ').at(-1)!),
    listSamples: async ({ params, query }) =>
      liveness.history(find(params.cluster).uid)?.after(query.after, query.limit, query.step) ?? [],
    listPieces: async ({ params }) => swarmWatch.pieces(find(params.cluster), params.infoHash),
    listMoments: async ({ params }) => swarmWatch.past(find(params.cluster), params.infoHash),
    listLinks: async ({ params }) => swarmWatch.links(find(params.cluster), params.infoHash),
  };
}
