/**
 * Opening files below a root and nowhere else. Names come from torrents, that is from strangers, and the
 * directory may hold links that others put there.
 */
import { randomBytes } from 'node:crypto';
import { close, closeSync, constants, fstatSync, open, readlinkSync, rmSync } from 'node:fs';
import { join, sep } from 'node:path';
import { encodeFileName } from '../../bytes.ts';
import { HostError } from '../host.ts';
import { relativeTarget } from '../relative-target.ts';
import { copyData } from './copy-data.ts';
import { hostErrorFrom } from './errors.ts';
import * as fs from './fs.ts';

/** Throws unsafe-path unless `path` is relative, '/'-separated, and made of plain names. */
export function checkRelativePath(path: string): void {
  const plain = path
    .split('/')
    .every(
      (name) => name !== '' && name !== '.' && name !== '..' && !name.includes('\0') && !hasSeparator(name),
    );
  if (!plain)
    throw new HostError('unsafe-path', `${JSON.stringify(path)} could leave its directory; it is not opened`);
}

/** On Windows a name with a backslash or a colon means another place. */
function hasSeparator(name: string): boolean {
  return sep === '\\' && /[\\:]/.test(name);
}

/** Folders that were found to lie below the root, with their real paths. */
export type CheckedFolders = Map<string, { readonly directory: string; readonly checkedMs: number }>;

/** A pipe put in the place of a file would block the open without this; files do not care. */
const NON_BLOCKING = constants.O_NONBLOCK ?? 0;
const READ = constants.O_RDONLY | NON_BLOCKING;

/** A folder is checked again after this time, since somebody may put a link in its place. */
const CHECK_MS = 1_000;

/** `update` writes to a file that must exist, `create` and `create-executable` make one that must not, `write` does either. */
export type OpenMode = 'read' | 'update' | 'create' | 'create-executable' | 'write';

const WRITE_FLAGS = {
  update: constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  'create-executable': constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  write: constants.O_RDWR | constants.O_CREAT,
} as const;

/**
 * Opens the regular file `path` below `root` and gives its descriptor. `create` and `write` also make the folders on the
 * way; the root is never made. Links that lead out of the root are refused with unsafe-path.
 *
 * `followsLinks` also opens what links lead to elsewhere. It is for content that its owner shares, and that is only read.
 */
export async function openBelow(
  root: string,
  path: string,
  mode: OpenMode,
  checked: CheckedFolders = new Map(),
  followsLinks = false,
): Promise<number> {
  try {
    if (followsLinks) return await openRegular(join(root, path), READ);
    const wasChecked = checked.has(folderOf(path));
    try {
      return await openInside(root, path, mode, checked);
    } catch (error) {
      // The folder may have been removed since it was checked.
      if (!wasChecked || hostErrorFrom(error, '').code !== 'not-found') throw error;
      checked.delete(folderOf(path));
      return await openInside(root, path, mode, checked);
    }
  } catch (error) {
    throw hostErrorFrom(error, `opening ${path} in ${root}`);
  }
}

