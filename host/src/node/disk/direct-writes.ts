/**
 * Writes past the page cache with O_DIRECT. Filling the cache is the largest cost of a fast download, and it is
 * wasted on data that nobody reads soon. The cache is still better for a slow disk, because it sorts and merges writes.
 */
import { constants, openSync, write } from 'node:fs';
import { isPageAligned, PAGE_BYTES } from '../buffers.ts';
import type { OpenFile } from './open-files.ts';
import { SlowDisk } from './slow-disk.ts';

/** Each direct write waits for the disk, which costs more than the cache does for a smaller piece. */
const MIN_BYTES = 128 * 2 ** 10;

export class DirectWrites {
  readonly #disk = new SlowDisk();
  /** When the latest write ended. The next one in the queue has had the disk since then. */
  #endedMs = 0;

  /** Whether `write` is worth a try. Only files on a local disk of Linux have `blocking`. */
  accepts(file: OpenFile, bytes: Uint8Array, position: number): boolean {
    const isAligned = position % PAGE_BYTES === 0 && bytes.length % PAGE_BYTES === 0 && isPageAligned(bytes);
    if (!isAligned || bytes.length < MIN_BYTES || file.blocking === undefined) return false;
    if (this.#disk.isSlow(performance.now())) return false;
    file.direct ??= openDirect(file.fd);
    return file.direct.isUsable;
  }

  /**
   * Resolves with false if the bytes must be written in the usual way, because the file system refused or wrote only
   * a part. Rejects with the system's error.
   */
  write({ direct }: OpenFile, bytes: Uint8Array, position: number): Promise<boolean> {
    const startMs = performance.now();
    return new Promise((resolve, reject) => {
      write(direct!.fd!, bytes, 0, bytes.length, position, (error, written) => {
        const nowMs = performance.now();
        this.#disk.note(bytes.length, Math.max(startMs, this.#endedMs), nowMs);
        this.#endedMs = nowMs;
        if (error?.code === 'EINVAL') direct!.isUsable = false;
        else if (error !== null) return reject(error);
        resolve(written === bytes.length);
      });
    });
  }
}

/** Opens the same file again, even if its path has changed. */
function openDirect(fd: number): NonNullable<OpenFile['direct']> {
  try {
    return { fd: openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_DIRECT), isUsable: true };
  } catch {
    return { isUsable: false };
  }
}
