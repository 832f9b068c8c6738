/** Tests the lenient HTTP client with the kinds of malformed responses that trackers send. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { deflateSync, gzipSync } from 'node:zlib';
import { afterEach, expect, test } from 'vitest';
import { fetchUrl } from './http-client.ts';
import { checkServerIdentity } from './lenient-client.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

type RawResponse = string | Buffer;

/** Starts a server that responds with raw bytes and, by default, disconnects. Returns `host:port`. */
async function serve(
  raw: RawResponse | ((request: string) => RawResponse),
  { port = 0, hangsUp = true } = {},
): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', (request) => {
      socket.write(typeof raw === 'function' ? raw(request.toString('latin1')) : raw);
      if (hangsUp) socket.end();
    });
  });
  server.listen(port, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const online = { isOffline: false, outgoingHost: undefined };
const get = (url: string, timeoutMs = 10_000) => fetchUrl(url, { isLenient: true, timeoutMs }, online);

test.each<[string, RawResponse]>([
  ['70 kB of headers', `HTTP/1.1 200 OK\r\nA: ${'b'.repeat(70_000)}\r\n\r\ngood`],
  ['bare line feeds', 'HTTP/1.1 200 OK\nContent-Length: 4\n\ngood'],
  ['blank lines before the status', '\r\n\r\nHTTP/1.1 200 OK\r\n\r\ngood'],
  ['no reason after the status', 'HTTP/1.1 200\r\n\r\ngood'],
  ['two spaces in the status line', 'HTTP/1.1  200 OK\r\n\r\ngood'],
  ['an odd protocol version', 'http/1 200 OK\r\n\r\ngood'],
  ['a space in the protocol version', 'HTTP 1.1 200 OK\r\n\r\ngood'],
  ['a control character in the reason', 'HTTP/1.1 200 \x01\r\n\r\ngood'],
  ['a preceding 100 Continue', 'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\ngood'],
  ['a space before a colon', 'HTTP/1.1 200 OK\r\nServer : x\r\n\r\ngood'],
  ['a space in a header name', 'HTTP/1.1 200 OK\r\nMy Header: x\r\n\r\ngood'],
  ['a header without a name', 'HTTP/1.1 200 OK\r\n: x\r\n\r\ngood'],
  ['a header without a colon', 'HTTP/1.1 200 OK\r\nnonsense\r\n\r\ngood'],
  ['control characters in a header', 'HTTP/1.1 200 OK\r\nA: \0\x01\r\n\r\ngood'],
  ['a wrong content type', 'HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\n\r\ngood'],
  ['a length that is too long', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ngood'],
  ['a non-numeric length', 'HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\ngood'],
  ['a negative length', 'HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\ngood'],
  ['chunks', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\ng\r\n3 ;x\r\nood\r\n0\r\n\r\n'],
  ['chunks with bare line feeds', 'HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n4\ngood\n0\n\n'],
  ['a truncated last chunk', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\ngood'],
  [
    'gzip',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n'), gzipSync('good')]),
  ],
  ['gzip after a junk line', Buffer.concat([Buffer.from('HTTP/1.1 200 OK\njunk\n'), gzipSync('good')])],
  ['gzip without a header', Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), gzipSync('good')])],
  [
    'bytes after gzip',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), gzipSync('good'), Buffer.from('junk')]),
  ],
  [
    'gzip with a file name',
    Buffer.concat([
      Buffer.from('HTTP/1.1 200 OK\r\n\r\n\x1f\x8b\x08\x08......name\0', 'latin1'),
      gzipSync('good').subarray(10),
    ]),
  ],
  ['deflate', Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), deflateSync('good')])],
  [
    'deflate with a small window',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), deflateSync('good', { windowBits: 9 })]),
  ],
  ['a gzip header without gzip', 'HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\ngood'],
])('reads a response with %s', async (_, raw) => {
  const response = await get(`http://${await serve(raw)}/announce`);
  expect([response.status, await response.text()]).toEqual([200, 'good']);
});

test.each([
  'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood',
  'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ngood\r\n0\r\n\r\n',
])('does not wait for the connection to close after %j', async (raw) => {
  const response = await get(`http://${await serve(raw, { hangsUp: false })}/announce`);
  expect(await response.text()).toBe('good');
});

test.each(['\r\n \r\n', '\0\r\n\r\n'])('follows a redirect whose headers end with %j', async (end) => {
  const target = await serve('HTTP/1.1 200 OK\r\n\r\ngood');
  const address = await serve(`HTTP/1.1 302 Found\r\nLocation: http://${target}/announce${end}`);
  expect(await (await get(`http://${address}/announce`)).text()).toBe('good');
});

test('ends a response without a length on an open connection only if it is complete', async () => {
  const raw = Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), gzipSync('good')]);
  const url = `http://${await serve(raw, { hangsUp: false })}/announce`;
  const expecting = (text: string, timeoutMs: number) => {
    const isComplete = (body: Uint8Array) => String(Buffer.from(body)) === text;
    return fetchUrl(url, { isLenient: true, timeoutMs, isComplete }, online);
  };
  await Promise.all([
    expect(expecting('good', 10_000).then((response) => response.text())).resolves.toBe('good'),
    expect(expecting('good news', 1_000)).rejects.toMatchObject({ code: 'timeout' }),
  ]);
});

