/** HTTP over a Unix domain socket. Unlike a loopback port, it is closed to the computer's other users. */
import { chmodSync, closeSync, openSync, rmSync } from 'node:fs';
import type { Agent, ClientRequest, IncomingMessage } from 'node:http';
import type { Server } from 'node:net';
import { basename, dirname } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { HostError, type HttpInit } from '../host.ts';
import { hostErrorFrom } from './errors.ts';

/** A socket address holds 104 bytes on macOS and 108 on Linux, including a final zero. */
const MAX_PATH_BYTES = 103;
/** Shorter than the 5 s after which the server closes an idle connection. */
const IDLE_MS = 4_000;
const RETRY_MS = 2;

/** Connection pools by path. Their idle connections do not keep the process alive. */
const agents = new Map<string, Agent>();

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

/**
 * Sends one request. Does not follow redirects. The connection stays open for the next request, because a flood of
 * new connections can keep the server's accept queue full.
 */
export async function fetchFromFile(
  path: string,
  url: string,
  { method = 'GET', headers = {}, body }: HttpInit,
  signal: AbortSignal,
): Promise<ResponseParts> {
  const http = process.getBuiltinModule('node:http');
  // Using the connections in turn keeps a spare one from expiring.
  const agent = agents.get(path) ?? new http.Agent({ keepAlive: true, timeout: IDLE_MS, scheduling: 'fifo' });
  agents.set(path, agent);
  // The agent would pool connections by their short address, which can change with each request.
  agent.getName = () => path;
  let response: IncomingMessage | undefined;
  while (response === undefined) {
    signal.throwIfAborted();
    const address = addressOf(path);
    const options = { socketPath: address.path, agent, method, headers };
    const send = async () => responseTo(http.request(url, options).end(body), signal);
    response = await send()
      .finally(address.release)
      .catch((error: NodeJS.ErrnoException) => {
        // The accept queue is full. TCP would try again by itself.
        if (error.code === 'EAGAIN') return delay(RETRY_MS, undefined, { signal });
        if (error.code !== 'ENOENT' && error.code !== 'ECONNREFUSED') throw error;
        throw new HostError('refused', `no server listens at ${path}`, { cause: error });
      });
  }
  return partsOf(response);
}

export type ResponseParts = Pick<Response, 'status' | 'statusText' | 'headers' | 'body'>;

export function partsOf(response: IncomingMessage): ResponseParts {
  return {
    status: response.statusCode!,
    statusText: response.statusMessage!,
    headers: new Headers(Object.entries(response.headers).map(([name, value]) => [name, String(value)])),
    body: Readable.toWeb(response) as Response['body'],
  };
}

/**
 * Rejects as soon as `signal` aborts. A kept connection then waits a little for its response and discards it, because
 * a node aborts its long poll before each urgent report.
 */
function responseTo(request: ClientRequest, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    let isAnswered = false;
    const onAbort = (): void => {
      reject(signal.reason);
      if (isAnswered || !request.reusedSocket) return void request.destroy(signal.reason);
      request.socket?.unref();
      const timer = setTimeout(() => request.destroy(), IDLE_MS).unref();
      request.once('close', () => clearTimeout(timer));
    };
    signal.addEventListener('abort', onAbort, { once: true });
    request.once('close', () => signal.removeEventListener('abort', onAbort));
    request.on('error', reject).once('response', (response) => {
      isAnswered = true;
      if (signal.aborted) response.resume();
      else resolve(response);
    });
  });
}

/** Returns a path that fits into a socket address. It is valid until `release` is called. */
function addressOf(path: string): { readonly path: string; release(): void } {
  if (Buffer.byteLength(path) <= MAX_PATH_BYTES) return { path, release: () => {} };
  if (process.platform !== 'linux')
    throw new HostError('io', `${path} is too long for a socket. Choose a folder with a shorter path.`);
  const folder = openSync(dirname(path), 'r');
  return { path: `/proc/self/fd/${folder}/${basename(path)}`, release: () => closeSync(folder) };
}
