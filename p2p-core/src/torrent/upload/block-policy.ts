/** The choice of the next block to send, and of the pieces that a seed suggests. See docs/explanation/engine.md#the-scheduler. */
import type { ChokePeer } from './choke-policy.ts';

/** The oldest request of a peer that we can send to now. */
export interface BlockRequest {
  /** The same object as in a round. Its byte counts are current, and its other fields are from the last round. */
  readonly peer: ChokePeer;
  /** The index of the piece. */
  readonly piece: number;
  /** The offset of the block in its piece, in bytes. */
  readonly begin: number;
  /** The time since the peer's last block, or since it began to ask. */
  readonly waitedMs: number;
  /** The whole copies of the piece that we have sent as a seed. */
  readonly copiesSent: number;
  /** Whether we are sending the swarm's first copy of the piece to another peer. */
  readonly slowsFirstCopy: boolean;
  /** The number of other connected peers in the peer's subnet. */
  readonly neighbours: number;
}

/** The requests that wait for an upload, from which a `BlockPolicy` picks one. */
export interface RequestChoice {
  readonly nowMs: number;
  /** Returns a number in [0, 1). It repeats with the seed of a simulated run. */
  readonly random: () => number;
  readonly isSeeding: boolean;
  /** In bytes. */
  readonly pieceLength: number;
  /**
   * Whether an upload limit makes the peers compete. Without one, TCP divides the link. The node then offers one
   * request at a time, and sends up to 64 blocks to its peer.
   */
  readonly isLimited: boolean;
  /** At least one. The longest wait comes first. */
  readonly requests: readonly BlockRequest[];
}

/** The facts from which a `BlockPolicy` chooses the pieces to suggest to one peer. */
export interface SuggestionChoice {
  readonly nowMs: number;
  readonly peer: ChokePeer;
  readonly pieceCount: number;
  /** The number of connected leeches that have the piece. */
  readonly availability: (index: number) => number;
  /** Reserves a few pieces for this peer that no leech has or is getting, and returns them. */
  readonly unsent: () => number[];
}

/** Decides which request of the unchoked peers a node serves next, and which pieces a seed suggests. */
export interface BlockPolicy {
  /** Returns one of `choice.requests`, or undefined to hold them all back. The node then asks again within 1 s. */
  pickRequest(choice: RequestChoice): BlockRequest | undefined;
  /** Returns the pieces that a seed suggests (BEP 6). Called when it unchokes a peer, or the peer starts a piece. */
  suggestPieces(choice: SuggestionChoice): readonly number[];
}

/** A peer that has waited this long for a block goes first. Otherwise it would give up on us. */
const STARVED_MS = 15_000;
/** For a peer without credit, a seed acts as if it had sent this many more copies of the piece. */
const NO_CREDIT_COPIES = 1;

/**
 * A leech serves the peer that owes it least. A seed serves the piece that it has sent least, and finishes it
 * first, but prefers peers with credit.
 */
function costOf(request: BlockRequest, { isSeeding, pieceLength }: RequestChoice): number {
  const { peer, begin, waitedMs, copiesSent, neighbours } = request;
  if (waitedMs > STARVED_MS) return -waitedMs;
  const debt = (peer.uploadedBytes - peer.downloadedBytes) / pieceLength;
  const forSeed = copiesSent + (peer.priority > 0 ? 0 : NO_CREDIT_COPIES) - (0.9 * begin) / pieceLength;
  // A debt of less than one piece is free, so that a newcomer gets something to trade.
  // Neighbours cost extra, or an attacker would collect that piece with each of its identities.
  return (isSeeding ? forSeed : debt < 1 ? 0 : debt) + neighbours;
}

/**
 * Skep's own policy. Under an upload limit, a leech serves the peer that owes it least, and a seed the piece that
 * it has sent least. Without a limit, the node takes the requests in order, but holds back those that would delay
 * a seed's first copy. A request that has waited for 15 s is no longer held back.
 */
export const defaultBlockPolicy: BlockPolicy = {
  pickRequest(choice) {
    const { requests, isLimited } = choice;
    if (!isLimited)
      return requests.find(({ slowsFirstCopy, waitedMs }) => !slowsFirstCopy || waitedMs >= STARVED_MS);
    return requests.reduce((best, each) => (costOf(each, choice) < costOf(best, choice) ? each : best));
  },
  suggestPieces: ({ unsent }) => unsent(),
};
