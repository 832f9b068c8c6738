/** Adds a torrent to a cluster. A large .torrent file takes several commits. */

import { MAX_PARTS_PER_COMMIT, splitMetainfo } from '../decisions/nodes/metainfo-parts.ts';
import { decideAddTorrent, decidePutMetainfo } from '../decisions/requests/torrents.ts';
import type { TorrentRow } from '../decisions/state/rows.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { Clusters } from './clusters.ts';

/** `metainfo` is the whole .torrent file. Rejects with ProblemError. */
export async function storeTorrent(
  clusters: Clusters,
  record: ClusterRecord,
  { metainfo, ...rest }: TorrentRow,
): Promise<TorrentRow> {
  const { held: inRow, parts = [] } = metainfo === undefined ? {} : splitMetainfo(rest.infoHash, metainfo);
  const row = { ...rest, ...inRow };
  for (let first = 0; first < parts.length; first += MAX_PARTS_PER_COMMIT) {
    const some = parts.slice(first, first + MAX_PARTS_PER_COMMIT);
    await clusters.transact(record, (state) => decidePutMetainfo(state, row, some));
  }
  return clusters.transact(record, (state) => decideAddTorrent(state, row));
}
