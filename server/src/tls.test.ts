/**
 * Tests NodeHost's HTTPS with control API certificates. All tests share one host, because Node's list of
 * trusted certificates is process-wide.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { serverIdentity } from '@skep/control-api/certificate';
import type { HttpServer, ServerIdentity } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { afterAll, expect, it } from 'vitest';

const LOOPBACK = '127.0.0.1';
const trusted = await serverIdentity(new Uint8Array(32).fill(1), LOOPBACK);
const untrusted = await serverIdentity(new Uint8Array(32).fill(2), LOOPBACK);
const otherName = await serverIdentity(new Uint8Array(32).fill(3), 'control-api.bees.skep.internal');
const host = createNodeHost({ trustedCertificates: [trusted.certificate, otherName.certificate] });

afterAll(() => host.close());

const serve = (tls?: ServerIdentity): Promise<HttpServer> =>
  host.http.serve({ host: LOOPBACK, port: 0 }, (request) => new Response(request.url), tls && { tls });
const fetchFrom = (server: HttpServer, scheme: 'http' | 'https') =>
  host.http.fetch(`${scheme}://${LOOPBACK}:${server.local.port}/where`);

it('fetches from a server with a trusted certificate', async () => {
  const server = await serve(trusted);
  const response = await fetchFrom(server, 'https');
  expect(await response.text()).toBe(`https://${LOOPBACK}:${server.local.port}/where`);
});

it.each([
  ['has an untrusted certificate', untrusted, 'https', 'untrusted', /certificate is not trusted/],
  ['has a certificate for another name', otherName, 'https', 'untrusted', /for another name/],
  ['does not speak TLS', undefined, 'https', 'unreachable', /does not use TLS/],
  ['speaks TLS only', trusted, 'http', 'reset', /dropped the connection/],
] as const)('fails to fetch from a server that %s', async (_, tls, scheme, code, message) => {
  const server = await serve(tls);
  const error = await fetchFrom(server, scheme).catch((reason: unknown) => reason);
  expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
  // The server still works after rejecting a connection.
  if (tls === trusted) expect((await fetchFrom(server, 'https')).status).toBe(200);
});

it('aborts a pending handshake when the server closes', async () => {
  const server = await serve(trusted);
  const socket = connect(server.local.port, LOOPBACK);
  await once(socket, 'connect');
  const ended = once(socket, 'close');
  socket.on('error', () => undefined);
  await server.close();
  await ended;
});

it('closes a connection that sends invalid HTTP and then invalid TLS', async () => {
  const server = await serve(trusted);
  const raw = connect({ ...server.local, allowHalfOpen: true }).on('error', () => undefined);
  // A separate stream for TLS, so that the test can still write to the socket directly.
  const stream = new Duplex({ read() {}, write: (chunk, _, done) => void raw.write(chunk, done) });
  raw.on('data', (chunk) => stream.push(chunk));
  const socket = connectTls({ socket: stream, host: LOOPBACK }).on('error', () => undefined);
  socket.write('nonsense\r\n\r\n');
  await once(socket, 'readable');
  let sentMiB = 0;
  while (!raw.destroyed && ++sentMiB < 200)
    await new Promise((done) => raw.write(new Uint8Array(2 ** 20), done));
  raw.destroy();
  expect(sentMiB).toBeLessThan(200);
});