test('reads a response that arrives byte by byte', async () => {
  const raw = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\ngo\r\n2\r\nod\r\n0\r\n\r\n';
  const server = createServer((socket) => {
    socket.setNoDelay(true);
    socket.on('error', () => {});
    socket.once('data', async () => {
      for (const byte of raw) {
        socket.write(byte);
        await new Promise(setImmediate);
      }
    });
  }).listen(0, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  const response = await get(`http://127.0.0.1:${(server.address() as AddressInfo).port}/announce`);
  expect(await response.text()).toBe('good');
});

test('sends path, query and headers, and the credentials of the URL as Basic authorization', async () => {
  const address = await serve((request) => `HTTP/1.1 200 OK\r\n\r\n${request}`);
  const response = await fetchUrl(
    `http://al%40ce:s%zz%E9@${address}/announce/a%20b?info_hash=%FF%00`,
    {
      isLenient: true,
      headers: { 'User-Agent': 'test' },
    },
    online,
  );
  expect(await response.text()).toBe(
    [
      'GET /announce/a%20b?info_hash=%FF%00 HTTP/1.1',
      `Host: ${address}`,
      'Accept: */*',
      'Accept-Encoding: gzip',
      'User-Agent: test',
      'Connection: close',
      `Authorization: Basic ${btoa('al@ce:s%zz\xe9')}`,
      '\r\n',
    ].join('\r\n'),
  );
});

test('connects to a port that browsers forbid', async () => {
  // Use the first of these ports that is free.
  for (const port of [6666, 6697, 10080, 6668]) {
    const address = await serve('HTTP/1.1 200 OK\r\n\r\ngood', { port }).catch(() => undefined);
    if (address === undefined) continue;
    expect(await (await get(`http://${address}/announce`)).text()).toBe('good');
    return;
  }
  expect.unreachable();
});

test('follows redirects, and keeps credentials on the same server only', async () => {
  const authorized = (request: string) => String(/^Authorization/m.test(request));
  const other = await serve((request) => `HTTP/1.1 200 OK\r\n\r\n${authorized(request)}`);
  const address = await serve((request) => {
    const location = request.startsWith('GET /announce/away') ? `http://${other}/announce` : '/announce/here';
    if (request.startsWith('GET /announce/here')) return `HTTP/1.1 200 OK\r\n\r\n${authorized(request)}`;
    return `HTTP/1.1 302 Found\r\nLocation: ${location}\r\n\r\n`;
  });
  expect(await (await get(`http://a:b@${address}/announce/stay`)).text()).toBe('true');
  expect(await (await get(`http://a:b@${address}/announce/away`)).text()).toBe('false');
});

test('a tracker URL or redirect cannot reach other local services', async () => {
  const asked: string[] = [];
  const program = await serve((request) => {
    asked.push(request);
    return 'HTTP/1.1 200 OK\r\n\r\ngood';
  });
  const tracker = await serve(`HTTP/1.1 302 F\r\nLocation: http://${program}/admin?delete=all\r\n\r\n`);
  for (const url of [`http://${program}/admin`, `http://${tracker}/announce`])
    await expect(get(url)).rejects.toMatchObject({ code: 'permission' });
  await expect(get(`http://localhost:${program.split(':')[1]}/admin`)).rejects.toMatchObject({
    code: 'permission',
  });
  expect(asked).toEqual([]);
});

test.each<[string, RawResponse, string]>([
  ['another protocol', 'SSH-2.0-OpenSSH_9.6\r\n', 'io'],
  ['an empty response', '', 'reset'],
  ['an endless redirect', 'HTTP/1.1 302 F\r\nLocation: /announce\r\n\r\n', 'unreachable'],
  ['a redirect to a file', 'HTTP/1.1 302 F\r\nLocation: file:///etc/passwd\r\n\r\n', 'unreachable'],
  ['endless headers', `HTTP/1.1 200 OK\r\n${`A: ${'b'.repeat(100)}\r\n`.repeat(20_000)}`, 'too-large'],
  [
    'a gzip bomb',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), gzipSync(Buffer.alloc(3_000_000))]),
    'too-large',
  ],
])('rejects %s without revealing secrets from the URL', async (_, raw, code) => {
  const error = await get(`http://user:secret@${await serve(raw)}/announce/passkey`).catch(
    (reason) => reason,
  );
  expect(error.code).toBe(code);
  expect(error.message).not.toMatch(/secret|passkey/);
});

test('truncates a response at 2 MiB', async () => {
  const address = await serve(`HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(3 * 2 ** 20)}`, { hangsUp: false });
  const { byteLength } = await (await get(`http://${address}/announce`)).arrayBuffer();
  expect(byteLength).toBeGreaterThan(2 ** 21 - 100);
  expect(byteLength).toBeLessThanOrEqual(2 ** 21);
});

