import type { TorrentDetail, UploadQueue } from '@skep/contract';
import { Address } from '@skep/contract/cluster/identity';
import { encodePieceMap } from '@skep/contract/cluster/piece-map';
import { MAX_QUEUED_PER_NODE, MAX_SOURCES_PER_NODE } from '@skep/contract/cluster/swarm-detail';
import { formatAddress } from '@skep/host';
import type { Node, Torrent } from '@skep/p2p-core';

/** The pieces and fastest senders of these torrents. Skips the torrents that the node does not have. */
export function torrentDetails(
  node: Node,
  infoHashes: readonly string[],
  hasQueues: boolean,
): TorrentDetail[] {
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
      ...(hasQueues && { queue: queueOf(torrent) }),
    };
  });
}

function queueOf({ detail }: Torrent): UploadQueue {
  const queue: UploadQueue = { served: [], waiting: {} };
  const servedFirst = detail.uploadQueue().sort((a, b) => +b.isServed - +a.isServed);
  for (const { address, isServed, reason, bytesPerSecond } of servedFirst.slice(0, MAX_QUEUED_PER_NODE)) {
    const peer = formatAddress(address);
    if (isServed) queue.served.push({ peer, reason, bytesPerSecond: Math.round(bytesPerSecond) });
    else queue.waiting[reason] = [...(queue.waiting[reason] ?? []), peer];
  }
  return queue;
}
