import { readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  createMetainfo,
  formatMagnet,
  type Metainfo,
  magnetOf,
  type TorrentInfo,
} from '../../metainfo/index.ts';
import type { AddOptions } from '../../node.ts';
import { isDone, LocalSwarm } from '../../testing/local-swarm.ts';
import { placeFiles } from './file-places.ts';
import { selectFiles } from './selection.ts';

const swarm = new LocalSwarm();
const files = { a: 1_000_001, b: 200_002, c: 3, 'd/e': 1_000_004 };
const root = () => join(swarm.scratch, 'leech');
const only =
  (...names: string[]) =>
  (path: string) =>
    names.includes(path.slice('content/'.length));

async function start(metainfo: Metainfo, options: Partial<AddOptions>) {
  const seed = await swarm.makeNode();
  await swarm.seed(seed, metainfo);
  const node = await swarm.makeNode({ dataDirectory: join(swarm.scratch, 'state') });
  const source = options.magnet ? {} : { metainfo };
  const torrent = await node.add({
    ...source,
    contentRoot: root(),
    mode: 'download',
    peers: [seed.listen],
    ...options,
  });
  return { node, torrent };
}

function expectOnly(...names: string[]): void {
  const found = readdirSync(root(), { recursive: true }).map(String);
  const files = found.filter((path) => statSync(join(root(), path)).isFile());
  expect(files.sort()).toEqual(names.map((name) => `content/${name}`));
  for (const path of files)
    expect(readFileSync(join(root(), path)).equals(readFileSync(join(swarm.scratch, 'seed', path)))).toBe(
      true,
    );
}

test.each([
  ['v1', 4 * 65_536],
  ['v2', 200_002],
] as const)(
  'a %s download fetches only the pieces of the selected file, and leaves no other',
  async (format, bytes) => {
    const metainfo = await swarm.makeContent(files, 'content', 65_536, { format });
    const { node, torrent } = await start(metainfo, { select: only('b') });
    const status = await torrent.waitFor(isDone);
    expect(status).toMatchObject({
      progress: 1,
      bytes: { have: 200_002, total: 200_002 },
      downloadedBytes: bytes,
    });
    await node.remove(torrent);
    expectOnly('b');
  },
);

test('a download keeps its pieces when the selection grows', async () => {
  const metainfo = await swarm.makeContent(files);
  const first = await start(metainfo, { select: only('d/e'), downloadBytesPerSecond: 1_000_000 });
  await first.torrent.waitFor(({ pieces }) => pieces.have >= 4);
  await first.node.close();
  const { node, torrent } = await start(metainfo, {});
  expect((await torrent.waitFor(isDone)).downloadedBytesThisRun).toBeLessThanOrEqual(2_200_010 - 2 * 65_536);
  await node.remove(torrent);
  expectOnly('a', 'b', 'c', 'd/e');
});

test('a download still knows its unfinished file after a run that skipped it', {
  tags: ['slow'],
}, async () => {
  const metainfo = await swarm.makeContent(files);
  const first = await start(metainfo, { select: only('a'), downloadBytesPerSecond: 1_000_000 });
  await first.torrent.waitFor(({ pieces }) => pieces.have >= 4);
  await first.node.close();
  const second = await start(metainfo, { select: only('d/e') });
  await second.torrent.waitFor(isDone);
  await second.node.close();
  const { node, torrent } = await start(metainfo, { select: only('a', 'd/e') });
  expect((await torrent.waitFor(isDone)).downloadedBytesThisRun).toBeLessThanOrEqual(13 * 65_536);
  await node.remove(torrent);
  expectOnly('a', 'd/e');
});

test("a magnet's file numbers count links and padding, as the torrent's own list does", async () => {
  await swarm.makeContent(files);
  symlinkSync('a', join(swarm.scratch, 'seed/content/a-link'));
  const metainfo = await createMetainfo(swarm.makeHost(), join(swarm.scratch, 'seed/content'), {
    format: 'hybrid',
  });
  // The list is: a, padding, a-link, b, padding, c, padding, d/e, padding.
  const { node, torrent } = await start(metainfo, {
    magnet: `${formatMagnet(magnetOf(metainfo))}&so=3-5,99`,
  });
  await torrent.waitFor(isDone);
  await node.remove(torrent);
  expectOnly('b', 'c');
});

test('a selection of nothing is an error', async () => {
  const { torrent } = await start(await swarm.makeContent(files), { select: only() });
  await expect(torrent.waitFor(isDone)).rejects.toMatchObject({ code: 'nothing-selected' });
});

test('files cover exactly the wanted pieces, and the selected files keep their offsets', () => {
  const entries = fc.array(fc.record({ length: fc.nat(40), isChosen: fc.boolean() }), { minLength: 1 });
  fc.assert(
    fc.property(entries, (list) => {
      const files = list.map(({ length }, at) => ({ path: `t/${at}`, length }));
      const length = files.reduce((sum, file) => sum + file.length, 0);
      fc.pre(length > 0 && list.some(({ isChosen }) => isChosen));
      const size = { length, pieceLength: 16, pieceCount: Math.ceil(length / 16) };
      const whole = {
        ...size,
        files,
        links: [],
        linkIndexes: [],
        infoHash: new Uint8Array(20),
      } as unknown as TorrentInfo;
      const { info, wanted } = selectFiles(whole, (_, index) => list[index!]!.isChosen);
      const isStored = info.files.flatMap((file) => Array(file.length).fill(!file.isPadding));
      expect(isStored).toEqual(Array.from({ length }, (_, at) => wanted.has(at >> 4)));
      const offsets = (of: TorrentInfo) => placeFiles(of).map(({ path, start }) => `${path}@${start}`);
      expect(offsets(info).filter((text) => text.startsWith('t/'))).toEqual(
        offsets(whole).filter((_, at) => list[at]!.isChosen),
      );
    }),
  );
});
