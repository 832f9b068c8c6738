/** The lenient HTTP client against servers that send raw bytes, as odd trackers do. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { deflateSync, gzipSync } from 'node:zlib';
import { afterEach, expect, test } from 'vitest';
import { fetchUrl } from './http-client.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

type Answer = string | Buffer;

/** Answers each request with raw bytes, then hangs up unless told otherwise. Gives `host:port`. */
async function serve(
  answer: Answer | ((request: string) => Answer),
  { port = 0, hangsUp = true } = {},
): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', (request) => {
      socket.write(typeof answer === 'function' ? answer(request.toString('latin1')) : answer);
      if (hangsUp) socket.end();
    });
  });
  server.listen(port, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const online = { isOffline: false, outgoingHost: undefined };
const ask = (url: string, timeoutMs = 10_000) => fetchUrl(url, { isLenient: true, timeoutMs }, online);

test.each<[string, Answer]>([
  ['bare line feeds', 'HTTP/1.1 200 OK\nContent-Length: 4\n\ngood'],
  ['blank lines before the status', '\r\n\r\nHTTP/1.1 200 OK\r\n\r\ngood'],
  ['no reason after the status', 'HTTP/1.1 200\r\n\r\ngood'],
  ['two spaces in the status line', 'HTTP/1.1  200 OK\r\n\r\ngood'],
  ['an odd protocol version', 'http/1 200 OK\r\n\r\ngood'],
  ['a control character in the reason', 'HTTP/1.1 200 \x01\r\n\r\ngood'],
  ['a preliminary answer', 'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\ngood'],
  ['a space before a colon', 'HTTP/1.1 200 OK\r\nServer : x\r\n\r\ngood'],
  ['a space in a header name', 'HTTP/1.1 200 OK\r\nMy Header: x\r\n\r\ngood'],
  ['a header without a name', 'HTTP/1.1 200 OK\r\n: x\r\n\r\ngood'],
  ['a header without a colon', 'HTTP/1.1 200 OK\r\nnonsense\r\n\r\ngood'],
  ['control characters in a header', 'HTTP/1.1 200 OK\r\nA: \0\x01\r\n\r\ngood'],
  ['a wrong content type', 'HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\n\r\ngood'],
  ['a length that is too long', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ngood'],
  ['a length that is no number', 'HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\ngood'],
  ['a negative length', 'HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\ngood'],
  ['chunks', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\ng\r\n3 ;x\r\nood\r\n0\r\n\r\n'],
  ['chunks with bare line feeds', 'HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n4\ngood\n0\n\n'],
  ['a last chunk cut short', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\ngood'],
  [
    'gzip',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n'), gzipSync('good')]),
  ],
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
  ['a gzip header without gzip', 'HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\ngood'],
])('reads an answer with %s', async (_, answer) => {
  const response = await ask(`http://${await serve(answer)}/announce`);
  expect([response.status, await response.text()]).toEqual([200, 'good']);
});

test.each([
  'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood',
  'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ngood\r\n0\r\n\r\n',
])('does not wait for the server to hang up after %j', async (answer) => {
  const response = await ask(`http://${await serve(answer, { hangsUp: false })}/announce`);
  expect(await response.text()).toBe('good');
});

test('reads an answer that arrives byte by byte', async () => {
  const answer = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\ngo\r\n2\r\nod\r\n0\r\n\r\n';
  const server = createServer((socket) => {
    socket.setNoDelay(true);
    socket.on('error', () => {});
    socket.once('data', async () => {
      for (const byte of answer) {
        socket.write(byte);
        await new Promise(setImmediate);
      }
    });
  }).listen(0, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  const response = await ask(`http://127.0.0.1:${(server.address() as AddressInfo).port}/announce`);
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
      'User-Agent: test',
      'Connection: close',
      `Authorization: Basic ${btoa('al@ce:s%zz\xe9')}`,
      '\r\n',
    ].join('\r\n'),
  );
});

test('asks at a port that browsers forbid', async () => {
  // One of them is free, unless the machine is full of chat servers.
  for (const port of [6666, 6697, 10080, 6668]) {
    const address = await serve('HTTP/1.1 200 OK\r\n\r\ngood', { port }).catch(() => undefined);
    if (address === undefined) continue;
    expect(await (await ask(`http://${address}/announce`)).text()).toBe('good');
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
  expect(await (await ask(`http://a:b@${address}/announce/stay`)).text()).toBe('true');
  expect(await (await ask(`http://a:b@${address}/announce/away`)).text()).toBe('false');
});

test('a tracker cannot make this computer ask its own programs', async () => {
  const asked: string[] = [];
  const program = await serve((request) => {
    asked.push(request);
    return 'HTTP/1.1 200 OK\r\n\r\ngood';
  });
  const tracker = await serve(`HTTP/1.1 302 F\r\nLocation: http://${program}/admin?delete=all\r\n\r\n`);
  for (const url of [`http://${program}/admin`, `http://${tracker}/announce`])
    await expect(ask(url)).rejects.toMatchObject({ code: 'permission' });
  await expect(ask(`http://localhost:${program.split(':')[1]}/admin`)).rejects.toMatchObject({
    code: 'permission',
  });
  expect(asked).toEqual([]);
});

test.each<[string, Answer, string]>([
  ['another protocol', 'SSH-2.0-OpenSSH_9.6\r\n', 'io'],
  ['nothing', '', 'reset'],
  ['an endless redirect', 'HTTP/1.1 302 F\r\nLocation: /announce\r\n\r\n', 'unreachable'],
  ['a redirect to a file', 'HTTP/1.1 302 F\r\nLocation: file:///etc/passwd\r\n\r\n', 'unreachable'],
  ['endless headers', `HTTP/1.1 200 OK\r\n${'A: b\r\n'.repeat(20_000)}`, 'too-large'],
  [
    'a gzip bomb',
    Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), gzipSync(Buffer.alloc(3_000_000))]),
    'too-large',
  ],
])('%s is an error that does not show the URL', async (_, answer, code) => {
  const error = await ask(`http://user:secret@${await serve(answer)}/announce/passkey`).catch(
    (reason) => reason,
  );
  expect(error.code).toBe(code);
  expect(error.message).not.toMatch(/secret|passkey/);
});

test('reads 2 MiB of a longer answer, and no more', async () => {
  const address = await serve(`HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(3 * 2 ** 20)}`, { hangsUp: false });
  const { byteLength } = await (await ask(`http://${address}/announce`)).arrayBuffer();
  expect(byteLength).toBeGreaterThan(2 ** 21 - 100);
  expect(byteLength).toBeLessThanOrEqual(2 ** 21);
});

test('gives up a server that does not finish its headers in time', async () => {
  const address = await serve('HTTP/1.1 200 OK\r\n', { hangsUp: false });
  const error = await ask(`http://user:secret@${address}/announce`, 50).catch((reason) => reason);
  expect(error.code).toBe('timeout');
  expect(error.message).not.toContain('secret');
});

test('requests come from the given address', async () => {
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
