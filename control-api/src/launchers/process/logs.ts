/** Keeps a machine's log from filling the disk. The agent writes in append mode, so truncation is safe. */
import {
  closeSync,
  copyFileSync,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  statSync,
  truncateSync,
} from 'node:fs';

const MAX_BYTES = 16 * 1024 * 1024;

/** If the log is too large, copies it over `<path>.1` and truncates it. */
export function rotateLog(path: string): void {
  try {
    if (statSync(path).size <= MAX_BYTES) return;
    copyFileSync(path, `${path}.1`);
    truncateSync(path);
  } catch {
    // A failed rotation is not fatal. The next check retries it.
  }
}

/** The last bytes of a log, including the part that `rotateLog` has moved. */
export function tailOfLog(path: string, tailBytes: number): string {
  const newer = tailOf(path, tailBytes);
  return Buffer.concat([tailOf(`${path}.1`, tailBytes - newer.length), newer]).toString();
}

function tailOf(path: string, tailBytes: number): Buffer {
  if (!existsSync(path)) return Buffer.alloc(0);
  const file = openSync(path, 'r');
  try {
    const { size } = fstatSync(file);
    const tail = Buffer.alloc(Math.min(size, tailBytes));
    return tail.subarray(0, readSync(file, tail, 0, tail.length, size - tail.length));
  } finally {
    closeSync(file);
  }
}
