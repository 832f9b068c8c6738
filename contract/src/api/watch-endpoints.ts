/** The endpoints with which the dashboard signs in and watches a cluster. */
import * as z from 'zod';
import { ClusterView, LeaseView, NodeView } from '../cluster/cluster.ts';
import { InfoHash, SlotName } from '../cluster/identity.ts';
import { Sample } from '../cluster/samples.ts';
import { Link, NodePieces } from '../cluster/swarm-detail.ts';
import { endpoint } from './endpoint.ts';
import { inspectionEndpoints } from './inspection-endpoints.ts';
import { cluster, Secret } from './params.ts';

/** The data of the stream's `nodes` message. The first message lists all nodes as changed. */
export const NodeChanges = z.object({
  nowMs: z.number(),
  lease: LeaseView,
  update: ClusterView.shape.update,
  missing: ClusterView.shape.missing,
  changed: z.array(NodeView),
  removed: z.array(SlotName),
});
export type NodeChanges = z.infer<typeof NodeChanges>;

const clusterTorrent = cluster.extend({ infoHash: InfoHash });
const read = { method: 'GET', access: 'viewer', status: 200 } as const;

export const watchEndpoints = {
  getSession: inspectionEndpoints.getSession,
  createSignInCode: inspectionEndpoints.createSignInCode,
  signIn: endpoint({
    method: 'POST',
    path: '/v1/sessions',
    access: 'anyone',
    summary:
      'Exchanges a sign-in code for a token with the role of the code’s creator. It ends with that creator’s token, or when the control API stops.',
    body: z.strictObject({ code: Secret }),
    status: 201,
    response: z.object({ token: Secret }),
  }),
  signOut: endpoint({
    method: 'DELETE',
    path: '/v1/session',
    access: 'operator',
    isAudited: false,
    summary: 'Ends the session of the caller’s token. It has no effect on a named token.',
    status: 204,
    response: 'none',
  }),
  listSamples: endpoint({
    ...read,
    path: '/v1/clusters/{cluster}/samples',
    summary:
      'Lists changes of the nodes’ byte counters, oldest first: each report for an hour, and one a minute for ' +
      'a week. Large clusters keep fewer. A restart of the control API loses them.',
    params: cluster,
    query: z.object({
      after: z.coerce.number().min(0).default(0).describe('The `atMs` of the last sample that you have.'),
      step: z.coerce.number().int().min(0).default(0).describe('Merges samples into steps of this many ms.'),
      limit: z.coerce.number().int().min(1).max(10_000).default(5_000),
    }),
    response: z.array(Sample),
  }),
  listPieces: endpoint({
    ...read,
    path: '/v1/clusters/{cluster}/torrents/{infoHash}/pieces',
    summary:
      'Lists the pieces and the upload queue of each Skep peer. The first call waits up to 3 s for them.',
    params: clusterTorrent,
    response: z.array(NodePieces),
  }),
  listLinks: endpoint({
    ...read,
    path: '/v1/clusters/{cluster}/torrents/{infoHash}/links',
    summary:
      'Lists the 500 fastest transfers to Skep peers. The first call waits up to 3 s for their reports.',
    params: clusterTorrent,
    response: z.array(Link),
  }),
  listMoments: endpoint({
    ...read,
    path: '/v1/clusters/{cluster}/torrents/{infoHash}/moments',
    summary:
      'Lists up to 300 past states of the pieces and transfers, from the times at which any caller watched them.',
    params: clusterTorrent,
    response: z.array(z.object({ atMs: z.number(), pieces: z.array(NodePieces), links: z.array(Link) })),
  }),
  getMetrics: endpoint({
    ...read,
    path: '/metrics',
    summary: 'Returns the state of all clusters, studies and downloads in the Prometheus text format.',
    query: z.object({
      peers: z.enum(['sum', 'each']).default('sum').describe('`each` adds separate series for every peer.'),
      torrent: InfoHash.optional().describe(
        'Adds the pieces and transfers of this torrent. Takes up to 3 s.',
      ),
      reputation: SlotName.optional().describe('Adds the reputation table of this node. Takes up to 5 s.'),
    }),
    response: 'text/plain',
  }),
} as const;
