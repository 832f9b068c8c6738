/** Tests the connection limit and bans. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { afterEach, expect, test, vi } from 'vitest';
import { formatMagnet } from '../../metainfo/index.ts';
import type { Node } from '../../node.ts';
import { isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { encodeExtensionHandshake } from '../../wire/extension-messages.ts';
import { encodeHandshake, encodeMessage } from '../../wire/peer-messages.ts';
import { builtInExtensions } from '../extensions/index.ts';
import { encodeMetadataMessage, utMetadata } from '../extensions/ut-metadata.ts';

const swarm = new LocalSwarm();
const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

/** Connects from 127.0.0.1, sends a handshake, and stays idle. */
async function occupy(
  node: Node,
  infoHash: Uint8Array,
  options: { peerId?: Uint8Array; localPort?: number; localAddress?: string; extensions?: boolean } = {},
): Promise<Socket> {
  const { peerId = randomBytes(20), localPort, localAddress, extensions = false } = options;
  const socket = connect({ port: node.listen.port, host: '127.0.0.1', localPort, localAddress });
  sockets.push(socket);
  socket.write(encodeHandshake({ infoHash, peerId, supports: { extensions, fast: false, dht: false } }));
  await once(socket, 'data');
  return socket;
}

/** Claims to listen at `listenPort` and serves corrupt metadata. Resolves when the node disconnects. */
async function sendBadMetadata(socket: Socket, listenPort: number): Promise<void> {
  const id = builtInExtensions.indexOf(utMetadata) + 1;
  const send = (id: number, payload: Uint8Array) =>
    socket.write(encodeMessage({ type: 'extended', id, payload }));
  send(
    0,
    encodeExtensionHandshake({
      ids: new Map([['ut_metadata', id]]),
      listenPort,
      fields: new Map([['metadata_size', 10]]),
    }),
  );
  let received = '';
  socket.on('data', (bytes) => {
    received += bytes.toString('latin1');
    if (!received.includes('8:msg_typei0e')) return;
    received = '';
    send(id, encodeMetadataMessage({ type: 'data', piece: 0, totalSize: 10, data: new Uint8Array(10) }));
  });
  await once(socket, 'close');
}

test('connections from one host cannot lock out other hosts', {
  tags: ['needs-loopback-range'],
}, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const node = await swarm.makeNode({ maxPeers: 5 });
  const torrent = await swarm.seed(node, metainfo);
  for (let count = 0; count < 5; count++) await occupy(node, metainfo.info.infoHash);
  expect(torrent.status().peers.connected).toBe(5);
  const host = createNodeHost({ outgoingHost: '127.0.0.2' });
  try {
    const leech = await swarm.makeNode({}, host);
    const contentRoot = join(swarm.scratch, 'leech');
    await (await leech.add({ metainfo, contentRoot, mode: 'download', peers: [node.listen] })).waitFor(
      isDone,
    );
    await leech.close();
  } finally {
    await host.close();
  }
});

test('a new peer replaces a peer from the same host only if that peer was idle for a minute', async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const real = swarm.makeHost();
  let laterMs = 0;
  const clock: typeof real.clock = {
    now: () => real.clock.now() + laterMs,
    wallTime: () => real.clock.wallTime(),
    setTimer: (delayMs, callback) => real.clock.setTimer(delayMs, callback),
  };
  const node = await swarm.makeNode({ maxPeers: 2 }, { ...real, clock });
  const torrent = await swarm.seed(node, metainfo);
  const first = await occupy(node, metainfo.info.infoHash);
  await occupy(node, metainfo.info.infoHash);
  const refused = await occupy(node, metainfo.info.infoHash);
  await once(refused.resume(), 'end');
  laterMs = 61_000;
  await occupy(node, metainfo.info.infoHash);
  await once(first.resume(), 'close');
  expect(torrent.status().peers.connected).toBe(2);
});

