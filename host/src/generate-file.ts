/** Pseudo-random files. Machines that know the same seed create the same file without a transfer. */
import type { Host } from './host.ts';

export interface GenerateFileOptions {
  readonly path: string;
  readonly seed: string;
  readonly lengthBytes: number;
  /** Receives the number of bytes on disk. */
  readonly onProgress?: (haveBytes: number) => void;
  readonly signal: AbortSignal;
}

const CHUNK_BYTES = 1024 * 1024;

/**
 * Writes a file whose bytes depend only on the seed. If the file exists, continues at its end. Rejects with
 * HostError, or with the signal's reason.
 */
export async function generateFile(
  { files, compute }: Pick<Host, 'files' | 'compute'>,
  { path, seed, lengthBytes, onProgress, signal }: GenerateFileOptions,
): Promise<void> {
  await files.makeDirectory(path.slice(0, path.lastIndexOf('/')));
  let haveBytes = (await files.stat(path))?.sizeBytes ?? 0;
  while (haveBytes < lengthBytes) {
    signal.throwIfAborted();
    const start = haveBytes - (haveBytes % CHUNK_BYTES);
    const key = compute.hash('sha256', new TextEncoder().encode(`${seed}/${start}`));
    const bytes = chunkOf(key).subarray(haveBytes - start, lengthBytes - start);
    haveBytes += bytes.length;
    await files.append(path, bytes);
    onProgress?.(haveBytes);
  }
}

/** Expands a key with the generator sfc32 from Chris Doty-Humphrey's PractRand. */
function chunkOf(key: Uint8Array): Uint8Array {
  const state = new DataView(key.buffer, key.byteOffset);
  let [a, b, c, counter] = [state.getInt32(0), state.getInt32(4), state.getInt32(8), state.getInt32(12)];
  const chunk = new DataView(new ArrayBuffer(CHUNK_BYTES));
  for (let offset = 0; offset < CHUNK_BYTES; offset += 4) {
    const word = (a + b + counter) | 0;
    counter = (counter + 1) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = (((c << 21) | (c >>> 11)) + word) | 0;
    chunk.setInt32(offset, word, true);
  }
  return new Uint8Array(chunk.buffer);
}
