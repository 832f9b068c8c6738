/** The commands and the report field of a cluster's search index. */
import * as z from 'zod';
import { Address, InfoHash, MachineName } from './identity.ts';

/** Max blocked torrents per cluster. */
export const MAX_BLOCKED = 1_000;

export const IndexStatus = z
  .object({
    rows: z.int().min(0).describe('Number of torrents that the index node knows.'),
    isCaughtUp: z.boolean().describe('False until a new index node has copied the rows of another.'),
  })
  .meta({ id: 'IndexStatus' });
export type IndexStatus = z.infer<typeof IndexStatus>;

/** Announce the torrents that the peer seeds to these index nodes. */
export const UseIndex = z.object({
  kind: z.literal('use-index'),
  nodes: z.array(z.object({ machine: MachineName, address: Address })),
});
export type UseIndex = z.infer<typeof UseIndex>;

/** Run a replica of the index. */
export const ServeIndex = z.object({
  kind: z.literal('serve-index'),
  listen: Address,
  /** The other replicas. */
  partners: z.array(Address),
  /** Hosts that may add any number of torrents. */
  exempt: z.array(Address.shape.host),
  /** The exemption covers only the cluster's torrents, so that one node cannot fill the index. */
  exemptTorrents: z.array(InfoHash),
  blocked: z.array(InfoHash).max(MAX_BLOCKED),
});
export type ServeIndex = z.infer<typeof ServeIndex>;
