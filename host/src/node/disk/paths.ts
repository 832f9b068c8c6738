/**
 * Confines file access to a root directory. File names come from untrusted torrents, and the directory may
 * already contain symbolic links.
 */
import { type BigIntStats, close, closeSync, constants, open, openSync, readlinkSync, rmSync } from 'node:fs';
import { join, sep } from 'node:path';
import { promisify } from 'node:util';
import { encodeFileName } from '../../bytes.ts';
import { HostError } from '../../host.ts';
import { isTextOf, relativeTarget } from '../../relative-target.ts';
import { hostErrorFrom } from '../errors.ts';
import type { BlockingIo } from './blocking-io.ts';
import * as fs from './fs.ts';
import type { OpenFile } from './open-files.ts';

/**
 * Throws `unsafe-path` unless `path` is relative, '/'-separated and free of empty, `.` and `..` components.
 */
export function checkRelativePath(path: string): void {
  const plain = path
    .split('/')
    .every(
      (name) => name !== '' && name !== '.' && name !== '..' && !name.includes('\0') && !hasSeparator(name),
    );
  if (!plain)
    throw new HostError('unsafe-path', `the path ${JSON.stringify(path)} could leave its directory`);
}

/** On Windows, a backslash separates folders, and a colon selects a drive or data stream. */
function hasSeparator(name: string): boolean {
  return sep === '\\' && /[\\:]/.test(name);
}

/** Cache of folders verified to be inside the root, with their real paths. A check may still be running. */
export type CheckedFolders = Map<string, { readonly directory: Promise<string>; readonly checkedMs: number }>;

/** A regular file, with its stats from just after it was opened. */
export interface OpenedFile extends OpenFile {
  readonly stat: BigIntStats;
}

/** Prevents `open` from blocking on a named pipe. Has no effect on regular files. */
const NON_BLOCKING = constants.O_NONBLOCK ?? 0;
const READ = constants.O_RDONLY | NON_BLOCKING;

/** Cached checks expire after this time, because a link may replace the folder. */
const CHECK_MS = 1_000;

/** `update` requires an existing file. The `create` modes require a new file. `write` accepts both. */
export type OpenMode = 'read' | 'update' | 'create' | 'create-executable' | 'write';

const writeFlags = {
  update: constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  'create-executable': constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  write: constants.O_RDWR | constants.O_CREAT,
} as const;

export interface OpenOptions {
  readonly checked?: CheckedFolders;
  /** Allows links out of the root, and opens the file read-only. Use it only for content that the user shares. */
  readonly followsLinks?: boolean;
  readonly blocking?: BlockingIo | undefined;
}

/**
 * Opens the regular file `path` under `root`. The `create` and `write` modes create missing folders, except the
 * root itself. Rejects with `unsafe-path` if a link points outside the root.
 */
