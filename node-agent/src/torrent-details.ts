import type { TorrentDetail } from '@skep/contract';
import { Address } from '@skep/contract/cluster/identity';
import { encodePieceMap } from '@skep/contract/cluster/piece-map';
import { MAX_SOURCES_PER_NODE } from '@skep/contract/cluster/swarm-detail';
import type { Node } from '@skep/p2p-core';

/** The pieces and fastest senders of these torrents. Skips the torrents that the node does not have. */
export function torrentDetails(node: Node, infoHashes: readonly string[]): TorrentDetail[] {
  return infoHashes.flatMap((infoHash) => {
    const torrent = node.torrents.get(infoHash);
    if (torrent === undefined) return [];
    const { detail, info } = torrent;
    const sources = detail
      .senders()
      // One odd address, such as an IPv6 address with a scope, would make the whole report invalid.
      .filter(({ address }) => Address.safeParse(address).success)
      .slice(0, MAX_SOURCES_PER_NODE)
      .map(({ address: { host, port }, bytesPerSecond }) => ({
        address: { host, port },
        bytesPerSecond: Math.round(bytesPerSecond),
      }));
    return {
      infoHash,
      pieces: encodePieceMap(info?.pieceCount ?? 0, (index) => detail.hasPiece(index)),
      sources,
    };
  });
}
