/**
 * Carries the small calls of many callers on one Unix socket. An HTTP request costs several times as much, and each open one
 * needs a connection of its own. A call and its answer are lines of the form `ID TEXT`. Answers can come in any order.
 */
import { setMaxListeners } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { HostError } from '../../host.ts';
import { connectToFile, listenAtFile } from './socket-file.ts';

/** Neither text may have a line break. `signal` aborts when the answer is no longer needed. */
export type Call = (text: string, signal: AbortSignal) => Promise<string>;

/**
 * Answers the calls at a socket file, which only this user can open. Rejects with `HostError`.
 *
 * `answer` must not reject. It gets at most `maxLength` characters of a call. So it can refuse a longer one, and the other
 * callers keep their connection.
 */
export async function serveCalls(
  path: string,
  maxLength: number,
  answer: Call,
): Promise<{ close(): Promise<void> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    const closed = new AbortController();
    setMaxListeners(0, closed.signal);
    sockets.add(socket);
    socket.on('close', () => {
      sockets.delete(socket);
      closed.abort();
    });
    readLines(socket, maxLength, async (id, text) =>
      writeLine(socket, id, await answer(text, closed.signal)),
    );
  });
  await listenAtFile(server, path);
  return {
    async close() {
      server.close();
      for (const socket of sockets) socket.destroySoon();
    },
  };
}

/**
 * Returns a function that makes a call to `serveCalls`. It connects when it needs to, also after a restart of the server.
 * A call rejects with `HostError` if the connection fails, and with the signal's reason after an abort.
 */
export function callsTo(path: string): Call {
  const waiting = new Map<string, PromiseWithResolvers<string>>();
  let connection: Promise<Socket> | undefined;
  let lastId = 0;

  async function connect(): Promise<Socket> {
    const socket = await connectToFile(path).catch((error) => {
      connection = undefined;
      throw error;
    });
    readLines(socket, Infinity, (id, text) => waiting.get(id)?.resolve(text));
    return socket.on('close', () => {
      connection = undefined;
      for (const call of waiting.values())
        call.reject(new HostError('reset', `${path} closed the connection`));
    });
  }

  return async (text, signal) => {
    connection ??= connect();
    const socket = await connection;
    signal.throwIfAborted();
    lastId += 1;
    const id = String(lastId);
    const call = Promise.withResolvers<string>();
    const abort = () => call.reject(signal.reason);
    waiting.set(id, call);
    signal.addEventListener('abort', abort);
    writeLine(socket, id, text);
    try {
      return await call.promise;
    } finally {
      waiting.delete(id);
      signal.removeEventListener('abort', abort);
    }
  };
}

/** The lines of one turn of the event loop leave together, so the other process wakes up only once for them. */
function writeLine(socket: Socket, id: string, text: string): void {
  if (socket.writableCorked === 0) {
    socket.cork();
    setImmediate(() => socket.uncork());
  }
  socket.write(`${id} ${text}\n`);
}

function readLines(socket: Socket, maxLength: number, onLine: (id: string, text: string) => unknown): void {
  let line = '';
  // The event `close` follows an error.
  socket.on('error', () => undefined);
  socket.setEncoding('utf8').on('data', (chunk: string) => {
    const parts = chunk.split('\n');
    for (const [index, part] of parts.entries()) {
      line += part.slice(0, maxLength - line.length);
      if (index === parts.length - 1) return;
      const space = line.indexOf(' ');
      onLine(line.slice(0, space), line.slice(space + 1));
      line = '';
    }
  });
}
