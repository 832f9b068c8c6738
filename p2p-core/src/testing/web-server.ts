/** A web server for tests of web seeds. It serves a folder with range requests. */
import { once } from 'node:events';
import { createReadStream, statSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';

/** `intercept` returns true if it has answered the request itself. */
export async function serveFolder(
  folder: string,
  {
    host = '127.0.0.1',
    intercept = (_request: IncomingMessage, _response: ServerResponse): boolean => false,
  } = {},
) {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(request.url!);
    if (intercept(request, response)) return;
    const path = join(folder, decodeURIComponent(request.url!.split('?')[0]!));
    const size = statSync(path, { throwIfNoEntry: false })?.size;
    if (size === undefined) return void response.writeHead(404).end();
    if (size === 0) return void response.end();
    const [range, first = 0, last] = /(\d+)-(\d+)?/.exec(request.headers.range ?? '') ?? [];
    const [start, end] = [Number(first), Math.min(size - 1, Number(last ?? size))];
    if (start >= size) return void response.writeHead(416, { 'content-range': `bytes */${size}` }).end();
    const part = range === undefined ? {} : { 'content-range': `bytes ${start}-${end}/${size}` };
    response.writeHead(range === undefined ? 200 : 206, { ...part, 'content-length': end - start + 1 });
    createReadStream(path, { start, end }).pipe(response);
  }).listen(0, host);
  await once(server, 'listening');
  const stop = async () => {
    server.close();
    server.closeAllConnections();
  };
  return { url: `http://${host}:${(server.address() as AddressInfo).port}/`, requests, stop };
}
