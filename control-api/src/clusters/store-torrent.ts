/** Adds a torrent to a cluster. A large .torrent file takes several commits. */

import { MAX_PARTS_PER_COMMIT, splitMetainfo } from '../decisions/metainfo-parts.ts';
import type { TorrentRow } from '../decisions/rows.ts';
import { decideAddTorrent, decidePutMetainfo } from '../decisions/torrents.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { Clusters } from './clusters.ts';

/** `metainfo` is the whole .torrent file. Rejects with ProblemError. */
export async function storeTorrent(
  clusters: Clusters,
  record: ClusterRecord,
  { metainfo, ...rest }: TorrentRow,
): Promise<TorrentRow> {
  const { held, parts = [] } = metainfo === undefined ? {} : splitMetainfo(rest.infoHash, metainfo);
  const row = { ...rest, ...held };
  for (let first = 0; first < parts.length; first += MAX_PARTS_PER_COMMIT) {
    const some = parts.slice(first, first + MAX_PARTS_PER_COMMIT);
    await clusters.transact(record, (state) => decidePutMetainfo(state, row, some));
  }
  return clusters.transact(record, (state) => decideAddTorrent(state, row));
}
