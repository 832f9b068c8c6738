/** Flushes directories, so that new directory entries survive power loss. */
import { join } from 'node:path';
import { forEachLimit } from '../../timing/for-each-limit.ts';
import * as fs from './fs.ts';
import { folderOf } from './paths.ts';

const CONCURRENT_FLUSHES = 4;

/** Flushes every directory from `root` down to each file. */
export async function syncDirectories(
  root: string,
  files: Iterable<{ readonly path: string }>,
): Promise<void> {
  const directories = new Set<string>();
  for (const folder of new Set(Array.from(files, ({ path }) => folderOf(path)))) {
    const names = folder.split('/');
    for (let depth = 0; depth <= names.length; depth++) directories.add(join(root, ...names.slice(0, depth)));
  }
  await forEachLimit(directories, CONCURRENT_FLUSHES, syncDirectory);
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
