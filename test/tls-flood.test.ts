/** Tests that clients without a token cannot use TLS to exhaust the HTTPS server's time or memory. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { serverIdentity } from '@skep/control-api/certificate';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { afterAll, expect, it } from 'vitest';

const tls = await serverIdentity(new Uint8Array(32).fill(1), '127.0.0.1');
const host = createNodeHost({ trustedCertificates: [tls.certificate] });
const { local } = await host.http.serve(
  { host: '127.0.0.1', port: 0 },
  async (request, remote) => new Response(`${await request.text()} from ${remote.host}`),
  { tls },
);
afterAll(() => host.close());

/** The server supports only the second group, so it asks for another hello (HelloRetryRequest). */
const retry = { ecdhCurve: 'X25519MLKEM768:P-256' };
/** Options that make a hello larger by `kB` kilobytes. */
const padded = (kB: number) => ({ ALPNProtocols: ['http/1.1', ...Array(kB * 4).fill('x'.repeat(249))] });
const open = (localAddress = '127.0.0.1') => connect({ ...local, localAddress }).on('error', () => undefined);
const closed = (socket: Socket) => new Promise((resolve) => socket.resume().once('close', resolve));

function recordHello(options: ConnectionOptions = {}): Promise<Uint8Array> {
  return new Promise((write) => connectTls({ ...options, socket: new Duplex({ read() {}, write }) }));
}

/** Returns the body of the response, or undefined if the server closes the connection first. */
async function post(body: string, options: ConnectionOptions): Promise<string | undefined> {
  const socket = connectTls({ ...local, ...options });
  socket.write(`POST / HTTP/1.0\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  return (await text(socket).catch(() => '')).split('\r\n\r\n')[1];
}

it.each([
  ['a post-quantum hello', padded(1)],
  ['a post-quantum hello and a retry', { ...padded(2), ...retry }],
  ['one hello of 7 kB', { ...padded(7), ecdhCurve: 'X25519' }],
])('serves a large request that directly follows %s', async (_, options) => {
  const body = 'x'.repeat(2_000_000);
  expect(await post(body, options)).toBe(`${body} from 127.0.0.1`);
});

it('does not answer an oversized hello', async () => {
  expect(await post('', padded(60))).toBeUndefined();
});

it('counts the hellos before and after a retry together', async () => {
  expect(await post('', { ...padded(4), ...retry })).toBeUndefined();
});

it('closes a connection that sends invalid TLS after the handshake', async () => {
  const raw = open();
  const stream = new Duplex({ read() {}, write: (chunk, _, done) => void raw.write(chunk, done) });
  raw.on('data', (chunk) => stream.push(chunk));
  const socket = connectTls({ ...local, socket: stream }).on('error', () => undefined);
  await once(socket, 'session');
  raw.write(new Uint8Array(100));
  await closed(raw);
});

it.each([
  ['one address', () => '127.0.0.1'],
  ['many loopback addresses', (place: number) => `127.0.1.${place + 1}`],
])('serves another client before a backlog of handshakes from %s', async (_, addressOf) => {
  const hello = await recordHello();
  const flood = Array.from({ length: 200 }, (_, place) => open(addressOf(place)));
  // The server accepts connections in order, so it has accepted them all when it answers this request.
  await post('', {});
  let answered = 0;
  for (const socket of flood) socket.once('data', () => answered++).write(hello);
  expect(await post('hi', { socket: open('127.0.0.2') })).toBe('hi from 127.0.0.2');
  expect(answered).toBeLessThan(flood.length);
  for (const socket of flood) socket.destroy();
});

it('closes the oldest of too many unfinished handshakes', async () => {
  const hello = await recordHello();
  const oldest = open();
  oldest.write(hello);
  await once(oldest, 'data');
  const flood = Array.from({ length: 512 }, () => open());
  for (const socket of flood) socket.write(hello.subarray(0, 10));
  await closed(oldest);
  expect(await post('hi', {})).toBe('hi from 127.0.0.1');
  for (const socket of flood) socket.destroy();
});
