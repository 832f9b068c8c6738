/** Flushes directories, so that new directory entries survive power loss. */
import { join } from 'node:path';
import * as fs from './fs.ts';

/** Flushes every directory from `root` down to each file. */
export async function syncDirectories(
  root: string,
  files: Iterable<{ readonly path: string }>,
): Promise<void> {
  const directories = new Set<string>();
  for (const { path } of files) {
    const names = path.split('/').slice(0, -1);
    for (let depth = 0; depth <= names.length; depth++) directories.add(join(root, ...names.slice(0, depth)));
  }
  for (const directory of directories) await syncDirectory(directory);
}

/** Does nothing on Windows, which cannot flush directories. */
export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await fs.open(directory, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
