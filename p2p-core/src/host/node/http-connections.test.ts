/** Tests that one client cannot lock others out by exhausting the server's connections. */
import { createServer, IncomingMessage, ServerResponse } from 'node:http';
import { type AddressInfo, connect, Socket } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { HttpConnections } from './http-connections.ts';

const sockets: Socket[] = [];
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

test.each([
  ['that send nothing', ''],
  ['that do not read their responses', 'GET /large HTTP/1.1\r\nhost: x\r\n\r\n'],
  ['with unfinished requests', 'POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\n'],
])('evicts connections %s to admit new ones', async (_, text) => {
  const connections = new HttpConnections(5);
  const server = createServer((request, response) => {
    connections.serve(request, response);
    const answer = request.url === '/large' ? new Uint8Array(20_000_000) : 'hello';
    request.resume().on('end', () => response.end(answer));
  });
  server.on('connection', (socket) => connections.add(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (let count = 0; count < 20; count++) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    sockets.push(socket);
    await new Promise((resolve) => socket.once('connect', resolve));
    await new Promise((resolve) => socket.write(text === '' ? 'P' : text, resolve));
  }
  // The server needs two checks, one second apart, to detect an unread response.
  if (text.includes('large')) await new Promise((resolve) => setTimeout(resolve, 2_500));
  const response = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: 'hi' });
  expect(await response.text()).toBe('hello');
  connections.destroy();
  server.close();
});