async function openInside(
  root: string,
  path: string,
  mode: OpenMode,
  checked: CheckedFolders,
): Promise<number> {
  const file = join(await enterParent(root, path, mode, checked), path.slice(path.lastIndexOf('/') + 1));
  try {
    return await openHere(file, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ELOOP') throw error;
    const target = await fs.realpath(file);
    if (!target.startsWith(prefixOf(await fs.realpath(root))))
      throw new HostError(
        'unsafe-path',
        `${file} is a link that leads out of ${root}. Remove it, or choose the folder where it leads.`,
      );
    if (mode !== 'read')
      throw new HostError(
        'unsafe-path',
        `${file} is a link. Writing through it would change ${target}. Remove the link.`,
      );
    return openHere(target, mode);
  }
}

/** Does not follow a link. */
async function openHere(file: string, mode: OpenMode): Promise<number> {
  const noFollow = constants.O_NOFOLLOW ?? 0;
  if (mode === 'read') return openRegular(file, READ | noFollow);
  const fd = await openRegular(
    file,
    WRITE_FLAGS[mode] | NON_BLOCKING | noFollow,
    mode === 'create-executable' ? 0o777 : 0o666,
  );
  requirePlace(fd, file, mode);
  return fd;
}

/**
 * After a folder was checked, somebody may have put a link in its place. Then the file is elsewhere: throws not-found, and
 * leaves no new file there. Only Linux tells where an open file is.
 */
function requirePlace(fd: number, file: string, mode: OpenMode): void {
  if (process.platform !== 'linux') return;
  const place = readlinkSync(`/proc/self/fd/${fd}`, 'buffer');
  if (place.equals(encodeFileName(file))) return;
  if (mode.startsWith('create')) rmSync(place, { force: true });
  closeSync(fd);
  throw new HostError('not-found', `the folder of ${file} was removed or replaced meanwhile; try again`);
}

const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const prefixOf = (root: string): string => (root.endsWith(sep) ? root : root + sep);

/** The real path of the folder that holds `path`, checked step by step to lie inside the root. */
async function enterParent(
  root: string,
  path: string,
  mode: OpenMode,
  checked: CheckedFolders,
): Promise<string> {
  const folder = folderOf(path);
  const known = checked.get(folder);
  if (known !== undefined && Date.now() - known.checkedMs < CHECK_MS) return known.directory;
  const realRoot = await fs.realpath(root);
  const prefix = prefixOf(realRoot);
  let directory = realRoot;
  for (const name of folder === '' ? [] : folder.split('/')) {
    const next = join(directory, name);
    const makesFolders = mode.startsWith('create') || mode === 'write';
    const isPlain = (makesFolders && (await makeOne(next))) || (await fs.lstat(next)).isDirectory();
    // A torrent may have folders 2,000 deep, so only links are resolved: that reads the whole path.
    directory = isPlain ? next : await fs.realpath(next);
    if (!directory.startsWith(prefix))
      throw new HostError(
        'unsafe-path',
        `${next} is a link that leads out of ${root}. Remove it, or choose the folder where it leads.`,
      );
  }
  checked.set(folder, { directory, checkedMs: Date.now() });
  return directory;
}

/** Gives false if there is one already, or a link to one. */
async function makeOne(directory: string): Promise<boolean> {
  try {
    await fs.mkdir(directory);
    return true;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) throw error;
    if (await isFile(directory))
      throw new HostError(
        'unsafe-path',
        `A folder is needed at ${directory}, where a file is now. Move the file, or choose another folder.`,
      );
    return false;
  }
}

async function isFile(path: string): Promise<boolean> {
  try {
    return (await fs.stat(path)).isFile();
  } catch {
    return false;
  }
}

function openRegular(file: string, flags: number, permissions = 0o666): Promise<number> {
  return new Promise((resolve, reject) => {
    open(fs.nativePath(file), flags, permissions, (error, fd) => {
      if (error !== null) return reject(error);
      if (fstatSync(fd).isFile()) return resolve(fd);
      const message = `A file is needed at ${file}, where a folder or device is now. Move it, or choose another folder.`;
      close(fd, () => reject(new HostError('unsafe-path', message)));
    });
  });
}

/**
 * Makes the symbolic link `path` below `root` to `target`, which is below it too. Rejects exists if anything but this
 * link is there already.
 */
export async function linkBelow(
  root: string,
  { path, target }: { readonly path: string; readonly target: string },
): Promise<void> {
  try {
    const directory = await enterParent(root, path, 'write', new Map());
    const link = join(directory, path.slice(path.lastIndexOf('/') + 1));
    const text = relativeTarget({ path, target });
    // Below a linked folder, `..` leads to another place than the path suggests.
    const up = text.split('/').filter((name) => name === '..');
    if (join(directory, ...up) !== (await fs.realpath(join(root, folderOf(path), ...up))))
      throw new HostError(
        'unsafe-path',
        `Cannot create the link ${path}, because a folder above it is a link. Remove that link, or choose another folder.`,
      );
    if ((await fs.readlink(link).catch(() => undefined)) !== text) await fs.symlink(text, link);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST')
      throw new HostError(
        'exists',
        `The torrent has a link at ${path}, but ${root} has a folder there. Move the folder.`,
      );
    if (code === 'EPERM')
      throw new HostError(
        'io',
        `The file system of ${root} cannot store the link ${path}. Choose another folder.`,
      );
    throw hostErrorFrom(error, `making the link ${path} in ${root}`);
  }
}

/**
 * Puts a copy in the place of the file `path` below `root`, so that it shares its bytes with no other name. If `sync`
 * rejects for the copy, the file stays as it is.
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
    copy = join(directory, `.skep-${process.pid}-${randomBytes(8).toString('hex')}`);
    if (sync === undefined) await fs.copyFile(file, copy);
    else await copyData(file, copy, sync);
    await fs.rename(copy, file);
  } catch (error) {
    if (copy !== undefined) await fs.rm(copy).catch(() => undefined);
    throw hostErrorFrom(error, `copying ${path} in ${root}`);
  }
}
