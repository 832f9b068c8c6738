/**
 * Limits the memory of pieces that are being fetched or stored, over all torrents of a node. A limit per torrent
 * is not enough, because a peer can fill each one by withholding the last block of every piece.
 */

/** A torrent may hold three times as much as remains free. A stalled torrent therefore leaves room for others. */
const FREE_FACTOR = 3;
/** Only a torrent's first pieces may use this fraction of the memory. */
const RESERVE = 1 / 9;
const FIRST_PIECES = 2;

interface Holder {
  readonly bufferedPieces: number;
  readonly bufferedBytes: number;
  /** Abandons a piece that no peer is sending. Returns false if there is none. */
  evictIdle(): boolean;
}

export class PieceBudget {
  readonly #holders = new Set<Holder>();
  readonly #maxBytes: number;

  /** The last piece that starts may exceed `maxBytes`, so that pieces of any size can be fetched. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Whether `holder` may start another piece. Its first pieces may take the place of other torrents' idle pieces.
   * Its memory counts until `forget`.
   */
  makeRoomFor(holder: Holder): boolean {
    this.#holders.add(holder);
    let usedBytes = 0;
    for (const { bufferedBytes } of this.#holders) usedBytes += bufferedBytes;
    const freeBytes = this.#maxBytes - this.#maxBytes * RESERVE - usedBytes;
    if (holder.bufferedBytes < FREE_FACTOR * freeBytes) return true;
    if (holder.bufferedPieces >= FIRST_PIECES) return false;
    for (const other of this.#holders) {
      if (other === holder) continue;
      const beforeBytes = other.bufferedBytes;
      while (usedBytes - beforeBytes + other.bufferedBytes >= this.#maxBytes && other.evictIdle());
      usedBytes -= beforeBytes - other.bufferedBytes;
    }
    return usedBytes < this.#maxBytes;
  }

  forget(holder: Holder): void {
    this.#holders.delete(holder);
  }
}
