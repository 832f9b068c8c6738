/** Writes the files of a group to the node's disk. */
import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';

/** Rejects if the pack is not the one with the SHA-256 `id`, or if an entry would land outside `folder`. */
export async function unpack(pack: AsyncIterable<Uint8Array>, id: string, folder: string): Promise<void> {
  const { unpackTar } = await import('modern-tar/fs');
  const hash = createHash('sha256');
  async function* hashed() {
    for await (const chunk of pack) {
      hash.update(chunk);
      yield chunk;
    }
  }
  await mkdir(folder, { recursive: true });
  // A pack has no times, so the files get the current one.
  const files = unpackTar(folder, { strict: true, map: (header) => ({ ...header, mtime: undefined }) });
  await pipeline(hashed(), createGunzip(), files);
  if (hash.digest('hex') !== id) throw new Error('the download has the wrong SHA-256');
}
