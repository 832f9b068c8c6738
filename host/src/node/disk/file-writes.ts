/** Writes byte ranges of open files. */
import { fstat, fstatSync, write, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Protection } from '../../host.ts';
import type { DirectWrites } from './direct-writes.ts';
import { readAt } from './file-reads.ts';
import type { OpenFile } from './open-files.ts';

/** Larger writes cost Linux more processor time for each byte. */
const WRITE_BYTES = 256 * 2 ** 10;

const writeAt = promisify(write);

/**
 * Bypasses the page cache if `direct` is given and able to. Rejects with the system's error, or with ENOENT if the
 * file was deleted, which would lose the bytes.
 */
export async function writeFully(
  file: OpenFile,
  bytes: Uint8Array,
  position: number,
  direct?: DirectWrites,
): Promise<void> {
  const { fd, blocking } = file;
  const io = blocking?.allows(bytes.length) ? blocking : undefined;
  const links = io
    ? fstatSync(fd).nlink
    : new Promise((resolve) => fstat(fd, (_, stat) => resolve(stat?.nlink)));
  const isWritten = direct?.accepts(file, bytes, position) && (await direct.write(file, bytes, position));
  for (let done = 0; !isWritten && done < bytes.length; ) {
    const length = Math.min(WRITE_BYTES, bytes.length - done);
    const range = [fd, bytes, done, length, position + done] as const;
    done += io ? io.run(length, () => writeSync(...range)) : (await writeAt(...range)).bytesWritten;
  }
  if ((await links) === 0) throw failure('ENOENT', 'the file was deleted');
}

/** Rejects with EEXIST if writing `bytes` would change protected data. */
export async function checkProtected(
  { fd }: OpenFile,
  bytes: Uint8Array,
  position: number,
  protection: Protection,
): Promise<void> {
  const present = new Uint8Array(bytes.length);
  let got: number;
  try {
    got = (await readAt(fd, present, 0, present.length, position)).bytesRead;
  } catch (error) {
    // Unreadable data is already lost, so it may be overwritten.
    if (protection === 'data' && (error as NodeJS.ErrnoException).code === 'EIO') return;
    throw error;
  }
  const isSame = got === bytes.length && Buffer.compare(present, bytes) === 0;
  if (isSame || (protection === 'data' && hasOnlyPartOf(bytes, present))) return;
  throw failure('EEXIST', 'the existing file has different content');
}

export function isZero(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes, new Uint8Array(bytes.length)) === 0;
}

/** Whether each byte of `present` is zero or matches `bytes`. */
function hasOnlyPartOf(bytes: Uint8Array, present: Uint8Array): boolean {
  return isZero(present) || present.every((byte, index) => byte === 0 || byte === bytes[index]);
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
