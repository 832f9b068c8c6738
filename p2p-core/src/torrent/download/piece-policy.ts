/** The choice of the next piece to download. See docs/explanation/engine.md#the-scheduler. */

/**
 * What a node knows when a peer can take more requests. Pieces are named by their index. The lists contain only
 * pieces that this peer can send now, and of which a block is still to be requested.
 */
export interface PieceChoice {
  readonly nowMs: number;
  /** Returns a number in [0, 1). It repeats with the seed of a simulated run. */
  readonly random: () => number;
  readonly pieceCount: number;
  /** The number of pieces that we have verified. */
  readonly haveCount: number;
  /** Whether the peer has every piece. */
  readonly isFromSeed: boolean;
  /** Whether we have verified the piece. */
  readonly has: (index: number) => boolean;
  /** The number of connected leeches that have the piece. Seeds do not count. */
  readonly availability: (index: number) => number;
  /** All pieces to choose from, in the order of the file. It costs one step per piece of the torrent. */
  readonly candidates: () => number[];
  /** The pieces that we have started. */
  readonly started: () => number[];
  /** The pieces that the peer suggests (BEP 6), because it has sent them to nobody. */
  readonly suggested: () => number[];
  /** A piece that we have not started, with the lowest availability. Ties are random. */
  readonly rarest: () => number | undefined;
}

/** The state of a download just after a piece was verified and stored. */
export interface PieceProgress extends Pick<PieceChoice, 'nowMs' | 'pieceCount' | 'haveCount' | 'has'> {
  /** That piece. */
  readonly index: number;
  /** When the node had the torrent's metadata and had checked its files. */
  readonly startedMs: number;
}

/** Decides which piece a node asks a peer for, such as the rarest one or the next one in order. */
export interface PiecePolicy {
  /**
   * Returns one of `choice.candidates()`, or undefined to ask this peer for nothing now. The node then asks again
   * within 2 s. Once every block is requested, the end game takes over.
   */
  pickPiece(choice: PieceChoice): number | undefined;
  /** Called for each piece that the node has downloaded. */
  onPiece?(progress: PieceProgress): void;
  /** Called after `onPiece` for the last piece. */
  onComplete?(progress: PieceProgress): void;
}

/** Groups pieces of similar availability: 0 peers, 1, 2 to 3, 4 to 7, and so on. */
const rarityClass = (availability: number) => 32 - Math.clz32(availability);

/**
 * Rarest first (BEP 3), with two exceptions. Started pieces come first, because only whole pieces can be passed on.
 * But a seed's upload is too valuable for a piece that leeches have. It is asked for a piece that it suggests, or for
 * a rarer one.
 */
export const defaultPiecePolicy: PiecePolicy = {
  pickPiece({ isFromSeed, availability, started, suggested, rarest }) {
    const rarity = (index: number) => rarityClass(availability(index));
    const [partial] = started().sort((a, b) => rarity(a) - rarity(b));
    if (partial !== undefined && rarity(partial) === 0) return partial;
    const [suggestion] = suggested();
    if (suggestion !== undefined) return suggestion;
    if (partial === undefined) return rarest();
    const other = isFromSeed ? rarest() : undefined;
    return other !== undefined && rarity(other) < rarity(partial) ? other : partial;
  },
};
