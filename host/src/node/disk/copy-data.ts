/** Copies files after a disk error. */
import type { FileHandle } from 'node:fs/promises';
import * as fs from './fs.ts';

const PART_BYTES = 2 ** 20;
const PAGE_BYTES = 4_096;
const zeros = new Uint8Array(PART_BYTES);

/**
 * Copies `from` to the new file `to` and flushes it with `sync`. Unreadable pages become zeros. Avoids
 * `copyFile`, which may clone the blocks on disk and miss data that exists only in the page cache.
 */
export async function copyData(from: string, to: string, sync: (fd: number) => Promise<void>): Promise<void> {
  const source = await fs.open(from, 'r');
  try {
    const { size, mode } = await source.stat();
    const target = await fs.open(to, 'wx', mode);
    try {
      const part = new Uint8Array(PART_BYTES);
      for (let at = 0; at < size; at += part.length) {
        const length = await readReadable(source, part.subarray(0, Math.min(part.length, size - at)), at);
        const isHole = Buffer.compare(part.subarray(0, length), zeros.subarray(0, length)) === 0;
        if (!isHole) await writeAll(target, part, length, at);
      }
      await target.truncate(size);
      await target.chmod(mode & 0o7777);
      await sync(target.fd);
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

/** Reads into `buffer`, filling unreadable pages with zeros. Returns the number of bytes read. */
async function readReadable(file: FileHandle, buffer: Uint8Array, position: number): Promise<number> {
  try {
    return (await file.read(buffer, 0, buffer.length, position)).bytesRead;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error;
    if (buffer.length <= PAGE_BYTES) return buffer.fill(0).length;
  }
  for (let at = 0; at < buffer.length; at += PAGE_BYTES)
    await readReadable(file, buffer.subarray(at, at + PAGE_BYTES), position + at);
  return buffer.length;
}

async function writeAll(
  file: FileHandle,
  bytes: Uint8Array,
  length: number,
  position: number,
): Promise<void> {
  for (let at = 0; at < length; )
    at += (await file.write(bytes, at, length - at, position + at)).bytesWritten;
}
