/** A piece buffer that stores the received blocks as extents. */
import type { PieceBuffer } from '@skep/host';
import type { Extent } from './extent.ts';
import { ExtentMap } from './extent-map.ts';

const empty = new ExtentMap();

export class SimPiece implements PieceBuffer {
  readonly length: number;
  #arrived: ExtentMap | undefined;
  #isReleased = false;

  constructor(length: number) {
    this.length = length;
  }

  release(): void {
    this.#isReleased = true;
    this.#arrived = undefined;
  }

  /** Stores an extent. Does nothing after `release`. */
  put(offset: number, extent: Extent): void {
    if (this.#isReleased) return;
    this.#arrived ??= new ExtentMap();
    this.#arrived.write(offset, extent);
  }

  /** Returns the whole piece, with zeros in place of missing data. */
  extent(): Extent {
    return (this.#arrived ?? empty).read(0, this.length);
  }
}
