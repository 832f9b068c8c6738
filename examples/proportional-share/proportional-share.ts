// Proportional share: each peer gets the share of our upload that it contributed to our download.
// Source: Levin, LaCurts, Spring and Bhattacharjee, "BitTorrent is an Auction: Analyzing and Improving
// BitTorrent's Incentives" (SIGCOMM 2008).
import type { ChokePeer, Strategy, StrategySetup } from '@skep/p2p-core';

export default function proportionalShare({ param, record, defaults }: StrategySetup): Strategy {
  // The part of the upload that goes to a random peer, to find new partners.
  const optimisticShare = param('optimisticShare', 0.2);
  // The weight of the newest round in a peer's average. The paper averages four rounds of 10 s.
  const weight = param('weight', 0.4);
  const averages = new WeakMap<ChokePeer, number>();
  const bidOf = (peer: ChokePeer) => averages.get(peer) ?? 0;
  let [rounds, partnerCount] = [0, 0];

  return {
    choosePeers(round) {
      const { peers, capacity, optimistic } = round;
      for (const peer of peers) averages.set(peer, (1 - weight) * bidOf(peer) + weight * peer.downloadRate);
      const total = peers.reduce((sum, peer) => sum + bidOf(peer), 0);
      // A seed gets no bids, and neither does a leech that has just started.
      if (round.isSeeding || total === 0 || capacity === 0) return defaults.choosePeers(round);

      const limits = new Map<ChokePeer, number>();
      for (const peer of peers) {
        const share =
          ((1 - optimisticShare) * bidOf(peer)) / total + (peer === optimistic ? optimisticShare : 0);
        // A tiny share would not carry one block in a useful time.
        if (share >= 0.02) limits.set(peer, share * capacity);
      }
      partnerCount += limits.size;
      record('partners', partnerCount / ++rounds);
      return { queue: [...limits.keys()], slots: limits.size, limits, roundMs: 10_000 };
    },
  };
}
