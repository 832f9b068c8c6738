import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Copies a folder that a running node writes to. Unlike `cp`, it skips entries that disappear meanwhile, such as
 * the temporary file of an atomic write.
 */
export function copyLiveFolder(from: string, to: string): void {
  const entries = readdirSync(from, { withFileTypes: true });
  mkdirSync(to, { recursive: true });
  for (const entry of entries) {
    try {
      (entry.isDirectory() ? copyLiveFolder : copyFileSync)(join(from, entry.name), join(to, entry.name));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}
