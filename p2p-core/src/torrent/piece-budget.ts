/**
 * Limits the memory of pieces that are being fetched or stored, over all torrents of a node. A limit per torrent
 * is not enough, because a peer can fill each one by withholding the last block of every piece.
 */

const SHARED_BYTES = 144 * 2 ** 20;
/** A torrent may hold twice as much as remains free. A stalled torrent therefore leaves room for others. */
const FREE_FACTOR = 2;
/** A torrent's first pieces may also use a reserve, up to this total. */
const MAX_TOTAL_BYTES = 192 * 2 ** 20;
const FIRST_PIECES = 2;

interface Holder {
  readonly bufferedPieces: number;
  readonly bufferedBytes: number;
  /** Abandons a piece that no peer is sending. Returns false if there is none. */
  evictIdle(): boolean;
}

export class PieceBudget {
  readonly #holders = new Set<Holder>();

  /**
   * Whether `holder` may start another piece. Its first pieces may take the place of other torrents' idle pieces.
   * Its memory counts until `forget`.
   */
  makeRoomFor(holder: Holder): boolean {
    this.#holders.add(holder);
    let usedBytes = 0;
    for (const { bufferedBytes } of this.#holders) usedBytes += bufferedBytes;
    if (holder.bufferedBytes < FREE_FACTOR * (SHARED_BYTES - usedBytes)) return true;
    if (holder.bufferedPieces >= FIRST_PIECES) return false;
    for (const other of this.#holders) {
      if (other === holder) continue;
      const beforeBytes = other.bufferedBytes;
      while (usedBytes - beforeBytes + other.bufferedBytes >= MAX_TOTAL_BYTES && other.evictIdle());
      usedBytes -= beforeBytes - other.bufferedBytes;
    }
    return usedBytes < MAX_TOTAL_BYTES;
  }

  forget(holder: Holder): void {
    this.#holders.delete(holder);
  }
}
