/** Keeps a machine's log from filling the disk. The agent writes in append mode, so truncation is safe. */
import { copyFileSync, statSync, truncateSync } from 'node:fs';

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
