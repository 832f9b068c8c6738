// FairTorrent: send the next block to the peer to which we owe the most. It needs no rounds and no estimates of rates.
// Source: Sherman, Nieh and Stein, "FairTorrent: Bringing Fairness to Peer-to-Peer Systems" (CoNEXT 2009).
import type { BlockRequest, Strategy } from '@skep/p2p-core';

const deficit = ({ peer }: BlockRequest) => peer.uploadedBytes - peer.downloadedBytes;

export default function fairTorrent(): Strategy {
  return {
    // No peer is ever choked.
    choosePeers: ({ peers }) => ({ queue: peers, slots: 1_000 }),
    // A seed has no deficits, so it serves the peers in turn.
    pickRequest: ({ requests, isSeeding }) =>
      isSeeding
        ? requests[0]
        : requests.reduce((best, each) => (deficit(each) < deficit(best) ? each : best)),
  };
}
