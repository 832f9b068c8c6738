/** Checks a client's files against the piece hashes, so that no result depends on what the client claims. */

import { type Content, type Host, HostError } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import { createMetainfo, pieceHashAt, type TorrentInfo } from '@skep/p2p-core/metainfo';

const BATCH_SIZE = 4;

/** Checks a scratch file, so that the Host's hashing threads do not start during a timed download. */
export async function warmUpDiskCheck(host: Host, folder: string): Promise<void> {
  const path = `${folder}/warm-up`;
  await host.files.writeAtomic(path, new Uint8Array(2 ** 18));
  const { info } = await createMetainfo(host, path, {});
  await new DiskCheck(host, info, folder).isComplete();
  await host.files.remove(path);
}

export class DiskCheck {
  /** Size of the pieces found so far. It lags behind the download until that is complete. */
  verifiedBytes = 0;
  readonly #host: Host;
  readonly #info: TorrentInfo;
  readonly #folder: string;
  readonly #missing: number[];

  constructor(host: Host, info: TorrentInfo, folder: string) {
    this.#host = host;
    this.#info = info;
    this.#folder = folder;
    this.#missing = [...Array(info.pieceCount).keys()];
  }

  /**
   * Looks for missing pieces until a whole batch is absent. That is cheap enough to poll, and it keeps up with
   * the download, so little is left to hash at the end.
   */
  isComplete(): Promise<boolean> {
    return this.#read(async (content) => {
      while (this.#missing.length > 0) {
        const batch = this.#missing.slice(0, BATCH_SIZE);
        const found = await Promise.all(batch.map((piece) => this.#verify(content, piece)));
        this.#missing.splice(0, BATCH_SIZE);
        this.#missing.push(...batch.filter((_, at) => !found[at]));
        if (!found.includes(true)) return false;
      }
      return true;
    });
  }

  async #verify(content: Content, piece: number): Promise<boolean> {
    const { algorithm, digest, length } = pieceHashAt(this.#info, piece);
    const hash = await content.hashRange(piece * this.#info.pieceLength, length, algorithm).catch((error) => {
      if (error instanceof HostError && error.code === 'not-found') return new Uint8Array();
      throw error;
    });
    const matches = equalBytes(hash, digest);
    if (matches) this.verifiedBytes += length;
    return matches;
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
