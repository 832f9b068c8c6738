/** Compares Skep's v2 and hybrid torrents, and its answers to hash requests, with libtorrent's. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import {
  createMetainfo,
  encodeMetainfo,
  formatMagnet,
  magnetOf,
  parseMetainfo,
} from '@skep/p2p-core/metainfo';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { digests, isDone, LocalSwarm } from '../../p2p-core/src/testing/local-swarm.ts';
import type { HashRange } from '../../p2p-core/src/wire/hash-messages.ts';
import { decodeMessage, encodeHandshake, encodeMessage } from '../../p2p-core/src/wire/peer-messages.ts';
import { freePort } from '../setup/free-port.ts';
import { waitForPort } from './clients/client.ts';
import { libtorrent } from './clients/libtorrent.ts';

const swarm = new LocalSwarm();
const HOST = '127.0.0.1';
const files = {
  'b.bin': 700_001,
  'a/one-piece': 40_000,
  'a/tiny': 1,
  'a.b': 131_072,
  Z: 65_537,
  é: 9,
  empty: 0,
};

/** Asks a seed for each range in turn. Returns its hashes in hex, or `hash-reject`. */
async function ask(port: number, infoHash: Uint8Array, ranges: readonly HashRange[]): Promise<string[]> {
  const socket = connect(port, HOST);
  onTestFinished(() => void socket.destroy());
  let received = Buffer.alloc(0);
  socket.on('data', (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
  });
  const cursor = { offset: 68 };
  const next = (type: RegExp) =>
    vi.waitUntil(
      () => {
        for (
          let message = decodeMessage(received, cursor);
          message;
          message = decodeMessage(received, cursor)
        )
          if (type.test(message.type)) return message;
        return false;
      },
      { timeout: 20_000, interval: 5 },
    );
  socket.write(
    encodeHandshake({
      infoHash,
      peerId: randomBytes(20),
      supports: { extensions: false, fast: false, dht: false },
    }),
  );
  socket.write(encodeMessage({ type: 'interested' }));
  await next(/^unchoke/);
  const answers: string[] = [];
  for (const range of ranges) {
    socket.write(encodeMessage({ type: 'hash-request', range }));
    const answer = await next(/^hash(es|-reject)/);
    answers.push(answer.type === 'hashes' ? toHex(answer.hashes) : answer.type);
  }
  return answers;
}

describe('libtorrent', () => {
  test.each([
    ['v2', 'content', 16_384],
    ['v2', 'content', 65_536],
    ['v2', 'content/b.bin', 65_536],
    ['hybrid', 'content', 65_536],
    ['hybrid', 'content/b.bin', 262_144],
  ] as const)(
    'creates the same %s torrent for %s with pieces of %i bytes',
    async (format, name, pieceLength) => {
      await swarm.makeContent(files);
      const path = join(swarm.scratch, 'seed', name);
      const script = join(import.meta.dirname, 'libtorrent-v2.py');
      const own = swarm.makeHost();
      const theirs = parseMetainfo(
        own.compute,
        execFileSync('/usr/bin/python3', [script, format, `${pieceLength}`, path]),
      );
      const ours = parseMetainfo(
        own.compute,
        encodeMetainfo(await createMetainfo(own, path, { format, pieceLength })),
      );
      expect(Buffer.from(ours.info.infoBytes).toString('latin1')).toBe(
        Buffer.from(theirs.info.infoBytes).toString('latin1'),
      );
      expect(ours.info.v2!.layers.size).toBeGreaterThan(0);
      expect(ours.info.v2!.layers).toEqual(theirs.info.v2!.layers);
    },
  );

  test.each(['hybrid', 'v2'] as const)(
    'downloads a %s magnet from a node that had only the magnet too',
    async (format) => {
      const metainfo = await swarm.makeContent({ ...files, large: 600 * 16_384 }, 'content', 16_384, {
        format,
      });
      const [seed, relay] = [await swarm.makeNode(), await swarm.makeNode()];
      await swarm.seed(seed, metainfo);
      const magnetAt = ({ listen }: typeof seed) => formatMagnet({ ...magnetOf(metainfo), peers: [listen] });
      const contentRoot = join(swarm.scratch, 'relay');
      // Without the v2 infohash, the relay of a hybrid torrent never learns the piece layers.
      const magnet = magnetAt(seed).replace(format === 'hybrid' ? /&xt=urn:btmh:\w+/ : /$/, '');
      await (await relay.add({ magnet, contentRoot, mode: 'download' })).waitFor(isDone);
      await seed.close();
      const directory = join(swarm.scratch, 'copy');
      const job = {
        directory,
        stateDirectory: directory,
        commandPrefix: [],
        host: HOST,
        transport: 'tcp',
      } as const;
      const other = await libtorrent.start({ ...job, torrent: magnetAt(relay), port: await freePort(HOST) });
      onTestFinished(other.stop);
      await other.complete;
      expect(await digests(metainfo, directory)).toEqual(
        await digests(metainfo, join(swarm.scratch, 'seed')),
      );
    },
  );

  test('answers hash requests with the same bytes', async () => {
    const metainfo = await swarm.makeContent(files, 'content', 65_536, { format: 'v2' });
    const node = await swarm.makeNode();
    await swarm.seed(node, metainfo);
    const [torrent, directory, port] = [
      join(swarm.scratch, 't.torrent'),
      join(swarm.scratch, 'seed'),
      await freePort(HOST),
    ];
    writeFileSync(torrent, encodeMetainfo(metainfo));
    const other = await libtorrent.start({
      torrent,
      directory,
      stateDirectory: directory,
      commandPrefix: [],
      host: HOST,
      port,
    });
    onTestFinished(other.stop);
    await other.complete;
    await waitForPort(HOST, port);
    const rootOf = (length: number) => metainfo.info.v2!.files.find((file) => file.length === length)!.root;
    // b.bin has 43 leaves and 11 pieces. Its piece layer has height 2, and its root has height 6.
    const ranges = [
      [2, 0, 16, 3],
      [2, 8, 4, 3],
      [2, 4, 2, 0],
      [3, 2, 2, 2],
      [0, 4, 4, 1],
      [0, 40, 4, 5],
      [0, 6, 2, 5],
      [0, 32, 16, 5],
      [1, 8, 2, 3],
    ].map(
      ([base, index, count, proofLayers]) =>
        ({ root: rootOf(700_001), base, index, count, proofLayers }) as HashRange,
    );
    ranges.push({ root: rootOf(40_000), base: 0, index: 0, count: 4, proofLayers: 1 });
    const ours = await ask(node.listen.port, metainfo.info.infoHash, ranges);
    expect(ours).not.toContain('hash-reject');
    expect(ours).toEqual(await ask(port, metainfo.info.infoHash, ranges));
  });
});
