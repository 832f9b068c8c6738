/** Checks a client's files against the piece hashes, so that no result depends on what the client claims. */
import { equalBytes, toHex } from '@skep/p2p-core/bytes';
import { type Content, type Host, HostError } from '@skep/p2p-core/host';
import type { TorrentInfo } from '@skep/p2p-core/metainfo';

const hashBytes = 20;

export class DiskCheck {
  /** Size of the pieces found so far. It lags behind the download until that is complete. */
  verifiedBytes = 0;
  readonly #host: Host;
  readonly #info: TorrentInfo;
  readonly #folder: string;
  readonly #missing: Set<number>;

  constructor(host: Host, info: TorrentInfo, folder: string) {
    this.#host = host;
    this.#info = info;
    this.#folder = folder;
    this.#missing = new Set(Array(info.pieceCount).keys());
  }

  /** Cheap enough to poll: it skips pieces that it has found, and stops at the first one that is missing. */
  isComplete(): Promise<boolean> {
    const { pieceLength, pieceHashes, length } = this.#info;
    return this.#read(async (content) => {
      for (const piece of this.#missing) {
        const bytes = Math.min(pieceLength, length - piece * pieceLength);
        const hash = await content.hashRange(piece * pieceLength, bytes, 'sha1').catch((error) => {
          if (error instanceof HostError && error.code === 'not-found') return new Uint8Array();
          throw error;
        });
        this.#missing.delete(piece);
        if (!equalBytes(hash, pieceHashes.subarray(piece * hashBytes, (piece + 1) * hashBytes))) {
          // The piece goes to the end, so that the next call tries others first.
          this.#missing.add(piece);
          return false;
        }
        this.verifiedBytes += bytes;
      }
      return true;
    });
  }

  /** The SHA-256 of all files, in hex. */
  sha256(): Promise<string> {
    return this.#read(async (content) => toHex(await content.hashRange(0, this.#info.length, 'sha256')));
  }

  /** Opens the files each time, because a client may replace them. */
  async #read<T>(use: (content: Content) => Promise<T>): Promise<T> {
    const { files } = this.#info;
    const content = await this.#host.payload.openContent({ root: this.#folder, files, readOnly: true });
    try {
      return await use(content);
    } finally {
      await content.close();
    }
  }
}
