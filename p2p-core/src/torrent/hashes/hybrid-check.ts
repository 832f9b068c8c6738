/** Checks a hybrid torrent's files against its v2 hashes. A dishonest author can make them differ from the v1 hashes. */

import { type Compute, HostError, NODE_BYTES } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { forEachLimit } from '@skep/host/timing';
import { keyOfBytes } from '../../metainfo/file-tree.ts';
import { MetainfoError, type TorrentInfo } from '../../metainfo/index.ts';
import { pieceHeight, treeOfLayer } from '../../metainfo/piece-hashes.ts';
import type { BencodeDict } from '../../wire/bencode.ts';
import type { PieceStore } from './hash-server.ts';

/**
 * Hashes the complete files, and returns their `piece layers`. Rejects with MetainfoError if a file differs, and
 * with HostError if it cannot be read or the check is cancelled.
 */
export async function checkV2Hashes(
  compute: Compute,
  info: TorrentInfo,
  store: PieceStore,
  isCancelled: () => boolean,
): Promise<BencodeDict> {
  const { pieceLength } = info;
  const layers: BencodeDict = new Map();
  for (const { root, length, firstPiece, pieceCount } of info.v2!.files) {
    const pieces = Array.from({ length: pieceCount }, (_, at) => at);
    if (!pieces.every((at) => store.serves(firstPiece + at))) continue;
    const layer = new Uint8Array(pieceCount * NODE_BYTES);
    const algorithm = { merkleHeight: pieceHeight(length, pieceLength) };
    await forEachLimit(pieces, 2, async (at) => {
      if (isCancelled()) throw new HostError('closed', 'the check was cancelled');
      const bytes = Math.min(pieceLength, length - at * pieceLength);
      layer.set(
        await store.content.hashRange((firstPiece + at) * pieceLength, bytes, algorithm),
        at * NODE_BYTES,
      );
    });
    if (!equalBytes(treeOfLayer(compute, layer, pieceLength).root, root))
      throw new MetainfoError(
        'invalid',
        "The files match the torrent's v1 hashes, but not its v2 hashes. Do not trust them.",
      );
    if (pieceCount > 1) layers.set(keyOfBytes(root), layer);
  }
  return layers;
}
