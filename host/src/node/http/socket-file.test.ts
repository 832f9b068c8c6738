import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import type { HttpHandler } from '../../host.ts';
import { createNodeHost } from '../index.ts';

const ORIGIN = 'http://127.0.0.1:9';
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function hostWithSocketIn(folder = '') {
  const root = mkdtempSync(join(tmpdir(), 'skep-socket-'));
  mkdirSync(join(root, folder), { recursive: true });
  const path = join(root, folder, 'api.sock');
  const host = createNodeHost({ socketFile: { origin: ORIGIN, path } });
  cleanups.push(() => rmSync(root, { recursive: true }), host.close);
  return { host, path };
}

const echo: HttpHandler = async (request) =>
  new Response(`${request.method} ${request.url} ${await request.text()}`, {
    status: 201,
    headers: { 'x-seen': request.headers.get('x-sent') ?? '' },
  });

describe('HTTP over a socket file', () => {
  it('answers requests that overlap', async () => {
    const { host, path } = hostWithSocketIn();
    await host.serveSocketFile(path, echo);
    const post = async (body: string) => {
      const init = { method: 'POST', body, headers: { 'x-sent': body } };
      const response = await host.http.fetch(`${ORIGIN}/a?b`, init);
      return [response.status, response.headers.get('x-seen'), await response.text()];
    };
    expect(await Promise.all([post('one'), post('two')])).toEqual([
      [201, 'one', `POST ${ORIGIN}/a?b one`],
      [201, 'two', `POST ${ORIGIN}/a?b two`],
    ]);
  });

  it('uses one connection for consecutive requests', async () => {
    const { host, path } = hostWithSocketIn();
    let connections = 0;
    const server = createServer((_, response) => response.end()).on('connection', () => connections++);
    await once(server.listen(path), 'listening');
    cleanups.push(() => server.close());
    for (let count = 0; count < 3; count++) {
      await (await host.http.fetch(ORIGIN)).text();
      await new Promise(setImmediate);
    }
    expect(connections).toBe(1);
  });

  it('waits for room in a full accept queue', { tags: ['needs-linux'] }, async () => {
    const { host, path } = hostWithSocketIn();
    await host.serveSocketFile(path, echo);
    const flood = Array.from({ length: 600 }, () => connect(path).on('error', () => {}));
    cleanups.push(() => flood.map((socket) => socket.destroy()));
    expect((await host.http.fetch(ORIGIN)).status).toBe(201);
  });

  it('replaces the file of a killed server, and admits only its owner', async () => {
    const { host, path } = hostWithSocketIn();
    writeFileSync(path, '');
    await host.serveSocketFile(path, echo);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  it('works with a path that is too long for a socket', { tags: ['needs-linux'] }, async () => {
    const { host, path } = hostWithSocketIn('long'.repeat(40));
    await host.serveSocketFile(path, echo);
    expect(statSync(path).isSocket()).toBe(true);
    expect((await host.http.fetch(ORIGIN)).status).toBe(201);
  });

  it('reports a missing server, a timeout and a broken response as other requests do', async () => {
    const { host, path } = hostWithSocketIn();
    await expect(host.http.fetch(ORIGIN)).rejects.toMatchObject({ code: 'refused' });
    const server = await host.serveSocketFile(path, () => new Response(new ReadableStream()));
    const slow = host.http.fetch(ORIGIN, { timeoutMs: 50 }).then((response) => response.text());
    await expect(slow).rejects.toMatchObject({ code: 'timeout' });
    const broken = (await host.http.fetch(ORIGIN)).text();
    void server.close();
    await expect(broken).rejects.toMatchObject({ code: 'reset' });
  });
});
