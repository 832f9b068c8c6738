/** Verifies a torrent's pieces on disk. */

import { type Content, type Host, HostError } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { pieceHashAt, type TorrentInfo } from '../../metainfo/index.ts';

/** Typical costs of hashing from the disk itself. */
const DISK_BYTES_PER_MS = 200e3;
const DISK_MS_PER_FILE = 0.2;

export class PieceHasher {
  readonly #parts: { readonly host: Host; readonly content: Content };
  readonly #info: TorrentInfo;
  readonly #isPresent: (piece: number) => boolean;
  /** Cached SHA-1 of `length` zero bytes. */
  #zeros: { readonly length: number; readonly digest: Uint8Array } | undefined;
  /** The first error from reading an existing file. */
  readError: HostError | undefined;

  /** `isPresent` returns whether all files of a piece have their full length. */
  constructor(
    parts: { readonly host: Host; readonly content: Content },
    info: TorrentInfo,
    isPresent: (piece: number) => boolean,
  ) {
    this.#parts = parts;
    this.#info = info;
    this.#isPresent = isPresent;
  }

  /** Estimated time to hash an average piece without the page cache. */
  get diskMsPerPiece(): number {
    const { length, files, pieceCount } = this.#info;
    return (length / DISK_BYTES_PER_MS + files.length * DISK_MS_PER_FILE) / pieceCount;
  }

  /** Calls `onHashed` for each piece, in any order. For `source`, see `Content.hashRange`. */
  async hashEach(
    indices: readonly number[],
    isCancelled: () => boolean,
    onHashed: (index: number, isValid: boolean) => void,
    source: 'memory' | 'disk' = 'memory',
  ): Promise<void> {
    let next = 0;
    const work = async () => {
      while (next < indices.length && !isCancelled()) {
        const index = indices[next++]!;
        onHashed(index, await this.#isValid(index, source));
      }
    };
    await Promise.all(Array.from({ length: Math.max(1, this.#parts.host.compute.parallelism) }, work));
  }

  /** Whether these bytes of the torrent are zeros. Rejects with HostError if they cannot be read. */
  async isZero(offset: number, length: number): Promise<boolean> {
    const { host, content } = this.#parts;
    const digest = await content.hashRange(offset, length, 'sha1');
    if (this.#zeros?.length !== length)
      this.#zeros = { length, digest: host.compute.hash('sha1', new Uint8Array(length)) };
    return equalBytes(digest, this.#zeros.digest);
  }

  /** Returns the pieces whose hashes match. */
  async validPieces(
    indices: readonly number[],
    isCancelled: () => boolean,
    source: 'memory' | 'disk' = 'memory',
  ): Promise<number[]> {
    const valid: number[] = [];
    const onHashed = (index: number, isValid: boolean): void => void (isValid && valid.push(index));
    await this.hashEach(indices, isCancelled, onHashed, source);
    return valid;
  }

  /** An unreadable piece counts as invalid. */
  async #isValid(index: number, source: 'memory' | 'disk'): Promise<boolean> {
    try {
      const { algorithm, digest, length } = pieceHashAt(this.#info, index);
      const offset = index * this.#info.pieceLength;
      return equalBytes(await this.#parts.content.hashRange(offset, length, algorithm, source), digest);
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      // A read past the end of a short file is not a disk failure.
      if (
        ['permission', 'unsafe-path'].includes(error.code) ||
        (error.code === 'io' && this.#isPresent(index))
      )
        this.readError ??= error;
      return false;
    }
  }
}
