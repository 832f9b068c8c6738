/** A torrent as a node reports it. */
import * as z from 'zod';

/** The upper limit keeps sums over all nodes finite. */
export const Amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

export const TorrentHolding = z
  .object({
    infoHash: z.string().max(64),
    name: z.string().max(1_000).optional(),
    state: z.enum(['metadata', 'checking', 'downloading', 'seeding', 'stopped', 'error']),
    message: z.string().max(20_000).optional(),
    lengthBytes: Amount,
    haveBytes: Amount,
    downloadRate: Amount,
    uploadRate: Amount,
    downloadedBytes: Amount,
    uploadedBytes: Amount,
    /** Duplicate or unneeded bytes that were downloaded. */
    wastedBytes: Amount,
    /** Bytes of pieces that failed the hash check. Absent if there are none. */
    corruptBytes: Amount.optional(),
    peers: z.int(),
    /** Time from the `hold-torrent` command to the last verified piece. */
    seconds: Amount.optional(),
    /** Milliseconds from the command to the first peer that a DHT lookup found. */
    firstPeerMs: Amount.optional(),
    /** SHA-256 of the concatenated files, read from disk after the download. */
    sha256: z.string().max(64).optional(),
    /** The place of an imported torrent's content on the node's machine, once `sha256` is known. */
    path: z.string().max(8_192).optional(),
    /** The latest import after which the node has verified its whole copy. Present together with `path`. */
    importId: Amount.optional(),
  })
  .meta({ id: 'TorrentHolding', description: 'The state of one torrent on one node.' });
export type TorrentHolding = z.infer<typeof TorrentHolding>;
