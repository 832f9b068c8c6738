/** Tests the HTTP server with malformed requests and failing responses. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { HttpHandler, HttpServer } from '../../host.ts';
import { createNodeHost, type NodeHost } from '../index.ts';

const LOOPBACK = '127.0.0.1';
let host: NodeHost;
let uncaught: unknown[];

beforeEach(() => {
  uncaught = [];
  host = createNodeHost({ onUncaught: (error) => uncaught.push(error) });
});
afterEach(() => host.close());

const serve = (handler: HttpHandler): Promise<HttpServer> =>
  host.http.serve({ host: LOOPBACK, port: 0 }, handler);

/** Sends a raw request and returns everything received until the connection closes. */
function exchange(server: HttpServer, request: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(server.local.port, LOOPBACK, () => socket.write(request));
    let answer = '';
    socket.on('data', (chunk) => {
      answer += chunk.toString('latin1');
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(answer));
  });
}

test.each([
  'GET / HTTP/1.1\r\nHost: a b\r\nConnection: close\r\n\r\n',
  'GET * HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n',
  'TRACE / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n',
  'GET //// HTTP/1.1\r\nHost: [\r\nConnection: close\r\n\r\n',
  'nonsense\r\n\r\n',
])('rejects %j with 400 without calling the handler', async (request) => {
  const server = await serve(() => {
    throw new Error('reached');
  });
  expect(await exchange(server, request)).toMatch(/^HTTP\/1\.1 400 /);
  expect(uncaught).toEqual([]);
});

test('disconnects a client that pipelines too many requests', async () => {
  const served: (() => void)[] = [];
  const server = await serve(
    () => new Promise((resolve) => served.push(() => resolve(new Response('late')))),
  );
  const request = 'GET / HTTP/1.1\r\nHost: h\r\n\r\n';
  expect(await exchange(server, request.repeat(1_000))).toBe('');
  // The limit also applies if the first request has a body.
  const withBody = 'POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi';
  expect(await exchange(server, withBody + request.repeat(1_000))).toBe('');
  expect(served).toHaveLength(2);
  const few = exchange(server, `${request}GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n`);
  const answerAll = setInterval(() => {
    for (const answer of served.splice(0)) answer();
  }, 5);
  expect((await few).match(/late/g)).toHaveLength(2);
  clearInterval(answerAll);
});

test.each(['Host: h\r\nExpect: z', 'No-Host: h'])(
  'the pipelining limit covers requests with %j',
  async (headers) => {
    const server = await serve(() => new Promise(() => {}));
    expect(await exchange(server, `GET / HTTP/1.1\r\n${headers}\r\n\r\n`.repeat(1_000))).toBe('');
  },
);

test('reports no error if the client disconnects while sending its body', async () => {
  const server = await serve(() => new Response('never'));
  const socket = connect(server.local.port, LOOPBACK);
  socket.write('POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\nhalf');
  await new Promise<void>((resolve) => socket.end(resolve));
  socket.destroy();
  expect(await (await host.http.fetch(`http://${LOOPBACK}:${server.local.port}/`)).text()).toBe('never');
  expect(uncaught).toEqual([]);
});

test('keeps Set-Cookie headers separate and sends no body for HEAD or 204', async () => {
  const server = await serve((request) => {
    if (request.url.endsWith('/none')) return new Response(null, { status: 204 });
    const headers = new Headers([
      ['set-cookie', 'a=1'],
      ['set-cookie', 'b=2'],
    ]);
    return new Response('body', { headers });
  });
  const url = `http://${LOOPBACK}:${server.local.port}`;
  const head = await host.http.fetch(url, { method: 'HEAD' });
  expect(head.headers.getSetCookie()).toEqual(['a=1', 'b=2']);
  expect(await head.text()).toBe('');
  expect((await host.http.fetch(`${url}/none`)).status).toBe(204);
});

test('resets the connection if the response body fails midway', async () => {
  const failing = new ReadableStream<Uint8Array>(
    {
      start(controller) {
        controller.enqueue(Uint8Array.of(1));
      },
      pull(controller) {
        controller.error(new Error('from a body'));
      },
    },
    { highWaterMark: 0 },
  );
  const server = await serve(() => new Response(failing));
  const response = await host.http.fetch(`http://${LOOPBACK}:${server.local.port}/`);
  await expect(response.arrayBuffer()).rejects.toMatchObject({ code: 'reset' });
  expect(uncaught).toMatchObject([{ message: 'from a body' }]);
});