test('an attacker cannot get a seed banned by using its peer id and port', { tags: ['slow'] }, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const { infoHash } = metainfo.info;
  const [node, leech] = [await swarm.makeNode(), await swarm.makeNode()];
  await swarm.seed(node, metainfo);
  const magnet = formatMagnet({ infoHash, trackers: [], peers: [] });
  const torrent = await leech.add({ magnet, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' });
  // The torrent accepts no peers before this state.
  await torrent.waitFor(({ state }) => state === 'metadata');
  // A port that the system picks without `bind` may also serve other connections, and could not be bound again.
  const localAddress = '127.0.0.1';
  const attacker = await occupy(leech, infoHash, { localAddress, peerId: node.peerId, extensions: true });
  const localPort = attacker.localPort!;
  await sendBadMetadata(attacker, node.listen.port);
  // The attacker's own address is banned.
  const again = await occupy(leech, infoHash, { localAddress, localPort });
  // The socket may already be closed or reset.
  again.on('error', () => undefined).resume();
  while (!again.closed) await new Promise((resolve) => setTimeout(resolve, 10));
  torrent.addPeers([node.listen]);
  expect(torrent.status().peers.banned).toBe(0);
  await torrent.waitFor(isDone);
});

test('an idle attacker on another host cannot hide a seed by using its peer id', {
  tags: ['needs-loopback-range'],
}, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const node = await swarm.makeNode({ listen: { host: '127.0.0.2', port: 0 } });
  // With the lower peer id, the leech never prefers its own connection.
  const leech = await swarm.makeNode({ peerIdPrefix: '!' });
  await swarm.seed(node, metainfo);
  const torrent = await leech.add({ metainfo, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' });
  await torrent.waitFor(({ state }) => state === 'downloading');
  await occupy(leech, metainfo.info.infoHash, { peerId: node.peerId });
  torrent.addPeers([node.listen]);
  await torrent.waitFor(isDone);
});

test('a seed serves a local peer whose address an attacker has used to get it banned', {
  tags: ['needs-loopback-range', 'slow'],
}, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const node = await swarm.makeNode();
  const infoHash = randomBytes(20);
  const magnet = formatMagnet({ infoHash, trackers: [], peers: [] });
  const earlier = await node.add({ magnet, contentRoot: join(swarm.scratch, 'other'), mode: 'download' });
  await earlier.waitFor(({ state }) => state === 'metadata');
  await sendBadMetadata(await occupy(node, infoHash, { localAddress: '127.0.0.2', extensions: true }), 1);
  await node.remove(earlier);
  expect(node.reputation.bans()).toMatchObject([{ peer: '127.0.0.2' }]);
  const leech = await swarm.makeNode({ listen: { host: '127.0.0.2', port: 0 } });
  const torrent = await leech.add({ metainfo, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' });
  await swarm.seed(node, metainfo, { peers: [leech.listen] });
  await torrent.waitFor(isDone);
});

test('a local attacker cannot delay the next call to a seed by failing under its port', {
  tags: ['slow'],
}, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const { infoHash } = metainfo.info;
  const [node, leech] = [await swarm.makeNode(), await swarm.makeNode()];
  await swarm.seed(node, metainfo);
  const magnet = formatMagnet({ infoHash, trackers: [], peers: [] });
  const torrent = await leech.add({ magnet, contentRoot: join(swarm.scratch, 'leech'), mode: 'download' });
  await torrent.waitFor(({ state }) => state === 'metadata');
  await sendBadMetadata(await occupy(leech, infoHash, { extensions: true }), node.listen.port);
  await expect.poll(() => torrent.status().peers.connected, { timeout: 20_000 }).toBe(0);
  expect(torrent.status().peers.failed).toEqual({});
  await torrent.waitFor(isDone);
});

test('all torrents together keep 1,024 connections, and the largest makes room', {
  tags: ['slow'],
}, async () => {
  const node = await swarm.makeNode({ maxPeers: 999 });
  const add = (digit: string) =>
    node.add({
      magnet: `magnet:?xt=urn:btih:${digit.repeat(40)}`,
      contentRoot: swarm.scratch,
      mode: 'download',
    });
  const torrents = [await add('a'), await add('b')] as const;
  const counts = () => torrents.map((torrent) => torrent.status().peers.connected);
  for (const torrent of torrents) await torrent.waitFor(({ state }) => state === 'metadata');
  for (let count = 0; count < 998; count++) await occupy(node, torrents[0].infoHash);
  for (let count = 0; count < 30; count++) await occupy(node, torrents[1].infoHash);
  expect(counts()).toEqual([994, 30]);
  await occupy(node, torrents[0].infoHash);
  expect(counts()).toEqual([994, 30]);
});

test('false peers in many torrents cause few connection attempts, and a real peer is still reached', {
  tags: ['slow'],
}, async () => {
  const metainfo = await swarm.makeContent({ 'a.bin': 300_000 });
  const seed = await swarm.makeNode();
  await swarm.seed(seed, metainfo);
  const real = swarm.makeHost();
  let attempts = 0;
  const net: typeof real.net = Object.create(real.net);
  net.listenTcp = (...args) => real.net.listenTcp(...args);
  net.connectTcp = (...args) => {
    attempts++;
    return real.net.connectTcp(...args);
  };
  const node = await swarm.makeNode({}, { ...real, net });
  const contentRoot = join(swarm.scratch, 'leech');
  const peers = Array.from({ length: 1_000 }, (_, at) => ({ host: `127.1.${at >> 7}.${at % 128}`, port: 1 }));
  const startMs = real.clock.now();
  for (let count = 0; count < 20; count++) {
    const magnet = formatMagnet({ infoHash: randomBytes(20), trackers: [], peers: [] });
    await node.add({ magnet, contentRoot, mode: 'download', peers });
  }
  await vi.waitUntil(() => attempts > 600, 20_000);
  await (await node.add({ metainfo, contentRoot, mode: 'download', peers: [seed.listen] })).waitFor(isDone);
  const seconds = (real.clock.now() - startMs) / 1000;
  expect(attempts).toBeLessThan(550 + 125 * seconds);
});

test('a node disconnects peers whose piece claims for magnets take too much memory', async () => {
  const node = await swarm.makeNode({ maxPeers: 200 });
  const magnet = formatMagnet({ infoHash: randomBytes(20), trackers: [], peers: [] });
  const torrent = await node.add({ magnet, contentRoot: swarm.scratch, mode: 'download' });
  await torrent.waitFor(({ state }) => state === 'metadata');
  const modest = await occupy(node, torrent.infoHash);
  modest.resume().write(encodeMessage({ type: 'have', index: 5_000 }));
  for (let count = 0; count < 150; count++) {
    const socket = await occupy(node, torrent.infoHash);
    socket.on('error', () => {}).write(encodeMessage({ type: 'have', index: 500_000 }));
  }
  // Each of these claims takes 64 KiB, so 64 of them fit.
  await vi.waitFor(() => expect(torrent.status().peers.connected).toBe(65), 10_000);
  expect(modest.readableEnded || modest.destroyed).toBe(false);
});
