/** Keeps the files of a group until a node needs them. Many nodes can share one copy through overlays, which keep their changes apart. */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, rename, rm, symlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { KeyedQueue } from '@skep/host/timing';
import { giveTo, runTool } from '../computer/tools.ts';
import type { NodeAccess } from '../programs/programs.ts';

/**
 * Downloads the files that `packs` name to a place that no program sees, unless another node has done so. Resolves with a function that
 * makes them appear in a folder, in the place of its earlier content.
 */
export type StageFiles = (
  packs: readonly string[],
  download: (folder: string) => Promise<void>,
) => Promise<(folder: string) => Promise<void>>;

const downloads = new KeyedQueue();
const remove = (path: string) => rm(path, { recursive: true, force: true });

/** For a node with a copy of its own. `staging` must be on the same file system as the final folder. */
export function ownFiles(staging: string): StageFiles {
  return async (_, download) => {
    await remove(staging);
    await download(staging);
    return async (folder) => {
      // The user of an image may own files in the old copy. The agent can then only move them aside.
      await remove(folder).catch(() => rename(folder, `${folder}.${randomUUID()}`));
      await rename(staging, folder);
    };
  };
}

/**
 * The shared copies lie in this process's working directory. If `user` is set, that user owns the files. Where the
 * file system allows no overlay, the node gets its own copy, and `onCopy` gets the reason.
 */
export function fileSharer(
  access: NodeAccess,
  user: string | undefined,
  onCopy: (reason: unknown) => void,
): StageFiles {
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

  return async (packs, download) => {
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
    return async (folder) => {
      await remove(folder).catch(() => undefined);
      try {
        await mountOverlay(original, folder);
      } catch (error) {
        onCopy(error);
        await runTool(['cp', '--archive', '--reflink=auto', '--no-target-directory', original, folder]);
      }
    };
  };
}
