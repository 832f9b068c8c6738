/**
 * Tests ShapedHost on real sockets. Real timing varies, so these tests check only order and lower bounds. The
 * simulator's tests check exact timing.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { describeHost } from '../compliance/index.ts';
import { Probe, pattern, sameBytes } from '../compliance/probe.ts';
import { createNodeHost, type NodeHost } from '../node/index.ts';
import { ShapedHost } from './index.ts';

describeHost('ShapedHost over NodeHost', async () => {
  const uncaught: unknown[] = [];
  const directory = await mkdtemp(join(tmpdir(), 'skep-shaped-'));
  const hosts = [0, 1].map(() => createNodeHost({ onUncaught: (error) => uncaught.push(error) }));
  const makeMachine = async (index: number) => ({
    host: new ShapedHost(hosts[index]!),
    address: '127.0.0.1',
    scratch: await mkdtemp(join(directory, `machine-${index}-`)),
  });
  return {
    machines: [await makeMachine(0), await makeMachine(1)],
    uncaught,
    run: (body) => body(),
    async close() {
      await Promise.all(hosts.map((host) => host.close()));
      await rm(directory, { recursive: true });
    },
  };
});

let nodes: NodeHost[];
let near: ShapedHost;
let far: ShapedHost;
const LOOPBACK = '127.0.0.1';

beforeEach(() => {
  nodes = [0, 1].map(() => createNodeHost());
  [near, far] = nodes.map((node) => new ShapedHost(node)) as [ShapedHost, ShapedHost];
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.close()));
});

const sleep = (ms: number) => new Promise<void>((resolve) => void near.clock.setTimer(ms, resolve));

async function connect(): Promise<{ client: Probe; server: Probe }> {
  const [client, server] = [new Probe(), new Probe()];
  const listener = await far.net.listenTcp({ host: LOOPBACK, port: 0 }, (connection) => {
    server.connection = connection;
    return server;
  });
  client.connection = near.net.connectTcp(listener.local, client);
  await client.until(() => client.calls.includes('open'));
  await server.until(() => server.calls.includes('open'));
  return { client, server };
}

test.each(['up', 'down'] as const)(
  'the %slink stays within its rate and delivers the bytes unchanged',
  async (way) => {
    const { client, server } = await connect();
    const sent = pattern(100_000);
    if (way === 'up') near.setConditions({ link: { upBytesPerSecond: 500_000 } });
    else far.setConditions({ link: { downBytesPerSecond: 500_000 } });
    const startMs = near.clock.now();
    client.connection.send(sent);
    client.connection.close();
    await server.until(() => server.closed);
    expect(sameBytes(server.received, sent)).toBe(true);
    expect(server.closeError).toBeUndefined();
    // 100,000 bytes take 200 ms at this rate. Allow 35 ms less, because 16 KiB may be delivered before their
    // transfer time has passed.
    expect(near.clock.now() - startMs).toBeGreaterThan(165);
  },
);

test('a delay applies to TCP and UDP traffic', async () => {
  const { client, server } = await connect();
  const arrived = Promise.withResolvers<void>();
  const receiver = await far.net.bindUdp({ host: LOOPBACK, port: 0 }, () => arrived.resolve());
  const sender = await near.net.bindUdp({ host: LOOPBACK, port: 0 }, () => undefined);
  near.setConditions({ paths: [{ with: [LOOPBACK], delayMs: 40 }] });
  const startMs = near.clock.now();
  client.connection.send(Uint8Array.of(1));
  sender.send(Uint8Array.of(1), receiver.local);
  await Promise.all([server.until(() => server.received.length === 1), arrived.promise]);
  expect(near.clock.now() - startMs).toBeGreaterThanOrEqual(40);
});

test('bytes stay in order when a delay is removed', async () => {
  const { client, server } = await connect();
  near.setConditions({ paths: [{ with: [LOOPBACK], delayMs: 40 }] });
  client.connection.send(Uint8Array.of(1));
  near.setConditions({});
  client.connection.send(Uint8Array.of(2));
  await server.until(() => server.received.length === 2);
  expect([...server.received]).toEqual([1, 2]);
});

test('a cut blocks TCP and HTTP traffic until it is removed', async () => {
  const { client, server } = await connect();
  const web = await far.http.serve({ host: LOOPBACK, port: 0 }, () => new Response('here'));
  const url = `http://${LOOPBACK}:${web.local.port}/`;
  near.setConditions({ paths: [{ with: 'any', cut: 'both' }] });
  client.connection.send(Uint8Array.of(1));
  server.connection.send(Uint8Array.of(2));
  await expect(near.http.fetch(url, { timeoutMs: 50 })).rejects.toMatchObject({ code: 'timeout' });
  const held = near.http.fetch(url);
  await sleep(50);
  expect([server.received.length, client.received.length]).toEqual([0, 0]);
  near.setConditions({});
  expect(await (await held).text()).toBe('here');
  await Promise.all([
    server.until(() => server.received.length === 1),
    client.until(() => client.received.length === 1),
  ]);
  await web.close();
});

test('at most 64 responses to one host wait for a slow link', async () => {
  let handled = 0;
  const web = await far.http.serve(
    { host: LOOPBACK, port: 0 },
    () => new Response(String(++handled).repeat(10_000)),
  );
  const fetchStatus = async () => {
    const response = await near.http.fetch(`http://${LOOPBACK}:${web.local.port}/`);
    await response.arrayBuffer();
    return response.status;
  };
  far.setConditions({ paths: [{ with: 'any', cut: 'out' }] });
  const held = Array.from({ length: 64 }, fetchStatus);
  await expect.poll(() => handled).toBe(64);
  const surplus = fetchStatus();
  await sleep(100);
  expect(handled).toBe(64);
  far.setConditions({ link: { upBytesPerSecond: 10_000_000 } });
  await Promise.all([...held, surplus]);
  expect(await fetchStatus()).toBe(200);
});

test('a busy connection does not keep the messages that it has sent', { tags: ['slow'] }, async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage: () => void = runInNewContext('gc');
  const { client, server } = await connect();
  near.setConditions({ link: { upBytesPerSecond: 200_000 }, paths: [{ with: 'any', delayMs: 200 }] });
  const send = () => {
    const message = new Uint8Array(1_000);
    client.connection.send(message);
    return new WeakRef(message.buffer);
  };
  const sent = Array.from({ length: 5_000 }, send).slice(0, 20);
  await server.until(() => server.received.length >= 40_000);
  const kept = () => {
    collectGarbage();
    return sent.filter((message) => message.deref() !== undefined).length;
  };
  // One collection is not always enough: V8 may hold a closure while it optimises it on another thread.
  await expect.poll(kept).toBe(0);
});
