/**
 * Unpacks the layers of an image into one folder.
 * https://github.com/opencontainers/image-spec/blob/main/layer.md#whiteouts
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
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

/** Adds a layer, which is a .tar.gz file, to the files in `root`. */
export async function applyLayer(layer: AsyncIterable<Uint8Array>, root: string): Promise<void> {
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
