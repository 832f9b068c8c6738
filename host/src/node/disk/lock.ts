/**
 * Path locks that are released when the process exits, even after a crash.
 *
 * Node has no `flock`, and a lock file would outlive a killed process. So a lock is a local socket: only one
 * process can listen on a name, and the operating system frees the name on exit.
 */
import { createHash } from 'node:crypto';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import type { FileLock } from '../../host.ts';
import { HostError } from '../../host.ts';
import * as fs from './fs.ts';

/** Rejects with `locked` if the path is already locked. */
export async function lockPath(path: string): Promise<FileLock> {
  const name = `skep-${createHash('sha256')
    .update(join(await folderName(dirname(resolve(path))), basename(path)))
    .digest('hex')
    .slice(0, 32)}`;
  // Linux and Windows have socket names that are not files. Elsewhere a killed process leaves a file behind.
  const isFile = process.platform !== 'linux' && process.platform !== 'win32';
  const address = isFile
    ? join(tmpdir(), name)
    : process.platform === 'linux'
      ? `\0${name}`
      : `\\\\.\\pipe\\${name}`;
  for (;;) {
    const server = createServer((socket) => socket.destroy()).unref();
    const isTaken = await new Promise<boolean>((settle, reject) => {
      server.once('error', (error: NodeJS.ErrnoException) =>
        error.code === 'EADDRINUSE' ? settle(true) : reject(error),
      );
      server.listen(address, () => settle(false));
    });
    if (!isTaken) return { release: () => new Promise((done) => server.close(() => done())) };
    if (!isFile || (await hasListener(address)))
      throw new HostError('locked', `another process has locked ${path}; wait until it exits`);
    await fs.rm(address);
  }
}

function hasListener(address: string): Promise<boolean> {
  return new Promise((settle) => {
    const socket = connect(address);
    socket.once('connect', () => settle(true)).once('error', () => settle(false));
    socket.once('close', () => socket.destroy());
  });
}

/**
 * Identifies a folder by its inode, because a bind mount gives it a second path. For a missing folder, uses
 * the inode of the nearest existing parent plus the rest of the path.
 */
async function folderName(folder: string): Promise<string> {
  try {
    const { dev, ino } = await fs.exactStat(folder);
    return `${dev}:${ino}`;
  } catch (error) {
    const isMissing = ['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '');
    if (!isMissing || dirname(folder) === folder) throw error;
    return join(await folderName(dirname(folder)), basename(folder));
  }
}
