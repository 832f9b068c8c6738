/** NodeHost's implementation of Files. */
import { randomBytes } from 'node:crypto';
import { type BigIntStats, constants } from 'node:fs';
import { dirname, join, resolve as resolvePath } from 'node:path';
import type { FileEntry, FileLock, FileStat, Files, NameRules } from '../../host.ts';
import { HostError } from '../../host.ts';
import { KeyedQueue } from '../../timing/serial-queue.ts';
import { hostErrorFrom } from '../errors.ts';
import type { BlockingIo } from './blocking-io.ts';
import { fileId, hidesWrites } from './file-id.ts';
import * as fs from './fs.ts';
import { lockPath } from './lock.ts';
import { nameRules } from './name-rules.ts';
import { syncDirectory } from './sync-directories.ts';

export class NodeFiles implements Files {
  readonly blocking: BlockingIo | undefined;

  readonly #syncs: boolean;

  /** For `syncs`, see `NodeHostOptions.syncsFiles`. */
  constructor(blocking?: BlockingIo, syncs = true) {
    this.blocking = blocking;
    this.#syncs = syncs;
  }

  /** The last pending write for each path. The next write waits for it. */
  readonly #writes = new KeyedQueue();

  read(path: string, maxBytes: number): Promise<Uint8Array> {
    return translated(`reading ${path}`, async () => {
      // A pipe would block the open without O_NONBLOCK.
      const handle = await fs.open(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
      try {
        const stats = await handle.stat();
        if (!stats.isFile()) throw new HostError('io', `${path} is not a file`);
        const { size } = stats;
        const tooLarge = (): HostError =>
          new HostError('too-large', `${path} is longer than the limit of ${maxBytes} bytes`);
        if (size > maxBytes) throw tooLarge();
        // Growing files and files in /proc can exceed their reported size. The extra byte detects this.
        let bytes = new Uint8Array(size + 1);
        let length = 0;
        for (;;) {
          const { bytesRead } = await handle.read(bytes, length, bytes.length - length, length);
          length += bytesRead;
          if (length > maxBytes) throw tooLarge();
          if (bytesRead === 0) return bytes.slice(0, length);
          if (length === bytes.length) {
            const grown = new Uint8Array(Math.min(bytes.length * 2 + 4096, maxBytes + 1));
            grown.set(bytes);
            bytes = grown;
          }
        }
      } finally {
        await handle.close();
      }
    });
  }

  writeAtomic(path: string, bytes: Uint8Array): Promise<void> {
    return this.#inOrder(path, `writing ${path}`, async () => {
      const directory = dirname(path);
      await (this.#syncs ? makeDurableDirectory : makeWithParents)(resolvePath(directory));
      const temporary = await writeTemporary(directory, bytes, this.#syncs);
      try {
        await fs.rename(temporary, path);
      } catch (error) {
        await fs.rm(temporary);
        throw error;
      }
      if (this.#syncs) await syncDirectory(directory);
    });
  }

  append(path: string, bytes: Uint8Array): Promise<void> {
    return this.#inOrder(path, `appending to ${path}`, () => fs.appendFile(path, bytes));
  }

  createExclusive(path: string, bytes: Uint8Array): Promise<void> {
    return translated(`creating ${path}`, async () => {
      // Write a temporary file and link it, so that readers never see partial content.
      const directory = dirname(path);
      const temporary = await writeTemporary(directory, bytes, this.#syncs);
      try {
        await fs.link(temporary, path).catch((error) => {
          if (!isLinkUnsupported(error)) throw error;
          return writeNew(path, bytes);
        });
      } finally {
        await fs.rm(temporary);
      }
      if (this.#syncs) await syncDirectory(directory);
    });
  }

  list(path: string): Promise<readonly FileEntry[]> {
    return translated(`listing ${path}`, async () => {
      const entries = await fs.readdir(path);
      return entries
        .map((entry) => ({ name: entry.name, kind: kindOf(entry) }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
    });
  }

  stat(path: string): Promise<FileStat | undefined> {
    return translated(`checking ${path}`, async () => {
      try {
        const blocking = await this.blocking?.at(path);
        const quick = blocking?.run(0, () => fs.exactLstatSync(path));
        if (blocking !== undefined && quick === undefined) return undefined;
        // A link may lead to a slow disk.
        const stat = quick?.isSymbolicLink() === false ? quick : await fs.exactStat(path);
        const file = statOf(stat, await fileId(stat, path));
        return (await hidesWrites(stat, path)) ? { ...file, hidesWrites: true } : file;
      } catch (error) {
        const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
        if (isMissing || hostErrorFrom(error, '').code === 'not-found') return undefined;
        throw error;
      }
    });
  }

  makeDirectory(path: string): Promise<void> {
    return translated(`creating the directory ${path}`, async () => {
      await makeWithParents(resolvePath(path));
    });
  }

  readLink(path: string): Promise<string> {
    return translated(`reading the link ${path}`, () => fs.readlink(path));
  }

  remove(path: string): Promise<void> {
    return translated(`removing ${path}`, () => fs.rm(path, { recursive: true }));
  }

  freeBytes(directory: string): Promise<number> {
    return translated(`checking free space in ${directory}`, async () => {
      const { bavail, bsize } = await fs.statfs(directory);
      return bavail * bsize;
    });
  }

  nameRules(directory: string): Promise<NameRules> {
    return translated(`checking the file system of ${directory}`, () => nameRules(resolvePath(directory)));
  }

  lock(path: string): Promise<FileLock> {
    return translated(`locking ${path}`, () => lockPath(path));
  }

  #inOrder(path: string, action: string, work: () => Promise<void>): Promise<void> {
    return this.#writes.run(resolvePath(path), () => translated(action, work));
  }
}

/** FAT and exFAT, common on USB drives, do not support hard links. */
function isLinkUnsupported(error: NodeJS.ErrnoException): boolean {
  return ['EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP'].includes(error.code ?? '');
}

async function writeNew(path: string, bytes: Uint8Array): Promise<void> {
  const handle = await fs.open(path, 'wx');
  try {
    await handle.writeFile(bytes);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export async function makeDurableDirectory(path: string): Promise<void> {
  const first = await makeWithParents(resolvePath(path));
  if (first === undefined) return;
  const highest = dirname(first);
  for (let at = resolvePath(path); at.length > highest.length; at = dirname(at))
    await syncDirectory(dirname(at));
}

/**
 * Creates a directory and its parents. Returns the topmost one created, if any. Node's recursive `mkdir`
 * hangs if the file system reports ENOENT although the parent exists, as /proc does.
 */
async function makeWithParents(path: string): Promise<string | undefined> {
  try {
    await fs.mkdir(path);
    return path;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' && (await fs.stat(path)).isDirectory()) return undefined;
    if (code !== 'ENOENT' || dirname(path) === path) throw error;
  }
  const first = await makeWithParents(dirname(path));
  try {
    await fs.mkdir(path);
  } catch (error) {
    // A concurrent call may have created it.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    return first;
  }
  return first ?? path;
}

/** Writes and syncs a temporary file and returns its path. Removes the file on failure. */
async function writeTemporary(directory: string, bytes: Uint8Array, syncs: boolean): Promise<string> {
  const path = join(directory, `.tmp-${process.pid}-${randomBytes(8).toString('hex')}`);
  const handle = await fs.open(path, 'wx');
  try {
    await handle.writeFile(bytes);
    if (syncs) await handle.sync();
  } catch (error) {
    await fs.rm(path);
    throw error;
  } finally {
    await handle.close();
  }
  return path;
}

async function translated<T>(action: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw hostErrorFrom(error, action);
  }
}

const NS_PER_SECOND = 1_000_000_000n;
const OWNER_EXECUTES = 0o100n;

/** Converts Node's file stats. `id` comes from `fileId`. */
export function statOf(stats: BigIntStats, id: string): FileStat {
  const { mode, size, mtimeNs, ctimeNs } = stats;
  let identity = `${id}:${size}:${mtimeNs}:${ctimeNs}`;
  // With timestamps in whole seconds, a second change within the same second would go unnoticed. So a
  // recently changed file gets a different identity in every call.
  const ageMs = Date.now() - Number(ctimeNs / 1_000_000n);
  if (ctimeNs % NS_PER_SECOND === 0n && Math.abs(ageMs) < 2_000) identity += `:${process.hrtime.bigint()}`;
  return {
    kind: stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : 'other',
    sizeBytes: Number(size),
    modifiedMs: Number(mtimeNs) / 1e6,
    isExecutable: stats.isFile() && (mode & OWNER_EXECUTES) !== 0n,
    identity,
  };
}

function kindOf(entry: fs.DirectoryEntry): FileEntry['kind'] {
  if (entry.isFile()) return 'file';
  if (entry.isSymbolicLink()) return 'link';
  return entry.isDirectory() ? 'directory' : 'other';
}