test('times out if the server does not finish its headers', async () => {
  const address = await serve('HTTP/1.1 200 OK\r\n', { hangsUp: false });
  const error = await get(`http://user:secret@${address}/announce`, 50).catch((reason) => reason);
  expect(error.code).toBe('timeout');
  expect(error.message).not.toContain('secret');
});

test('uses outgoingHost as the source address', async () => {
  const server = createServer((socket) => {
    socket.end(`HTTP/1.1 200 OK\r\n\r\n${socket.remoteAddress}`);
  });
  servers.push(server);
  server.listen(0, '0.0.0.0');
  await once(server, 'listening');
  const url = `http://localhost:${(server.address() as AddressInfo).port}/announce`;
  const response = await fetchUrl(url, { isLenient: true }, { ...online, outgoingHost: '127.0.0.2' });
  expect(await response.text()).toBe('127.0.0.2');
});

test.each([
  '/announce/a\\b',
  '/announce/%2e/%5C%255C?a=\\%25',
  '/announce/a..b',
  '/announce/{^`}?a=\'"<>%27',
])('sends the path %s unchanged', async (path) => {
  const address = await serve((request) =>
    request.startsWith('GET /announce ')
      ? `HTTP/1.1 302 F\r\nLocation: ${path}\r\n\r\n`
      : `HTTP/1.1 200 OK\r\n\r\n${request.split(' ')[1]}`,
  );
  for (const first of [path, '/announce'])
    expect(await (await get(`http://${address}${first}`)).text()).toBe(path);
});

test.each(['/../', '/%2e%2E/', '\\..\\', '%2f.%2e%2f'])(
  'blocks the local path /announce%sadmin',
  async (up) => {
    const address = await serve('HTTP/1.1 200 OK\r\n\r\ngood');
    await expect(get(`http://${address}/announce${up}admin`)).rejects.toMatchObject({ code: 'permission' });
  },
);

test.each([
  ['/announce/\xe9?a=\xc3\xa0', '/announce/%E9?a=%C3%A0'],
  ['/announce/a\0b', '/announce/a%00b'],
  ['/announce/first\r\nLocation: /announce/second', '/announce/first'],
])('follows a redirect to %j', async (location, path) => {
  const address = await serve((request) =>
    request.startsWith('GET /announce ')
      ? Buffer.from(`HTTP/1.1 302 F\r\nLocation: ${location}\r\n\r\n`, 'latin1')
      : `HTTP/1.1 200 OK\r\n\r\n${request.split(' ')[1]}`,
  );
  expect(await (await get(`http://${address}/announce`)).text()).toBe(path);
});

test('sends Accept headers, and returns the cookie of a redirect to its origin only', async () => {
  const echo = await serve((request) => `HTTP/1.1 200 OK\n\n${request}`);
  const gate = await serve((request) => {
    const origin = request.includes('Cookie: key=1\r\n') ? `http://${echo}` : '';
    return `HTTP/1.1 302 Found\nSet-Cookie: key=1; Path=/\nLocation: ${origin}/announce\n\n`;
  });
  const request = await (await get(`http://${gate}/announce`)).text();
  expect(request).toContain('Accept: */*\r\nAccept-Encoding: gzip');
  expect(request).not.toContain('Cookie');
});

test('matches a certificate with a host name that ends in a number', () => {
  // Self-signed for tracker.1.
  const certificate = new X509Certificate(`-----BEGIN CERTIFICATE-----
MIIBQjCB9aADAgECAhR19u2QifdFnbWgW4zU0nFRflfb6DAFBgMrZXAwDDEKMAgG
A1UEAwwBeDAeFw0yNjEyMjUyMDA2MDBaFw0yNzAxMjQyMDA2MDBaMAwxCjAIBgNV
BAMMAXgwKjAFBgMrZXADIQAQSUmhtVjEnDzqeCKKV9QqwklFz6XnYzzDBvlYODjJ
1qNpMGcwHQYDVR0OBBYEFML71T+f7c8CJwoIy4EaQ9xuvfUkMB8GA1UdIwQYMBaA
FML71T+f7c8CJwoIy4EaQ9xuvfUkMA8GA1UdEwEB/wQFMAMBAf8wFAYDVR0RBA0w
C4IJdHJhY2tlci4xMAUGAytlcANBAPxYOIyWvB7oxEM+jz4fN44soy1iQtkSQFGE
FZ9D9FakndUzhMMIGhKW4MrCUGR2DSCeUvRzyRyi7Lh7wXPUqAI=
-----END CERTIFICATE-----`).toLegacyObject();
  expect(checkServerIdentity('tracker.1', certificate)).toBeUndefined();
  for (const other of ['tracker.2', 'tracker.lan', '127.0.0.1', '::1'])
    expect(checkServerIdentity(other, certificate)).toBeInstanceOf(Error);
});
