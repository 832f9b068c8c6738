// BitTorrent as BEP 3 and Cohen ("Incentives Build Robustness in BitTorrent", 2003) describe it, without Skep's
// additions. `strategy: textbook` in a cluster selects it. It is an ordinary strategy file, so you can also copy it.
import type { ChokePeer, ChokeRound, PieceChoice, PlaceReason, Strategy } from '@skep/p2p-core';

/** Three peers are chosen by their rate, and one optimistically. */
const SLOTS = 4;
const ROUND_MS = 10_000;
const OPTIMISTIC_MS = 30_000;
const RATE_WINDOW_MS = 20_000;
/** A peer counts as new for this long. It is three times as likely to become the optimistic one. */
const NEW_MS = 30_000;

interface History {
  /** The byte counts at the last rounds, oldest first. */
  counts: { atMs: number; downloadedBytes: number; uploadedBytes: number }[];
  /** A random number that breaks ties. It changes with the optimistic peer. */
  lot: number;
  optimisticUntilMs: number;
}

function anyOf<T>(items: readonly T[], random: () => number): T | undefined {
  return items[Math.floor(random() * items.length)];
}

function rarestOf(pieces: readonly number[], { availability, random }: PieceChoice): number | undefined {
  const least = Math.min(...pieces.map(availability));
  const rarest = pieces.filter((piece) => availability(piece) === least);
  return anyOf(rarest, random);
}

export default function textbook(): Strategy {
  const histories = new WeakMap<ChokePeer, History>();
  /** The pieces that we have requested from a seed. A choice does not name its torrent, so all torrents share this. */
  const askedOfSeed = new Set<number>();

  function nextPiece(choice: PieceChoice): number | undefined {
    const started = choice.started();
    // Strict priority: finish a piece before starting another. From a seed, the original client finishes only the
    // pieces that it has asked a seed for. The seed would otherwise spend its upload on pieces that leeches have.
    const urgent = choice.isFromSeed ? started.filter((piece) => askedOfSeed.has(piece)) : started;
    if (urgent.length > 0) return rarestOf(urgent, choice);
    // Random first piece: a rare piece would arrive slowly, and a newcomer needs something to trade.
    if (choice.haveCount === 0) return anyOf(choice.candidates(), choice.random);
    const unstarted = choice.rarest();
    return rarestOf(unstarted === undefined ? started : [unstarted, ...started], choice);
  }

  function historyOf(peer: ChokePeer, { random }: ChokeRound): History {
    const counts = [{ atMs: peer.connectedMs, downloadedBytes: 0, uploadedBytes: 0 }];
    if (!histories.has(peer)) histories.set(peer, { counts, lot: random(), optimisticUntilMs: -Infinity });
    return histories.get(peer)!;
  }

  /** The average of the last 20 s. A seed receives nothing, so it uses the rate of its own upload. */
  function measureRate(peer: ChokePeer, round: ChokeRound): number {
    const { counts } = historyOf(peer, round);
    const { nowMs, isSeeding } = round;
    while (counts.length > 1 && nowMs - counts[1]!.atMs >= RATE_WINDOW_MS) counts.shift();
    counts.push({ atMs: nowMs, downloadedBytes: peer.downloadedBytes, uploadedBytes: peer.uploadedBytes });
    const key = isSeeding ? 'uploadedBytes' : 'downloadedBytes';
    return (peer[key] - counts[0]![key]) / Math.max(1, nowMs - counts[0]!.atMs);
  }

  return {
    pickPiece(choice) {
      const piece = nextPiece(choice);
      if (piece !== undefined && choice.isFromSeed) askedOfSeed.add(piece);
      return piece;
    },

    choosePeers(round) {
      const { peers, nowMs, random } = round;
      const of = (peer: ChokePeer) => historyOf(peer, round);
      const kept = peers.find((peer) => of(peer).optimisticUntilMs > nowMs);
      if (kept === undefined) for (const peer of peers) of(peer).lot = random();
      // A peer that snubs us has the rate 0, so it gets only a slot that no other peer has earned.
      const rates = new Map(peers.map((peer) => [peer, measureRate(peer, round)]));
      const ranked = peers.toSorted((a, b) => rates.get(b)! - rates.get(a)! || of(a).lot - of(b).lot);
      const tickets = ranked
        .slice(SLOTS - 1)
        .flatMap((peer) => (nowMs - peer.connectedMs < NEW_MS ? [peer, peer, peer] : [peer]));
      const optimistic = kept ?? anyOf(tickets, random);
      if (optimistic !== undefined && kept === undefined)
        of(optimistic).optimisticUntilMs = nowMs + OPTIMISTIC_MS;
      const queue = ranked.filter((peer) => peer !== optimistic);
      if (optimistic !== undefined) queue.splice(SLOTS - 1, 0, optimistic);

      const reasons = new Map<ChokePeer, PlaceReason>();
      // No reason describes a seed that prefers fast downloaders.
      if (!round.isSeeding)
        for (const [peer, rate] of rates) reasons.set(peer, rate > 0 ? 'rate' : 'no-data');
      if (optimistic !== undefined) reasons.set(optimistic, 'optimistic');
      return { queue, slots: SLOTS, roundMs: ROUND_MS, isStrict: true, reasons };
    },

    // The unchoked peers take turns. The requested piece plays no part.
    pickRequest: ({ requests }) => requests[0],
    suggestPieces: () => [],
  };
}
