import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseMetainfo } from '../../metainfo/index.ts';
import { LocalSwarm } from '../../testing/local-swarm.ts';
import { encodeBencode } from '../../wire/bencode.ts';
import { encodeHandshake, encodeMessage } from '../../wire/peer-messages.ts';

const swarm = new LocalSwarm();

/** Starts a node whose torrents have these pieces. */
async function start(pieceCount: number, pieceMib: number) {
  const host = swarm.makeHost();
  const allocate = vi.spyOn(host.payload, 'allocatePiece');
  const node = await swarm.makeNode({}, host);

  /** Adds a torrent, and one silent peer for each piece. Returns the MiB that the node allocated for it. */
  async function stall(name: string) {
    allocate.mockClear();
    const length = pieceMib * 2 ** 20;
    const pieces = new Uint8Array(20 * pieceCount);
    const info = { name, length: pieceCount * length, 'piece length': length, pieces };
    const metainfo = parseMetainfo(host.compute, encodeBencode({ info }));
    const torrent = await node.add({ metainfo, contentRoot: swarm.scratch, mode: 'download' });
    await torrent.waitFor(({ state }) => state === 'downloading');
    const supports = { extensions: false, fast: false, dht: false };
    const sockets = [];
    for (let index = 0; index < pieceCount; index++) {
      const socket = connect(node.listen).on('error', () => {});
      sockets.push(socket);
      onTestFinished(() => void socket.destroy());
      const handshake = encodeHandshake({ infoHash: torrent.infoHash, peerId: randomBytes(20), supports });
      const offer = [encodeMessage({ type: 'unchoke' }), encodeMessage({ type: 'have', index })];
      socket.write(Buffer.concat([handshake, ...offer]));
      await once(socket, 'data');
    }
    return { torrent, sockets, mib: allocate.mock.calls.length * pieceMib };
  }
  return { node, allocate, stall };
}

test('peers that never finish their pieces take limited memory over all torrents', async () => {
  const { node, stall } = await start(40, 4);
  const stalled = [await stall('a'), await stall('b'), await stall('c')];
  expect(stalled.map(({ mib }) => mib)).toEqual([96, 24, 8]);
  for (const { torrent } of stalled) await node.remove(torrent);
  expect((await stall('d')).mib).toBe(96);
});

test('many torrents share a fixed limit, and a waiting torrent starts once another has no peers', {
  tags: ['slow'],
}, async () => {
  const { allocate, stall } = await start(2, 32);
  const stalled = [];
  for (const name of 'abcd') stalled.push(await stall(name));
  expect(stalled.map(({ mib }) => mib)).toEqual([64, 64, 32, 0]);
  for (const socket of stalled[0]!.sockets) socket.destroy();
  await vi.waitFor(() => expect(allocate).toHaveBeenCalled(), 20_000);
});
