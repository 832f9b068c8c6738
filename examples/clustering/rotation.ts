// The seed of the client in the paper (mainline 4.0.2). A textbook seed keeps serving the fastest downloaders, but this
// one takes turns: it keeps the peers that it unchoked last, and adds a random one in two of three rounds.
import type { ChokePeer, Strategy } from '@skep/p2p-core';

export default function rotation(): Strategy {
  const unchokedMs = new WeakMap<ChokePeer, number>();
  let rounds = 0;
  return {
    choosePeers({ peers, nowMs, random }) {
      const choked = peers.filter(({ isUnchoked }) => !isUnchoked);
      if (++rounds % 3 > 0 && choked.length > 0)
        unchokedMs.set(choked[Math.floor(random() * choked.length)]!, nowMs);
      const queue = peers.toSorted((a, b) => (unchokedMs.get(b) ?? -1) - (unchokedMs.get(a) ?? -1));
      return { queue, slots: 4, roundMs: 10_000, isStrict: true };
    },
  };
}
