/** A torrent as a node reports it. */
import * as z from 'zod';

export const TorrentHolding = z
  .object({
    infoHash: z.string().max(64),
    name: z.string().max(1_000).optional(),
    state: z.enum(['metadata', 'checking', 'downloading', 'seeding', 'stopped', 'error']),
    message: z.string().max(20_000).optional(),
    lengthBytes: z.number(),
    haveBytes: z.number(),
    downloadRate: z.number(),
    uploadRate: z.number(),
    downloadedBytes: z.number(),
    uploadedBytes: z.number(),
    /** Duplicate or unneeded bytes that were downloaded. */
    wastedBytes: z.number(),
    peers: z.int(),
    /** Time from the `hold-torrent` command to the last verified piece. */
    seconds: z.number().optional(),
    /** Milliseconds from the command to the first peer that a DHT lookup found. */
    firstPeerMs: z.number().optional(),
    /** SHA-256 of the concatenated files, read from disk after the download. */
    sha256: z.string().max(64).optional(),
  })
  .meta({ id: 'TorrentHolding', description: 'The state of one torrent on one node.' });
export type TorrentHolding = z.infer<typeof TorrentHolding>;
