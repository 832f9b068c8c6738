/**
 * Unpacks the layers of an image into one folder. All guests of an account share these folders, and never change them.
 * https://github.com/opencontainers/image-spec/blob/main/layer.md#whiteouts
 */
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

const WHITEOUT = '.wh.';
const OPAQUE_FOLDER = '.wh..wh..opq';

/** A Docker volume. A container's changes cannot be in the guest's own files, because those are an overlay already. */
const IMAGES = '/var/lib/emulated-docker';

/** Returns the folder with the files of these layers. It downloads only those that no guest has unpacked yet. */
export async function unpack(
  digests: readonly string[],
  download: (digest: string) => Promise<AsyncIterable<Uint8Array>>,
): Promise<string> {
  // The guests of a group pull at the same time. The lock ends with this process.
  const lock = spawn('flock', [IMAGES, 'sh', '-c', 'echo locked; cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(lock.stdout, 'data');
  let below: string | undefined;
  for (const digest of digests) {
    const folder = join(IMAGES, hash('sha256', `${below} ${digest}`));
    if (!existsSync(folder)) {
      // The draft of a guest that died may still be there.
      const draft = `${folder}-draft`;
      remove(draft);
      if (below !== undefined) execFileSync('cp', ['--archive', '--link', below, draft]);
      await applyLayer(await download(digest), draft);
      renameSync(draft, folder);
    }
    below = folder;
  }
  lock.stdin.end();
  return below!;
}

/** Returns a new folder with the files of an image, which a container may change. */
export function mountCopy(image: string): string {
  const own = mkdtempSync(join(IMAGES, 'container-'));
  const [upper, work, root] = ['upper', 'work', 'root'].map((name) => join(own, name)) as [
    string,
    string,
    string,
  ];
  for (const folder of [upper, work, root]) mkdirSync(folder);
  const options = `lowerdir=${image},upperdir=${upper},workdir=${work}`;
  execFileSync('mount', ['--types', 'overlay', '--options', options, 'overlay', root]);
  return root;
}

/** Adds a layer, which is a .tar.gz file, to the files in `root`. */
async function applyLayer(layer: AsyncIterable<Uint8Array>, root: string): Promise<void> {
  mkdirSync(root, { recursive: true });
  const unpacked = mkdtempSync(`${root}-layer-`);
  const tar = spawn('tar', ['--extract', '--gzip', '--numeric-owner', '--directory', unpacked], {
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const [[status]] = await Promise.all([once(tar, 'exit'), pipeline(layer, tar.stdin)]);
  if (status !== 0) throw new Error(`tar exited with ${status}`);
  merge(unpacked, root);
  remove(unpacked);
}

function merge(upper: string, lower: string): void {
  const names = readdirSync(upper);
  if (names.includes(OPAQUE_FOLDER)) for (const name of readdirSync(lower)) remove(join(lower, name));
  for (const name of names) {
    if (name.startsWith(WHITEOUT)) {
      remove(join(lower, name.slice(WHITEOUT.length)));
      continue;
    }
    const [source, target] = [join(upper, name), join(lower, name)];
    const stat = lstatSync(source);
    const areFolders = stat.isDirectory() && lstatSync(target, { throwIfNoEntry: false })?.isDirectory();
    if (areFolders) {
      merge(source, target);
      chownSync(target, stat.uid, stat.gid);
      chmodSync(target, stat.mode);
    } else {
      remove(target);
      renameSync(source, target);
    }
  }
}

function remove(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
