/**
 * Limits the memory of pieces that are being fetched or stored, over all torrents of a node. A limit per torrent
 * is not enough, because a peer can fill each one by withholding the last block of every piece.
 */

const MAX_TOTAL_BYTES = 192 * 2 ** 20;
/** A torrent may hold twice as much as remains free. A stalled torrent therefore leaves room for others. */
const FREE_FACTOR = 2;

interface Holder {
  readonly bufferedBytes: number;
}

export class PieceBudget {
  readonly #holders = new Set<Holder>();

  /** Whether `holder` may start another piece. Its memory counts until `forget`. */
  hasRoomFor(holder: Holder): boolean {
    this.#holders.add(holder);
    let freeBytes = MAX_TOTAL_BYTES;
    for (const { bufferedBytes } of this.#holders) freeBytes -= bufferedBytes;
    return holder.bufferedBytes < FREE_FACTOR * freeBytes;
  }

  forget(holder: Holder): void {
    this.#holders.delete(holder);
  }
}
