/** A closed connection can hold hundreds of kilobytes, and an attacker can open thousands one after another. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { queryObjects } from 'node:v8';
import { toHex } from '@skep/host/bytes';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Node } from '../../p2p-core/src/node.ts';
import { LocalSwarm } from '../../p2p-core/src/testing/local-swarm.ts';
import { encodeMetadataMessage } from '../../p2p-core/src/torrent/extensions/ut-metadata.ts';
import { Peer } from '../../p2p-core/src/torrent/peers/peer.ts';
import { encodeBencode } from '../../p2p-core/src/wire/bencode.ts';
import { encodeHandshake, encodeMessage, encodePieceHeader } from '../../p2p-core/src/wire/peer-messages.ts';

const swarm = new LocalSwarm();
const data = new Uint8Array(16_384);
const VISITORS = 8;

/** Connects, and waits until the node has sent `awaited`. */
async function visit(node: Node, infoHash: Uint8Array, greeting: Uint8Array[], awaited: Uint8Array) {
  const socket = connect(node.listen).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  const supports = { extensions: true, fast: false, dht: false };
  socket.write(
    Buffer.concat([encodeHandshake({ infoHash, peerId: randomBytes(20), supports }), ...greeting]),
  );
  const received: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => received.push(chunk));
  await vi.waitUntil(() => Buffer.concat(received).includes(Buffer.from(awaited)), 10_000);
  return socket;
}

const leave = (socket: Socket, ...last: Uint8Array[]) => once(socket.end(Buffer.concat(last)), 'close');
/** Collects garbage first. Other test files in this process may have left some peers. */
const countPeers = () => queryObjects(Peer, { format: 'count' });
const expectPeersAtMost = (count: number) =>
  vi.waitFor(() => expect(countPeers()).toBeLessThanOrEqual(count), { timeout: 10_000, interval: 500 });

test('an unfinished piece does not keep the connections that sent its blocks', async () => {
  const before = countPeers();
  const metainfo = await swarm.makeContent({ 'a.bin': 2 ** 20 }, 'content', 2 ** 20);
  const node = await swarm.makeNode();
  const torrent = await node.add({ metainfo, contentRoot: swarm.scratch, mode: 'download' });
  await torrent.waitFor(({ state }) => state === 'downloading');
  const offer = [encodeMessage({ type: 'have', index: 0 }), encodeMessage({ type: 'unchoke' })];
  for (let count = 0; count < VISITORS; count++) {
    const block = { index: 0, begin: count * data.length, length: data.length };
    const socket = await visit(node, torrent.infoHash, offer, encodeMessage({ type: 'request', ...block }));
    await leave(socket, encodePieceHeader(block), data);
  }
  await expectPeersAtMost(before);
});

test('a stalled download does not keep the connections that rejected a request and then failed', async () => {
  const before = countPeers();
  const metainfo = await swarm.makeContent({ 'a.bin': data.length });
  const node = await swarm.makeNode();
  const torrent = await node.add({ metainfo, contentRoot: swarm.scratch, mode: 'download' });
  await torrent.waitFor(({ state }) => state === 'downloading');
  const offer = [encodeMessage({ type: 'have', index: 0 }), encodeMessage({ type: 'unchoke' })];
  const block = { index: 0, begin: 0, length: data.length };
  const socket = await visit(node, torrent.infoHash, offer, encodeMessage({ type: 'request', ...block }));
  await leave(socket, encodeMessage({ type: 'reject', ...block }), encodeMessage({ type: 'have', index: 9 }));
  await expectPeersAtMost(before);
});

test('unfinished metadata does not keep the connections that sent its pieces', async () => {
  const before = countPeers();
  const node = await swarm.makeNode();
  const infoHash = randomBytes(20);
  const torrent = await node.add({
    magnet: `magnet:?xt=urn:btih:${toHex(infoHash)}`,
    contentRoot: swarm.scratch,
    mode: 'download',
  });
  await torrent.waitFor(({ state }) => state === 'metadata');
  const totalSize = 100 * data.length;
  const payload = encodeBencode({ m: { ut_metadata: 1 }, metadata_size: totalSize });
  const hello = [encodeMessage({ type: 'extended', id: 0, payload })];
  const request = (piece: number) => encodeMetadataMessage({ type: 'request', piece });
  // This peer stays, so that the node keeps the received pieces. It is asked for pieces 0 to 3.
  await visit(node, infoHash, hello, request(3));
  for (let piece = 4; piece < 4 + VISITORS; piece++) {
    const socket = await visit(node, infoHash, hello, request(piece));
    const payload = encodeMetadataMessage({ type: 'data', piece, totalSize, data });
    await leave(socket, encodeMessage({ type: 'extended', id: 1, payload }));
  }
  await expectPeersAtMost(before + 1);
});
