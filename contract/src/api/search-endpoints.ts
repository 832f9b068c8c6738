/** The endpoints that search a cluster's index and hide torrents from it. */
import * as z from 'zod';
import { ClusterName, InfoHash, MachineId, SlotName } from '../cluster/identity.ts';
import { endpoint } from './endpoint.ts';

export const SearchResult = z
  .object({
    infoHash: InfoHash,
    name: z.string(),
    lengthBytes: z.number(),
    fileCount: z.int(),
    seeds: z.int().describe('Number of the cluster’s peers that seed the torrent now.'),
    magnet: z.string().describe('Names some of those seeds, so a download needs no tracker or DHT.'),
  })
  .meta({ id: 'SearchResult' });
export type SearchResult = z.infer<typeof SearchResult>;

export const SearchAnswer = z
  .object({
    results: z.array(SearchResult),
    answeredBy: MachineId,
    isPartial: z.boolean().describe('True if the index node is new and may still lack some torrents.'),
    nextPage: z.string().optional().describe('Pass this as `page` to get older results.'),
  })
  .meta({ id: 'SearchAnswer' });
export type SearchAnswer = z.infer<typeof SearchAnswer>;

export const SearchQuery = z.object({
  q: z.string().describe('1 to 8 words, at most 256 characters. The last one may be the start of a word.'),
  node: SlotName.optional().describe('Asks only this index node.'),
  page: z
    .string()
    .regex(/^index-\d{1,6}@\d{1,10}:\d{1,15}$/, 'use the nextPage of an earlier answer')
    .optional()
    .describe('The `nextPage` of an earlier answer.'),
});
export type SearchQuery = z.infer<typeof SearchQuery>;

const cluster = z.object({ cluster: ClusterName });
const clusterTorrent = cluster.extend({ infoHash: InfoHash });

export const searchEndpoints = {
  search: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/search',
    access: 'viewer',
    summary: 'Finds torrents by words in their names and file names. Returns up to 20, newest first.',
    params: cluster,
    query: SearchQuery,
    status: 200,
    response: SearchAnswer,
  }),
  listBlocked: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/blocked',
    access: 'admin',
    summary: 'Lists the infohashes that are hidden from searches.',
    params: cluster,
    status: 200,
    response: z.array(InfoHash),
  }),
  blockTorrent: endpoint({
    method: 'PUT',
    path: '/v1/clusters/{cluster}/blocked/{infoHash}',
    access: 'admin',
    summary: 'Hides a torrent from searches. Its peers keep sharing it. Idempotent.',
    params: clusterTorrent,
    status: 204,
    response: 'none',
  }),
  unblockTorrent: endpoint({
    method: 'DELETE',
    path: '/v1/clusters/{cluster}/blocked/{infoHash}',
    access: 'admin',
    summary: 'Lets searches find a blocked torrent again. Idempotent.',
    params: clusterTorrent,
    status: 204,
    response: 'none',
  }),
} as const;
