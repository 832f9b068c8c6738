// BitTyrant: pay each peer as little as keeps it sending, and buy from the peers that give most for the price.
// Source: Piatek, Isdal, Anderson, Krishnamurthy and Venkataramani, "Do incentives build robustness in
// BitTorrent?" (NSDI 2007), figure 9.
import type { ChokePeer, Strategy, StrategySetup } from '@skep/p2p-core';

interface Deal {
  /** The rate that we expect from the peer, in bytes per second. */
  gain: number;
  /** The rate that we think the peer needs before it sends to us. */
  price: number;
  /** The number of rounds in a row in which the peer has let us download. */
  goodRounds: number;
}

export default function bitTyrant({ param, record, defaults }: StrategySetup): Strategy {
  const raise = param('raise', 0.2);
  const cut = param('cut', 0.1);
  const patience = param('patience', 3);
  const deals = new WeakMap<ChokePeer, Deal>();
  let [rounds, partnerCount] = [0, 0];

  function update(deal: Deal, peer: ChokePeer): void {
    deal.goodRounds = peer.isUnchokingUs ? deal.goodRounds + 1 : 0;
    if (peer.downloadRate > 0) deal.gain = peer.downloadRate;
    if (!peer.isUnchoked) return;
    if (!peer.isUnchokingUs) deal.price *= 1 + raise;
    else if (deal.goodRounds >= patience) deal.price *= 1 - cut;
  }

  return {
    choosePeers(round) {
      const { capacity } = round;
      if (round.isSeeding || capacity === 0) return defaults.choosePeers(round);
      // The paper guesses a new peer's rates from its `have` messages. We assume that it is like us.
      const guess = capacity / round.slots;
      const offers = round.peers.map((peer) => {
        const deal = deals.get(peer) ?? { gain: guess, price: guess, goodRounds: 0 };
        deals.set(peer, deal);
        update(deal, peer);
        return { peer, price: deal.price, value: deal.gain / deal.price };
      });

      const limits = new Map<ChokePeer, number>();
      let spent = 0;
      for (const { peer, price } of offers.sort((a, b) => b.value - a.value)) {
        if (spent >= capacity) break;
        limits.set(peer, price);
        spent += price;
      }
      partnerCount += limits.size;
      record('partners', partnerCount / ++rounds);
      return { queue: [...limits.keys()], slots: limits.size, limits, roundMs: 10_000 };
    },
  };
}