export async function openBelow(
  root: string,
  path: string,
  mode: OpenMode,
  { checked = new Map(), followsLinks = false, blocking }: OpenOptions = {},
): Promise<OpenedFile> {
  try {
    if (followsLinks) {
      const file = join(root, path);
      return await openHere(file, 'read', blocking).catch(() => openRegular(file, READ));
    }
    const wasChecked = checked.has(folderOf(path));
    try {
      return await openInside(root, path, mode, checked, blocking);
    } catch (error) {
      // The folder may have been removed since it was checked, so retry without the cached result.
      if (!wasChecked || hostErrorFrom(error, '').code !== 'not-found') throw error;
      checked.delete(folderOf(path));
      return await openInside(root, path, mode, checked, blocking);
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
  blocking: BlockingIo | undefined,
): Promise<OpenedFile> {
  const file = prefixOf(await enterParent(root, path, mode, checked)) + path.slice(path.lastIndexOf('/') + 1);
  try {
    return await openHere(file, mode, blocking);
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
    return openHere(target, mode, blocking);
  }
}

/** Does not follow a link. */
async function openHere(file: string, mode: OpenMode, blocking: BlockingIo | undefined): Promise<OpenedFile> {
  const flags = (mode === 'read' ? READ : writeFlags[mode] | NON_BLOCKING) | (constants.O_NOFOLLOW ?? 0);
  const permissions = mode === 'create-executable' ? 0o777 : 0o666;
  const opened = await openRegular(file, flags, permissions, await blocking?.at(file));
  if (mode !== 'read') verifyLocation(opened.fd, file, mode);
  return opened;
}

/**
 * Verifies the location of an open file, in case a link replaced its folder after the check. On a mismatch,
 * throws `not-found`; the `create` modes also remove the new file. Needs /proc, so it works only on Linux.
 */
function verifyLocation(fd: number, file: string, mode: OpenMode): void {
  if (process.platform !== 'linux') return;
  const link = `/proc/self/fd/${fd}`;
  // Text is cheaper to compare than bytes, but it shows each invalid byte as U+FFFD.
  if (!file.includes('\uFFFD') && readlinkSync(link) === file) return;
  const place = readlinkSync(link, 'buffer');
  if (place.equals(encodeFileName(file))) return;
  if (mode.startsWith('create')) rmSync(place, { force: true });
  closeSync(fd);
  throw new HostError('not-found', `the folder of ${file} was removed or replaced meanwhile; try again`);
}

/** The folder part of a relative path. Empty for a file in the root. */
export const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const prefixOf = (root: string): string => (root.endsWith(sep) ? root : root + sep);

/** Returns the real path of the parent folder. Checks that each component is inside the root. */
export function enterParent(
  root: string,
  path: string,
  mode: OpenMode,
  checked: CheckedFolders,
): Promise<string> {
  const folder = folderOf(path);
  const known = checked.get(folder);
  if (known !== undefined && Date.now() - known.checkedMs < CHECK_MS) return known.directory;
  const directory = checkFolder(root, folder, mode);
  // Concurrent opens share one check. If it finds no folder, `openBelow` repeats it in each caller's own mode.
  checked.set(folder, { directory, checkedMs: Date.now() });
  directory.catch(() => checked.delete(folder));
  return directory;
}

async function checkFolder(root: string, folder: string, mode: OpenMode): Promise<string> {
  const realRoot = await fs.realpath(root);
  // The first name is the torrent's own folder. Links below it must stay inside that folder.
  let top: string | undefined;
  let directory = realRoot;
  for (const name of folder === '' ? [] : folder.split('/')) {
    const next = join(directory, name);
    const makesFolders = mode.startsWith('create') || mode === 'write';
    const isPlain = (makesFolders && (await makeDirectory(next))) || (await fs.lstat(next)).isDirectory();
    // Resolve only links: `realpath` walks the whole path, and a torrent may nest 2,000 folders.
    directory = isPlain ? next : await fs.realpath(next);
    if (directory !== top && !directory.startsWith(prefixOf(top ?? realRoot)))
      throw new HostError(
        'unsafe-path',
        `${next} is a link that leads out of ${top ?? root}. Remove it, or choose the folder where it leads.`,
      );
    top ??= directory;
  }
  return directory;
}

/** Creates a directory. Returns false if a directory or a link to one already exists. */
async function makeDirectory(directory: string): Promise<boolean> {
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

const openInPool = promisify(open);

async function openRegular(
  file: string,
  flags: number,
  permissions = 0o666,
  blocking?: BlockingIo,
): Promise<OpenedFile> {
  const args = [fs.nativePath(file), flags, permissions] as const;
  const fd = blocking ? blocking.run(0, () => openSync(...args)) : await openInPool(...args);
  const stat = fs.exactFstat(fd);
  if (stat.isFile()) return { fd, blocking, stat };
  await new Promise((resolve) => close(fd, resolve));
  throw new HostError(
    'unsafe-path',
    `A file is needed at ${file}, where a folder or device is now. Move it, or choose another folder.`,
  );
}

/**
 * Creates a symbolic link from `path` to `target`, both relative to `root`. Keeps an identical link. Rejects
 * with `exists` if anything else occupies the path.
 */
export async function linkBelow(
  root: string,
  { path, target }: { readonly path: string; readonly target: string },
): Promise<void> {
  try {
    const directory = await enterParent(root, path, 'write', new Map());
    const link = join(directory, path.slice(path.lastIndexOf('/') + 1));
    const text = relativeTarget({ path, target });
    // Below a linked folder, `..` leads to another place than the path suggests. Reject the new link in that
    // case, because it would point to the wrong target.
    const up = text.split('/').filter((name) => name === '..');
    if (join(directory, ...up) !== (await fs.realpath(join(root, folderOf(path), ...up))))
      throw new HostError(
        'unsafe-path',
        `Cannot create the link ${path}, because a folder above it is a link. Remove that link, or choose another folder.`,
      );
    const readLink = (other: string) => fs.readlink(join(root, other)).catch(() => undefined);
    const existing = await readLink(path);
    if (existing === undefined || !(await isTextOf({ path, target }, existing, readLink)))
      await fs.symlink(text, link);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST')
      throw new HostError(
        'exists',
        `The torrent has a link at ${path}, but ${root} has a folder there. Move the folder.`,
      );
    if (code === 'EPERM' || code === 'ENOSYS')
      throw new HostError(
        'io',
        `The file system of ${root} cannot store the link ${path}. Choose another folder.`,
      );
    throw hostErrorFrom(error, `creating the link ${path} in ${root}`);
  }
}
