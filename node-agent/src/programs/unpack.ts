/** Writes the files of a group to the node's disk. */
import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';

/** Rejects if the pack is not the one with the SHA-256 `id`, or if an entry would land outside `folder`. */
export async function unpack(pack: AsyncIterable<Uint8Array>, id: string, folder: string): Promise<void> {
  const { extract } = await import('tar');
  const hash = createHash('sha256');
  const chunks = pack[Symbol.asyncIterator]();
  const next = async () => {
    const chunk = await chunks.next();
    if (!chunk.done) hash.update(chunk.value);
    return chunk;
  };
  await mkdir(folder, { recursive: true });
  try {
    const input = { [Symbol.asyncIterator]: () => ({ next }) };
    // The default ratio would refuse a large file of zeros.
    await extract({ input, cwd: folder, strict: true, noMtime: true, maxDecompressionRatio: Infinity });
    // The last entry may come before the last byte.
    while (!(await next()).done);
  } finally {
    void chunks.return?.().catch(() => undefined);
  }
  if (hash.digest('hex') !== id) throw new Error('the download has the wrong SHA-256');
}
