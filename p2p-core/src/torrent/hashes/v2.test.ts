/** Transfers v2 and hybrid torrents between real nodes. test/interop/v2.test.ts compares with libtorrent. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import { expect, onTestFinished, test } from 'vitest';
import { formatMagnet, type Metainfo, magnetOf, parseInfo } from '../../metainfo/index.ts';
import { digests, isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { encodeHandshake } from '../../wire/peer-messages.ts';
import { HashServer } from './hash-server.ts';
import { LayerFetch } from './layer-fetch.ts';

const swarm = new LocalSwarm();
const fileLengths = { 'b.bin': 300_001, 'a/one-piece': 40_000, 'a/tiny': 1, 'a.b': 65_536, empty: 0 };
const make = (format: 'v2' | 'hybrid', files: Record<string, number> = fileLengths, pieceLength = 65_536) =>
  swarm.makeContent(files, 'content', pieceLength, { format });
const v2Magnet = ({ info }: Metainfo) => `magnet:?xt=urn:btmh:1220${toHex(info.v2!.infoHash)}`;
const folder = (name: string) => join(swarm.scratch, name);

async function seedOf(metainfo: Metainfo) {
  const node = await swarm.makeNode();
  await swarm.seed(node, metainfo);
  return node.listen;
}

async function download(metainfo: Metainfo, source: { magnet: string } | { metainfo: Metainfo }) {
  const seed = await swarm.makeNode();
  await swarm.seed(seed, metainfo);
  const leech = await swarm.makeNode({ dataDirectory: folder('state') });
  const torrent = await leech.add({
    ...source,
    contentRoot: folder('leech'),
    mode: 'download',
    peers: [seed.listen],
  });
  const status = await torrent.waitFor(isDone);
  expect(await digests(metainfo, folder('leech'))).toEqual(await digests(metainfo, folder('seed')));
  return { seed, leech, status };
}

test.each(['v2', 'hybrid'] as const)('a %s download transfers and counts no padding', async (format) => {
  const metainfo = await make(format);
  const { status } = await download(metainfo, { metainfo });
  expect(status).toMatchObject({ bytes: { have: 405_538, total: 405_538 }, downloadedBytes: 405_538 });
});

test('a v2 magnet finds a hybrid seed, and the leech then answers to both infohashes', async () => {
  const metainfo = await make('hybrid');
  const { leech } = await download(metainfo, { magnet: v2Magnet(metainfo) });
  const socket = connect(leech.listen);
  onTestFinished(() => void socket.destroy());
  const { infoHash } = metainfo.info;
  const supports = { extensions: false, fast: false, dht: false };
  socket.write(encodeHandshake({ infoHash, peerId: randomBytes(20), supports }));
  expect(toHex((await once(socket, 'data'))[0].subarray(28, 48))).toBe(toHex(infoHash));
  await expect(leech.add({ metainfo, contentRoot: folder('x'), mode: 'download' })).rejects.toThrow(
    /already has/,
  );
});

test('a hybrid seed answers with its v2 infohash if the caller offers v2', async () => {
  const metainfo = await make('hybrid');
  const node = await swarm.makeNode();
  await swarm.seed(node, metainfo);
  const socket = connect(node.listen);
  onTestFinished(() => void socket.destroy());
  const supports = { extensions: false, fast: false, dht: false };
  socket.write(
    encodeHandshake({ infoHash: metainfo.info.infoHash, peerId: randomBytes(20), supports }).with(27, 0x10),
  );
  expect(toHex((await once(socket, 'data'))[0].subarray(28, 48))).toBe(
    toHex(metainfo.info.v2!.infoHash).slice(0, 40),
  );
});

test('a v2 magnet fetches piece layers in several parts, and needs no peer after a restart', {
  tags: ['slow'],
}, async () => {
  const metainfo = await make('v2', { ...fileLengths, large: 1_030 * 16_384 + 5 }, 16_384);
  const magnet = formatMagnet(magnetOf(metainfo));
  expect(magnet).toBe(`${v2Magnet(metainfo)}&dn=content`);
  const { seed, leech } = await download(metainfo, { magnet });
  await Promise.all([seed.close(), leech.close()]);
  const again = await swarm.makeNode({ dataDirectory: folder('state') });
  await (await again.add({ magnet, contentRoot: folder('leech'), mode: 'download' })).waitFor(isDone);
});

test('a v2 magnet fails if the v1 hashes of its hybrid torrent describe other bytes', async () => {
  const { info } = await make('hybrid');
  const infoBytes = info.infoBytes.slice();
  infoBytes[Buffer.from(infoBytes).indexOf(info.v2!.files[0]!.root)]! ^= 1;
  const metainfo = {
    info: parseInfo(swarm.makeHost().compute, infoBytes),
    trackers: [],
    nodes: [],
    warnings: [],
  };
  const magnet = v2Magnet(metainfo);
  await expect(download(metainfo, { magnet })).rejects.toThrow(/not its v2 hashes/);
  // The files are complete now, and the next run must not accept them either.
  cpSync(folder('leech'), folder('again'), { recursive: true });
  const again = await (await swarm.makeNode()).add({
    magnet,
    contentRoot: folder('again'),
    mode: 'download',
    peers: [await seedOf(metainfo)],
  });
  await expect(again.waitFor(isDone)).rejects.toThrow(/not its v2 hashes/);
});

test('a magnet fails if its v2 infohash belongs to another torrent', async () => {
  const metainfo = await make('hybrid');
  const magnet = formatMagnet({ ...magnetOf(metainfo), infoHashV2: randomBytes(32) });
  await expect(download(metainfo, { magnet })).rejects.toMatchObject({ code: 'wrong-infohash' });
});

test.each([
  ['b.bin', 300_000],
  ['a/tiny', 0],
])('a v2 seed notices one changed byte in %s', async (path, position) => {
  const metainfo = await make('v2');
  const file = await open(folder(`seed/content/${path}`), 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, position);
  await file.write(Uint8Array.of(~buffer[0]!), 0, 1, position).finally(() => file.close());
  await expect(swarm.seed(await swarm.makeNode(), metainfo)).rejects.toThrow(/^1 of 8 pieces/);
});

async function exchange() {
  const { info } = await make('v2', { a: 600 * 16_384, b: 1 }, 16_384);
  const { compute } = swarm.makeHost();
  return {
    server: new HashServer(compute, info),
    fetch: new LayerFetch(compute, parseInfo(compute, info.infoBytes)),
  };
}

test.each([0, 511 * 32, 512 * 32])('piece layers with a false byte at %i are rejected', async (at) => {
  const { server, fetch } = await exchange();
  const [range] = fetch.requestsFor('liar', 0);
  const hashes = (await server.answer(range!, undefined))!;
  hashes[at]! ^= 1;
  expect(() => fetch.received('liar', range!, hashes)).toThrow(/do not match/);
  expect(fetch.isComplete).toBe(false);
});

test('another peer gets the requests that a peer rejects or ignores', async () => {
  const { fetch } = await exchange();
  const [rejected, ignored] = fetch.requestsFor('first', 0);
  expect(fetch.requestsFor('second', 0)).toEqual([]);
  fetch.rejected('first', rejected!, 0);
  expect(fetch.requestsFor('first', 1_000)).toEqual([]);
  expect(fetch.requestsFor('second', 1_000)).toEqual([rejected]);
  expect(fetch.requestsFor('second', 5_000)).toEqual([ignored]);
});

test.each([
  { count: 0 },
  { count: 3 },
  { count: 2 ** 31 },
  { index: 1 },
  { index: 1_024 },
  { base: 2 ** 32 - 1 },
  { proofLayers: 10 },
  { root: new Uint8Array(32) },
])('a hash request with %o is rejected', async (change) => {
  const { server, fetch } = await exchange();
  const [range] = fetch.requestsFor('peer', 0);
  expect(await server.answer({ ...range!, ...change }, undefined)).toBeUndefined();
});
