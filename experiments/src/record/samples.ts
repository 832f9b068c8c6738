/** Converts node views into the samples that bundles store. */
import {
  type ClusterView,
  measuredGroupOf,
  ownMetricsOf,
  type RunSample,
  sendersAmong,
} from '@skep/contract';

export function samplesOf({ nodes, spec }: ClusterView, atMs: number): RunSample[] {
  const sendersOf = sendersAmong(nodes);
  return nodes.map((node) => ({
    atMs,
    slot: node.slot,
    generation: node.generation,
    state: node.state,
    ...(measuredGroupOf(spec, node) && { group: node.group }),
    ...(node.ringRole === undefined ? {} : { ringRole: node.ringRole }),
    ...(node.term === undefined ? {} : { term: node.term }),
    ...(node.dhtNodes === undefined ? {} : { dhtNodes: node.dhtNodes }),
    ...(node.index && { indexRows: node.index.rows }),
    ...(ownMetricsOf(node) && { metrics: ownMetricsOf(node) }),
    ...(node.traffic && { from: sendersOf(node) }),
    torrents: node.torrents.map((torrent) => ({
      infoHash: torrent.infoHash,
      state: torrent.state,
      haveBytes: torrent.haveBytes,
      downloadRate: Math.round(torrent.downloadRate),
      uploadRate: Math.round(torrent.uploadRate),
      downloadedBytes: torrent.downloadedBytes,
      uploadedBytes: torrent.uploadedBytes,
      wastedBytes: torrent.wastedBytes,
      peers: torrent.peers,
    })),
  }));
}
