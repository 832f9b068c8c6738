/** Replaces files with copies, and cleans up after a process that was killed while copying. */
import { createHash, randomBytes } from 'node:crypto';
import { basename, join } from 'node:path';
import { HostError } from '../../host.ts';
import { hostErrorFrom } from '../errors.ts';
import { copyData } from './copy-data.ts';
import * as fs from './fs.ts';
import { enterParent, folderOf } from './paths.ts';

/** Marks the temporary copies of this process. A PID would not do, because containers reuse it. */
const processTag = randomBytes(8).toString('hex');
let copyCount = 0;

/** Ties a temporary copy to its file, because downloads of other torrents may share the folder. */
function copyPrefix(path: string): string {
  return `.skep-${createHash('sha256').update(path).digest('hex').slice(0, 16)}`;
}

/**
 * Removes the temporary copies of `files` that killed processes left in `replaceByCopy`. No other process may
 * be writing to these files. Never rejects.
 */
export async function removeStaleCopies(
  root: string,
  files: readonly { readonly path: string }[],
): Promise<void> {
  for (const paths of Map.groupBy(
    files.map(({ path }) => path),
    folderOf,
  ).values()) {
    try {
      const directory = await enterParent(root, paths[0]!, 'read', new Map());
      const copies = (await fs.readdir(directory)).filter(({ name }) => name.startsWith('.skep-'));
      if (copies.length === 0) continue;
      const names = new Set(paths.map((path) => basename(path)));
      const prefixes = new Set(paths.map(copyPrefix));
      for (const { name } of copies) {
        const [, prefix = '', tag] = /^(\.skep-\w+)-(\w+)-\d+$/.exec(name) ?? [];
        if (prefixes.has(prefix) && tag !== processTag && !names.has(name))
          await fs.rm(join(directory, name));
      }
    } catch {
      // The folder may be missing or read-only. A copy that stays does not harm the download.
    }
  }
}

/**
 * Replaces a file with a copy, which detaches it from other hard links. Keeps the original if `sync` fails
 * for the copy.
 */
export async function replaceByCopy(
  root: string,
  path: string,
  sync?: (fd: number) => Promise<void>,
): Promise<void> {
  let copy: string | undefined;
  try {
    const directory = await enterParent(root, path, 'read', new Map());
    const file = join(directory, path.slice(path.lastIndexOf('/') + 1));
    if (!(await fs.lstat(file)).isFile())
      throw new HostError(
        'unsafe-path',
        `${file} is a link or not a regular file. Move it, or choose another folder.`,
      );
    copy = join(directory, `${copyPrefix(path)}-${processTag}-${copyCount++}`);
    if (sync === undefined) await fs.copyFile(file, copy);
    else await copyData(file, copy, sync);
    await fs.rename(copy, file);
  } catch (error) {
    if (copy !== undefined) await fs.rm(copy).catch(() => undefined);
    throw hostErrorFrom(error, `copying ${path} in ${root}`);
  }
}
