/** Tests the HTTP server with malformed requests and failing responses. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { HttpHandler, HttpServer } from '../host.ts';
import { createNodeHost, type NodeHost } from './index.ts';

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
  `GET /?${'&'.repeat(256)} HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n`,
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
  expect(served.length).toBeLessThan(20);
  const few = exchange(server, `${request.repeat(2)}GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n`);
  const answerAll = setInterval(() => {
    for (const answer of served.splice(0)) answer();
  }, 5);
  expect((await few).match(/late/g)).toHaveLength(3);
  clearInterval(answerAll);
});

test.each(['Host: h\r\nExpect: z', 'No-Host: h'])(
  'the pipelining limit covers requests with %j',
  async (headers) => {
    const server = await serve(() => new Promise(() => {}));
    expect(await exchange(server, `GET / HTTP/1.1\r\n${headers}\r\n\r\n`.repeat(1_000))).toBe('');
  },
);

test('yields to the event loop between requests that arrive together', async () => {
  const order: string[] = [];
  const server = await serve(() => {
    order.push('request');
    setImmediate(() => order.push('turn'));
    return new Response('');
  });
  const head = 'GET / HTTP/1.1\r\nHost: h\r\n';
  await exchange(server, `${head}\r\n${head}Connection: close\r\n\r\n`);
  expect(order.slice(0, 3)).toEqual(['request', 'turn', 'request']);
});

test.each([`/ HTTP/1.1\r\nHost: ${'%E8%AA%9E'.repeat(100)}`, `http://${'%E8%AA%9E'.repeat(100)}/ HTTP/1.1`])(
  'rejects a host name that is slow to parse (%#)',
  async (head) => {
    const server = await serve(() => new Response(''));
    expect(await exchange(server, `GET ${head}\r\nConnection: close\r\n\r\n`)).toMatch(/^HTTP\/1\.1 400 /);
  },
);

test('disconnects a client that sends a body in too many tiny chunks', async () => {
  const read: string[] = [];
  const server = await serve(async (request) => {
    read.push(await request.text());
    return new Response('done');
  });
  const head = 'POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n';
  const inChunks = (chunk: string, count: number) =>
    `${head}${`${chunk.length.toString(16)}\r\n${chunk}\r\n`.repeat(count)}0\r\n\r\n`;
  expect(await exchange(server, inChunks('x', 100))).toContain('done');
  expect(await exchange(server, inChunks('x'.repeat(100), 5_000))).toContain('done');
  expect(read.map(({ length }) => length)).toEqual([100, 500_000]);
  expect(await exchange(server, inChunks('x', 50_000))).toBe('');
  expect(read).toHaveLength(2);
});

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

test('closes a connection that sends tiny chunks, even if the handler has not read any', async () => {
  const server = await serve(() => new Promise(() => {}));
  const head = 'POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n';
  expect(await exchange(server, head + '1\r\nx\r\n'.repeat(1_000))).toBe('');
});

test('drops pipelined requests instead of building a long queue', async () => {
  let handled = 0;
  const server = await serve(() => new Response(String(++handled)));
  const head = 'GET / HTTP/1.1\r\nHost: h\r\n';
  const burst = `${`${head}\r\n`.repeat(7)}${head}Connection: close\r\n\r\n`;
  await Promise.all(Array.from({ length: 100 }, () => exchange(server, burst)));
  expect(handled).toBeLessThan(400);
  const single = Array.from({ length: 100 }, () => exchange(server, `${head}Connection: close\r\n\r\n`));
  for (const response of await Promise.all(single)) expect(response).toContain('200 OK');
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

test('limits the pipelined requests of all connections together', async () => {
  let handled = 0;
  let onHandled = (): void => {};
  const server = await serve(() => {
    if (++handled % 8 === 0) onHandled();
    return new Promise(() => {});
  });
  for (let count = 0; count < 40; count++) {
    await new Promise<unknown>((resolve) => {
      onHandled = () => resolve(undefined);
      void exchange(server, 'GET / HTTP/1.1\r\nHost: h\r\n\r\n'.repeat(8)).then(resolve);
    });
  }
  expect(handled).toBeLessThan(200);
});

test('a known caller does not wait for a backlog of requests with invented tokens', async () => {
  const served: (string | null)[] = [];
  const handler: HttpHandler = ({ headers }) => {
    served.push(headers.get('authorization'));
    return new Response();
  };
  const callerOf = (token: string) => (token === 'leader' ? token : undefined);
  const server = await host.http.serve({ host: LOOPBACK, port: 0 }, handler, { callerOf });
  const sockets = Array.from({ length: 51 }, () => connect(server.local).on('error', () => {}));
  const sendAll = (tokenOf: (place: number) => string) =>
    Promise.all(
      sockets.map((socket, place) => {
        socket.write(`GET / HTTP/1.1\r\nHost: h\r\nAuthorization: ${tokenOf(place)}\r\n\r\n`);
        return new Promise((resolve) => socket.once('data', resolve));
      }),
    );
  // After this round, the server has accepted all connections.
  await sendAll(() => 'nobody');
  served.length = 0;
  await sendAll((place) => (place === 25 ? 'leader' : `guess ${place}`));
  await expect.poll(() => served).toHaveLength(51);
  expect(served.indexOf('leader')).toBeLessThan(5);
  for (const socket of sockets) socket.destroy();
});

test('accepts waiting connections between slow requests', async () => {
  const sockets: Socket[] = [];
  const open = (): void => {
    const socket = connect(server.local.port, LOOPBACK).on('error', () => {});
    sockets.push(socket);
    socket.resume().write('GET / HTTP/1.1\r\nHost: h\r\n\r\n');
  };
  let handled = 0;
  let handledBeforeLast: number | undefined;
  const callerOf = (token: string) => {
    handledBeforeLast = handled;
    return token;
  };
  const handler = async () => {
    await Promise.resolve();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    return new Response(String(++handled));
  };
  const server = await host.http.serve({ host: LOOPBACK, port: 0 }, handler, { callerOf });
  for (let count = 0; count < 100; count++) open();
  await exchange(server, 'GET / HTTP/1.1\r\nHost: h\r\nAuthorization: last\r\nConnection: close\r\n\r\n');
  expect(handledBeforeLast).toBeLessThan(60);
  for (const socket of sockets) socket.destroy();
});

test('survives a client that sends CONNECT behind a request and then resets the connection', async () => {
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

test.each([
  { caller: 'a stranger', header: 'Accept: */*', kept: 16 },
  { caller: 'a known caller', header: 'Authorization: a', kept: 18 },
])('keeps $kept of 18 large responses that $caller does not read', async ({ header, kept }) => {
  const body = new Uint8Array(7 * 2 ** 20);
  const signals: AbortSignal[] = [];
  const handler: HttpHandler = ({ signal }) => {
    signals.push(signal);
    return new Response(body);
  };
  const server = await host.http.serve({ host: LOOPBACK, port: 0 }, handler, { callerOf: (token) => token });
  for (let count = 0; count < 18; count++) {
    const socket = connect(server.local.port, LOOPBACK).on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(`GET / HTTP/1.1\r\nHost: h\r\n${header}\r\n\r\n`);
    await once(socket, 'readable');
  }
  const expected = signals.map((_, index) => index < 18 - kept);
  await vi.waitFor(() => expect(signals.map(({ aborted }) => aborted)).toEqual(expected));
});
