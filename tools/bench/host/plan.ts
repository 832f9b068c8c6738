/** The minimal transfer protocol that both variants of the benchmark implement. */

/**
 * The receiver requests a piece by its 4-byte index. The sender responds with the piece's blocks, each with a
 * BitTorrent piece header. Up to `WINDOW_PIECES` pieces can be requested but not yet stored.
 */
export interface Plan {
  readonly source: string;
  readonly target: string;
  readonly lengthBytes: number;
  /** Path of a file with the 20-byte SHA-1 of each piece. */
  readonly hashes: string;
}

export const BLOCK_BYTES = 16_384;
export const HEADER_BYTES = 13;
export const PIECE_BYTES = 2 ** 20;
export const WINDOW_PIECES = 12;

export function pieceCount(plan: Plan): number {
  return Math.ceil(plan.lengthBytes / PIECE_BYTES);
}

export function pieceLength(plan: Plan, index: number): number {
  return Math.min(PIECE_BYTES, plan.lengthBytes - index * PIECE_BYTES);
}

/** One variant of the transfer. `send` and `receive` run in separate processes. */
export interface Variant {
  /** Listens for one receiver. `done` resolves when it disconnects. */
  send(plan: Plan): Promise<{ port: number; done: Promise<void> }>;
  receive(plan: Plan, port: number): Promise<{ seconds: number }>;
}