test('aborts the request signal when the client disconnects', async () => {
  const gone = Promise.withResolvers<void>();
  const asked = Promise.withResolvers<void>();
  const server = await serve((request) => {
    request.signal.addEventListener('abort', () => gone.resolve());
    asked.resolve();
    return new Promise<Response>(() => {});
  });
  const controller = new AbortController();
  const held = host.http.fetch(`http://${LOOPBACK}:${server.local.port}/`, { signal: controller.signal });
  const ended = expect(held).rejects.toMatchObject({ code: 'closed' });
  await asked.promise;
  controller.abort();
  await gone.promise;
  await ended;
});

test('does not keep hundreds of headers of one request', async () => {
  let kept = 0;
  const server = await serve(({ headers }) => {
    kept = [...headers].length;
    return new Response();
  });
  const headers = Array.from({ length: 900 }, (_, index) => `x${index}: y\r\n`).join('');
  await exchange(server, `GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n${headers}\r\n`);
  expect(kept).toBeLessThan(100);
});

test('survives a client that sends CONNECT behind a request and then resets the connection', {
  tags: ['slow'],
}, async () => {
  const server = await serve(() => new Response('no', { status: 404 }));
  const errors: unknown[] = [];
  const record = (error: unknown) => void errors.push(error);
  process.on('uncaughtExceptionMonitor', record);
  // Node removes its error listener at CONNECT. The crash needs a write that is under way at that moment.
  for (let round = 0; round < 40 && errors.length === 0; round++) {
    const sockets = Array.from({ length: 16 }, () =>
      connect(server.local.port, LOOPBACK).on('error', () => {}),
    );
    await Promise.all(sockets.map((socket) => once(socket, 'connect')));
    for (const [index, socket] of sockets.entries()) {
      const body = ' '.repeat(65_536 + 190 * index);
      socket.write(`POST / HTTP/1.1\r\nHost: h\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
      socket.write('CONNECT a:1 HTTP/1.1\r\nHost: h\r\n\r\n');
    }
    await sleep(round % 8);
    for (const socket of sockets) socket.resetAndDestroy();
    await sleep(10);
  }
  process.off('uncaughtExceptionMonitor', record);
  expect(errors).toEqual([]);
});

test('memory stays bounded when many clients send endless bodies and never read endless responses', {
  tags: ['slow'],
}, async () => {
  const chunk = new Uint8Array(2 ** 16);
  let handled = 0;
  let producedBytes = 0;
  const endless = () =>
    new ReadableStream({
      pull(controller) {
        producedBytes += chunk.length;
        controller.enqueue(chunk);
      },
    });
  const handler: HttpHandler = ({ method }) => {
    handled++;
    return method === 'GET' ? new Response(endless()) : new Promise(() => {});
  };
  const { local } = await host.http.serve({ host: LOOPBACK, port: 0 }, handler, { maxConnections: 4 });
  const upload = new Uint8Array(64 * 2 ** 20);
  let uploaded = 0;
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  for (let count = 0; count < 20; count++) {
    const socket = connect(local).on('error', () => {});
    sockets.push(socket);
    await once(socket, 'connect');
    if (count % 2 === 0) socket.write('GET / HTTP/1.1\r\nHost: h\r\n\r\n');
    else {
      socket.write(`POST / HTTP/1.1\r\nHost: h\r\nContent-Length: ${upload.length}\r\n\r\n`);
      socket.write(upload, (error) => error ?? uploaded++);
    }
  }
  await vi.waitUntil(() => sockets.filter(({ destroyed }) => destroyed).length === 16, 5_000);
  await sleep(300);
  expect([handled, uploaded]).toEqual([4, 0]);
  // The kernel's buffers take a few megabytes of each response.
  expect(producedBytes).toBeLessThan(32 * 2 ** 20);
});

test('idle connections leave room for new clients', async () => {
  const server = await host.http.serve({ host: LOOPBACK, port: 0 }, () => new Response(), {
    maxConnections: 4,
  });
  for (let count = 0; count < 10; count++) {
    const socket = connect(server.local);
    onTestFinished(() => void socket.destroy());
    socket.write('GET / HTTP/1.1\r\nHost: h\r\n\r\n');
    expect(String(await once(socket, 'data'))).toContain('200 OK');
  }
});
