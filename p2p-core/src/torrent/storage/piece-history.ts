/**
 * Remembers how Skep came to know each piece. A file's identity does not reveal edits that were made while Skep was
 * writing to it, so the final check of a download hashes the pieces that such an edit could have hit.
 */
import type { Bitfield } from '../bitfield.ts';
import { type FilePlace, piecesOf } from './file-places.ts';

export class PieceHistory {
  /** Pieces whose validity is known, from hashing or from the resume state. */
  readonly judged: Set<number>;
  /** Pieces that this run wrote. */
  readonly stored = new Set<number>();
  /** Pieces that are assumed to be valid, and have not been hashed since. */
  readonly #trusted: Set<number>;
  /** Pieces that Skep wrote, or was writing, since the last scan. */
  #written = new Set<number>();
  #hasPassedFinalCheck = false;

  /** `known` pieces come from the resume state. The caller hashes the `unverified` pieces. */
  constructor(known: readonly number[], unverified: readonly number[]) {
    this.judged = new Set([...known, ...unverified]);
    this.#trusted = new Set(known);
  }

  get needsFinalCheck(): boolean {
    return this.stored.size > 0 && !this.#hasPassedFinalCheck;
  }

  notePassedFinalCheck(): void {
    this.#hasPassedFinalCheck = true;
  }

  noteWriting(piece: number): void {
    this.#written.add(piece);
  }

  noteHashed(piece: number): void {
    this.#trusted.delete(piece);
    this.judged.add(piece);
  }

  /** Skep has changed the piece's file in a way that could hide another program's edit. */
  noteUnchecked(piece: number): void {
    this.#trusted.add(piece);
  }

  /** Starts a scan. The result tells whether Skep has written a piece since the previous scan started. */
  startScan(): (piece: number) => boolean {
    const earlier = this.#written;
    const later = new Set<number>();
    this.#written = later;
    return (piece) => earlier.has(piece) || later.has(piece);
  }

  /** Returns this share of the pieces that this run wrote. Other programs had the most time to edit the oldest. */
  oldestStored(share: number): number[] {
    return [...this.stored].slice(0, Math.ceil(share * this.stored.size));
  }

  /** Returns the pieces for the final check: the trusted ones, and the older ones in files that Skep wrote to. */
  olderPieces(files: readonly FilePlace[], have: Bitfield): number[] {
    const isStored = (piece: number) => this.stored.has(piece);
    const beside = files
      .map(piecesOf)
      .filter((pieces) => pieces.some(isStored))
      .flatMap((pieces) => pieces.filter((piece) => have.has(piece) && !isStored(piece)));
    return [...this.#trusted, ...beside];
  }
}
