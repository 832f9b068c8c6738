/** Keeps one copy of the files that many nodes need. Each node gets an overlay, so its changes stay its own. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, rename, rm, symlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { KeyedQueue } from '@skep/host/timing';
import { giveTo, runTool } from '../computer/tools.ts';
import type { NodeAccess } from '../programs/programs.ts';

/** Makes the files that `packs` name appear in `folder`. It calls `download` only if no other node has them yet. */
export type ShareFiles = (
  packs: readonly string[],
  folder: string,
  download: (folder: string) => Promise<void>,
) => Promise<void>;

const downloads = new KeyedQueue();
const remove = (path: string) => rm(path, { recursive: true, force: true });

/**
 * The shared copies lie in this process's working directory. If `user` is set, that user owns the files. Where the
 * file system allows no overlay, the node gets its own copy, and `onCopy` gets the reason.
 */
export function fileSharer(
  access: NodeAccess,
  user: string | undefined,
  onCopy: (reason: unknown) => void,
): ShareFiles {
  async function mountOverlay(original: string, folder: string): Promise<void> {
    const layers = `${folder}.overlay`;
    await remove(layers);
    for (const each of [folder, `${layers}/upper`, `${layers}/work`]) await mkdir(each, { recursive: true });
    if (user !== undefined) await giveTo(user, `${layers}/upper`);
    // The original's path may have a comma or a colon, which would split the options.
    await symlink(original, `${layers}/lower`);
    const options = `userxattr,lowerdir=${layers}/lower,upperdir=${layers}/upper,workdir=${layers}/work`;
    try {
      await runTool([
        ...access.asAdmin(),
        'mount',
        '--no-mtab',
        '-t',
        'overlay',
        '-o',
        options,
        'files',
        folder,
      ]);
    } finally {
      // The kernel gives this folder the mode 0, so the control API could not remove it.
      await chmod(`${layers}/work/work`, 0o700).catch(() => undefined);
    }
  }

  return async (packs, folder, download) => {
    const name = createHash('sha256')
      .update(JSON.stringify([packs, user]))
      .digest('hex');
    const original = resolve(`files-${name}`);
    // If a node ends during its download, the next one begins again.
    await downloads.run(original, async () => {
      if (existsSync(original)) return;
      await remove(`${original}.part`);
      await download(`${original}.part`);
      await rename(`${original}.part`, original);
    });
    try {
      await mountOverlay(original, folder);
    } catch (error) {
      onCopy(error);
      await runTool(['cp', '--archive', '--reflink=auto', '--no-target-directory', original, folder]);
    }
  };
}
