/** HTTP over a Unix domain socket. Unlike a loopback port, it is closed to the computer's other users. */
import { once } from 'node:events';
import { chmodSync, closeSync, openSync, rmSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { basename, dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { HostError } from '../../host.ts';
import { hostErrorFrom } from '../errors.ts';

/** A socket address holds 104 bytes on macOS and 108 on Linux, including a final zero. */
const MAX_PATH_BYTES = 103;
const RETRY_MS = 20;
const MAX_RETRIES = 500;

/** Replaces any file at `path`. Rejects with `HostError`. */
export async function listenAtFile(server: Server, path: string): Promise<void> {
  try {
    rmSync(path, { force: true });
    const address = addressOf(path);
    // Node removes the file through this address when the server closes.
    server.once('close', address.release);
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen(address.path, resolve));
    chmodSync(path, 0o600);
  } catch (error) {
    throw hostErrorFrom(error, `listening at ${path}`);
  }
}

/** Rejects with HostError `refused` if no server listens at `path`. */
export async function connectToFile(path: string): Promise<Socket> {
  for (let retries = 0; ; retries++) {
    try {
      const address = addressOf(path);
      const socket = connect(address.path);
      await once(socket, 'connect').finally(address.release);
      return socket;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT' || code === 'ECONNREFUSED')
        throw new HostError('refused', `no server listens at ${path}`, { cause: error });
      // EAGAIN means that the accept queue is full. TCP would try again by itself.
      if (code !== 'EAGAIN' || retries === MAX_RETRIES) throw error;
      await delay(RETRY_MS);
    }
  }
}

/** Returns a path that fits into a socket address. It is valid until `release` is called. */
function addressOf(path: string): { readonly path: string; release(): void } {
  if (Buffer.byteLength(path) <= MAX_PATH_BYTES) return { path, release: () => {} };
  if (process.platform !== 'linux')
    throw new HostError('io', `${path} is too long for a socket. Choose a folder with a shorter path.`);
  const folder = openSync(dirname(path), 'r');
  return { path: `/proc/self/fd/${folder}/${basename(path)}`, release: () => closeSync(folder) };
}