test('eviction treats all loopback addresses as one client', async () => {
  const connections = new HttpConnections(5);
  const server = createServer();
  server.on('connection', (socket) => connections.add(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const closed: string[] = [];
  for (const last of [11, 12, 13, 14, 15, 1, 1, 16]) {
    const localAddress = `127.0.0.${last}`;
    const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => undefined);
    socket.resume().on('close', () => closed.push(localAddress));
    sockets.push(socket);
    await new Promise((resolve) => socket.once('connect', resolve));
  }
  while (closed.length < 3) await new Promise((resolve) => setTimeout(resolve, 10));
  expect(closed.sort()).toEqual(['127.0.0.11', '127.0.0.12', '127.0.0.13']);
  connections.destroy();
  server.close();
});

test('unread responses stay within the total memory limit', async () => {
  const connections = new HttpConnections();
  const server = createServer((request, response) => {
    if (connections.serve(request, response)) response.end(new Uint8Array(20_000_000));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  let closed = 0;
  for (let count = 0; count < 12; count++) {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    sockets.push(socket);
    socket.on('close', () => closed++);
    socket.write('GET / HTTP/1.1\r\nhost: x\r\n\r\n');
  }
  const connected = () =>
    new Promise<number>((resolve) => server.getConnections((_, count) => resolve(count)));
  while ((await connected()) !== 12) await new Promise((resolve) => setTimeout(resolve, 10));
  // Each response has 20 MB, so at most 6 of the 12 fit into the limit of 128 MiB.
  while ((await connected()) > 6) await new Promise((resolve) => setTimeout(resolve, 10));
  expect(await connected()).toBeGreaterThan(3);
  server.closeAllConnections();
  server.close();
});

test('evicts an idle connection that reuses the port of a closed one', async () => {
  const connections = new HttpConnections(2);
  const accept = (port: number) => {
    const socket = Object.defineProperty(new Socket(), 'remotePort', { value: port });
    connections.add(socket);
    return socket;
  };
  // The server may accept the new connection before it learns that the old one was reset.
  const [old, reused] = [accept(1), accept(1)];
  await new Promise((resolve) => old.destroy().on('close', resolve));
  const later = [accept(2), accept(3)];
  expect([reused, ...later].map(({ destroyed }) => destroyed)).toEqual([true, false, false]);
});

test.each([
  ['one token', () => 'stolen', 64],
  ['no token', () => undefined, 64],
  ['invented tokens', (count: number) => `guess ${count}`, 510],
])('limits the unfinished requests with %s, and keeps other requests', (_, tokenOf, kept) => {
  const connections = new HttpConnections();
  const begin = (address: string, authorization: string | undefined, complete = false, lane?: string) => {
    const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: address });
    const headers = { authorization, 'content-length': '9' };
    const request = Object.assign(new IncomingMessage(socket), { method: 'POST', headers, complete });
    connections.serve(request, new ServerResponse(request), lane);
    sockets.push(socket);
    return socket;
  };
  const others = [
    begin('10.0.0.1', undefined),
    begin('10.0.0.6', tokenOf(0), true),
    begin('10.0.0.6', 'valid', false, 'known caller'),
  ];
  const flood = Array.from({ length: 600 }, (_, count) => begin('10.0.0.6', tokenOf(count)));
  expect(flood.findIndex(({ destroyed }) => !destroyed)).toBe(600 - kept);
  expect(others.map(({ destroyed }) => destroyed)).toEqual([false, false, false]);
});

const chunked = 'POST / HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n';

test.each([
  ['empty lines before a request', '', '\r\n'],
  ['empty lines after a request', 'GET / HTTP/1.1\r\nhost: x\r\n\r\n', '\r\n'],
  ['data in the body of a GET', 'GET / HTTP/1.1\r\nhost: x\r\ncontent-length: 999999999\r\n\r\n', 'data'],
  ['spaces before a URL', 'GET', ' '],
  ['spaces before a header value', 'GET / HTTP/1.1\r\nhost:', ' '],
  ['zeros before the size of a chunk', chunked, '0'],
])('closes a connection that sends endless %s', async (_, start, filler) => {
  const connections = new HttpConnections();
  const server = createServer((request, response) => {
    if (connections.serve(request, response) && request.method === 'GET') response.end();
  });
  // Only the limit on bytes may close the connection.
  server.keepAliveTimeout = 0;
  server.on('connection', (socket) => connections.parseInParts(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => undefined);
  sockets.push(socket.resume());
  socket.write(start + filler.repeat(100_000));
  await expect.poll(() => socket.closed, { timeout: 10_000 }).toBe(true);
  server.close();
});

test('parses only a little of many large bodies between two turns of the event loop', async () => {
  const connections = new HttpConnections();
  const [count, length] = [20, 500_000];
  let [total, inTurn, most] = [0, 0, 0];
  const server = createServer((request, response) => {
    connections.serve(request, response);
    request.on('data', (chunk: Uint8Array) => {
      if (inTurn === 0) setImmediate(() => (inTurn = 0));
      total += chunk.length;
      inTurn += chunk.length;
      most = Math.max(most, inTurn);
    });
  });
  server.on('connection', (socket) => connections.parseInParts(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  for (let at = 0; at < count; at++) {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => undefined);
    sockets.push(socket);
    socket.write(`POST / HTTP/1.1\r\nhost: x\r\ncontent-length: ${length}\r\n\r\n`);
    await new Promise((resolve) => server.once('request', resolve));
  }
  for (const socket of sockets) socket.write(new Uint8Array(length));
  await expect.poll(() => total, { timeout: 10_000 }).toBe(count * length);
  expect(most).toBeLessThan(length);
  server.close();
});

test('refuses more than 256 connections from one remote address, until one closes', async () => {
  const connections = new HttpConnections();
  let port = 0;
  const accept = (address: string) => {
    const ends = { remoteAddress: { value: address }, remotePort: { value: ++port } };
    const socket = Object.defineProperties(new Socket(), ends);
    connections.add(socket);
    sockets.push(socket);
    return socket;
  };
  const flood = Array.from({ length: 300 }, () => accept('10.0.0.6'));
  expect(flood.findIndex(({ destroyed }) => destroyed)).toBe(256);
  expect(accept('10.0.0.1').destroyed).toBe(false);
  await new Promise((resolve) => flood[0]!.destroy().on('close', resolve));
  expect(accept('10.0.0.6').destroyed).toBe(false);
});

test('reads only a few of many dripping connections between two turns of the event loop', async () => {
  const connections = new HttpConnections();
  const server = createServer();
  let reads = 0;
  server.on('connection', (socket) => {
    connections.parseInParts(socket);
    socket.on('data', () => reads++);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (let count = 0; count < 50; count++) {
    sockets.push(connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => undefined));
    await new Promise((resolve) => server.once('connection', resolve));
  }
  const turns = 100;
  for (let turn = 0; turn < turns; turn++) {
    for (const socket of sockets) socket.write('\n');
    await new Promise(setImmediate);
  }
  expect(reads / turns).toBeLessThan(10);
  server.close();
});

/** Opens connections whose every part takes at least a millisecond to parse. */
function costlyConnections() {
  const connections = new HttpConnections();
  const parsed: string[] = [];
  const open = (address: string) => {
    const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: address });
    socket.push = () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      return parsed.push(address) > 0;
    };
    connections.parseInParts(socket);
    sockets.push(socket);
    return socket;
  };
  return { parsed, open };
}

test('lets timers run when many connections send costly input at the same moment', async () => {
  const { parsed, open } = costlyConnections();
  const volley = [...Array.from({ length: 400 }, () => open('10.0.0.6')), open('10.0.0.1')];
  for (const socket of volley) socket.push(new Uint8Array(1_024));
  expect(parsed.length).toBeLessThan(200);
  await vi.waitUntil(() => parsed.length === volley.length, 30_000);
  expect(parsed.indexOf('10.0.0.1')).toBeLessThan(200);
});

test('leaves time to accept connections when costly input arrives in every turn', async () => {
  const { parsed, open } = costlyConnections();
  const startMs = performance.now();
  let parsedAtOnce = 0;
  for (let turn = 0; turn < 10; turn++) {
    const before = parsed.length;
    for (let count = 0; count < 40; count++) open('10.0.0.6').push(new Uint8Array(1_024));
    parsedAtOnce += parsed.length - before;
    await new Promise(setImmediate);
  }
  // The burst of 50 ms, and then a quarter of the time.
  expect(parsedAtOnce).toBeLessThan(60 + (performance.now() - startMs) / 4);
});
