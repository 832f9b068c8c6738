/** Tests the HTTP client with the odd responses of real servers, and with hostile ones. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { deflateSync, gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readAtMost } from '../../bytes.ts';
import { HostError } from '../../host.ts';
import { createNodeHost } from '../index.ts';

const { http } = createNodeHost({ outgoingHost: '127.0.0.2' });

/** Starts a server that calls `respond` for each request. Returns its port. */
async function serve(respond: (socket: Socket, request: string) => void): Promise<number> {
  const server = createServer((socket) => {
    socket.on('error', () => {}).on('data', (request) => respond(socket, String(request)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

async function fetchRaw(raw: string | Buffer): Promise<Response> {
  return http.fetch(`http://user:secret@127.0.0.1:${await serve((socket) => socket.end(raw))}/passkey`);
}

const encoded = (coding: string, body: Buffer) =>
  Buffer.concat([Buffer.from(`HTTP/1.1 200 OK\r\nContent-Encoding: ${coding}\r\n\r\n`), body]);

test.each<[string, string | Buffer]>([
  ['no length', 'HTTP/1.0 200 OK\r\n\r\ngood'],
  ['bare line feeds', 'HTTP/1.1 200 OK\nContent-Length: 4\n\ngood'],
  ['no reason after the status', 'HTTP/1.1 200\r\n\r\ngood'],
  ['control characters in a header', 'HTTP/1.1 200 OK\r\nA: a\0\x01b\r\n\r\ngood'],
  ['bytes after the body', 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood junk'],
  ['gzip', encoded('gzip', gzipSync('good'))],
  ['deflate', encoded('deflate', deflateSync('good'))],
])('reads a response with %s', async (_, raw) => {
  const response = await fetchRaw(raw);
  expect([response.status, await response.text()]).toEqual([200, 'good']);
});

test.each<[string, string | Buffer, string]>([
  ['another protocol', 'SSH-2.0-OpenSSH_9.6\r\n', 'io'],
  ['an empty response', '', 'reset'],
  ['a truncated body', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ngood', 'reset'],
  ['an invalid chunk', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n', 'reset'],
  ['endless headers', `HTTP/1.1 200 OK\r\n${'A: b\r\n'.repeat(20_000)}`, 'io'],
  ['invalid gzip', encoded('gzip', Buffer.from('good')), 'io'],
])('rejects %s without revealing secrets from the URL', async (_, raw, code) => {
  const error = await fetchRaw(raw)
    .then((response) => response.text())
    .catch((reason) => reason);
  expect(error).toMatchObject({ code, message: expect.not.stringMatching(/secret|passkey/) });
});

test.each(['101 Switching\r\nUpgrade: a\r\nConnection: upgrade', '101 Switching', '999 Odd'])(
  'the response %j fails and closes its connection',
  async (head) => {
    const closed = Promise.withResolvers();
    const port = await serve((socket) =>
      socket.on('close', closed.resolve).write(`HTTP/1.1 ${head}\r\n\r\nbody`),
    );
    await expect(http.fetch(`http://127.0.0.1:${port}/`)).rejects.toBeInstanceOf(HostError);
    await closed.promise;
  },
);

test('stops a gzip bomb when the caller stops reading', async () => {
  const closed = Promise.withResolvers();
  const bomb = encoded('gzip', gzipSync(Buffer.alloc(20_000_000)));
  const port = await serve((socket) => socket.on('close', closed.resolve).write(bomb));
  const { body } = await http.fetch(`http://127.0.0.1:${port}/`);
  expect(await readAtMost(body, 100_000)).toBeUndefined();
  await closed.promise;
});

test('uses outgoingHost as the source address only if asked to', {
  tags: ['needs-loopback-range'],
}, async () => {
  const port = await serve((socket) => socket.end(`HTTP/1.1 200 OK\r\n\r\n${socket.remoteAddress}`));
  const sourceOf = async (isFromOutgoingHost: boolean) =>
    (await http.fetch(`http://localhost:${port}/`, { isFromOutgoingHost })).text();
  expect([await sourceOf(true), await sourceOf(false)]).toEqual(['127.0.0.2', '127.0.0.1']);
});

test('checks the address of a host name, on a new connection and on a kept one', async () => {
  const respond = vi.fn((socket: Socket) => socket.write('HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'));
  const url = `http://localhost:${await serve(respond)}/`;
  const checkAddress = () => {
    throw new HostError('blocked', 'refused by the test');
  };
  await expect(http.fetch(url, { checkAddress })).rejects.toThrow('refused by the test');
  await (await http.fetch(url)).text();
  await new Promise(setImmediate);
  await expect(http.fetch(url, { checkAddress })).rejects.toThrow('refused by the test');
  await (await http.fetch(url)).text();
  expect(respond).toHaveBeenCalledTimes(2);
});

test('survives a server that responds and resets the connection during an upload', async () => {
  const port = await serve((socket) => {
    socket.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nno');
    socket.resetAndDestroy();
  });
  const upload = http.fetch(`http://127.0.0.1:${port}/`, {
    method: 'POST',
    body: new Uint8Array(20_000_000),
  });
  // The reset may overtake the response. An uncaught error fails the test run.
  const outcome = await upload.then((response) => response.text()).catch((error) => error);
  expect(outcome === 'no' || outcome instanceof HostError).toBe(true);
});

test('leaves a stream unread if the socket file refuses, so that the caller can send it another way', async () => {
  const chunks = vi.fn(async function* () {
    yield Uint8Array.of(1);
  });
  const init = { method: 'PUT', socketFile: '/missing.sock', bodyStream: { [Symbol.asyncIterator]: chunks } };
  await expect(http.fetch('http://127.0.0.1:1/', init)).rejects.toMatchObject({ code: 'refused' });
  expect(chunks).not.toHaveBeenCalled();
});
