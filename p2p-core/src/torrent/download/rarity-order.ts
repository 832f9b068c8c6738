/**
 * Keeps pieces sorted by availability, which is the number of peers that have them.
 *
 * One array holds the pieces, grouped in buckets by availability. A piece changes bucket by swapping with the
 * piece at the bucket's edge. So a `have` costs O(1), and a removal costs O(buckets). The order within a
 * bucket is random, so that the peers of a swarm do not all fetch the same piece.
 */
import type { Random } from '@skep/host';

export class RarityOrder {
  readonly #random: Random;
  readonly #pieces: Uint32Array;
  /** Position of each piece in `#pieces`, or -1 if it is absent. */
  readonly #place: Int32Array;
  readonly #availability: Uint32Array;
  /** `#ends[a]` is the end of the bucket for availability `a`. The last entry equals the number of pieces. */
  readonly #ends: number[] = [0];

  /** Starts empty; `insert` the pieces that are wanted. */
  constructor(random: Random, pieceCount: number) {
    this.#random = random;
    this.#pieces = new Uint32Array(pieceCount);
    this.#place = new Int32Array(pieceCount).fill(-1);
    this.#availability = new Uint32Array(pieceCount);
  }

  get size(): number {
    return this.#ends.at(-1)!;
  }

  has(piece: number): boolean {
    return this.#place[piece]! >= 0;
  }

  availability(piece: number): number {
    return this.#availability[piece]!;
  }

  insert(piece: number): void {
    if (this.has(piece)) return;
    const own = this.#availability[piece]!;
    while (this.#ends.length <= own) this.#ends.push(this.size);
    let place = this.size;
    this.#put(piece, place);
    for (let bucket = this.#ends.length - 1; bucket > own; bucket--) {
      this.#ends[bucket]!++;
      place = this.#swap(place, this.#ends[bucket - 1]!);
    }
    this.#ends[own]!++;
    const start = own === 0 ? 0 : this.#ends[own - 1]!;
    this.#swap(place, start + Math.floor(this.#random.float() * (place - start + 1)));
  }

  delete(piece: number): void {
    let place = this.#place[piece]!;
    if (place < 0) return;
    for (let bucket = this.#availability[piece]!; bucket < this.#ends.length; bucket++) {
      place = this.#swap(place, --this.#ends[bucket]!);
    }
    this.#place[piece] = -1;
  }

  /** Records that one more peer has the piece. */
  increment(piece: number): void {
    const bucket = this.#availability[piece]!++;
    const place = this.#place[piece]!;
    if (place < 0) return;
    if (bucket + 1 === this.#ends.length) this.#ends.push(this.size);
    this.#swap(place, --this.#ends[bucket]!);
  }

  /** Records that one less peer has the piece. */
  decrement(piece: number): void {
    const bucket = this.#availability[piece]!--;
    const place = this.#place[piece]!;
    if (place < 0) return;
    this.#swap(place, this.#ends[bucket - 1]!++);
  }

  /** Returns the rarest piece that passes `accepts` and has at least `minAvailability`, if any. */
  rarest(accepts: (piece: number) => boolean, minAvailability = 0): number | undefined {
    const from = minAvailability === 0 ? 0 : (this.#ends[minAvailability - 1] ?? this.size);
    for (let place = from; place < this.size; place++) {
      const piece = this.#pieces[place]!;
      if (accepts(piece)) return piece;
    }
    return undefined;
  }

  #put(piece: number, place: number): void {
    this.#pieces[place] = piece;
    this.#place[piece] = place;
  }

  /** Swaps the pieces at two positions and returns `to`. */
  #swap(from: number, to: number): number {
    const moved = this.#pieces[from]!;
    this.#put(this.#pieces[to]!, from);
    this.#put(moved, to);
    return to;
  }
}
