/** Tests TorrentService with a fake node. */

import type { AddOptions, Node, Torrent } from '@skep/p2p-core';
import { SimWorld } from '@skep/sim';
import { expect, it } from 'vitest';
import { nodeHolder } from './node-holder.ts';
import { type Holder, type Holding, TorrentService } from './torrents.ts';

function holdings(refused: (magnet: string) => boolean) {
  const status = { infoHash: 'ab', state: 'metadata', bytes: { total: 0, have: 0 }, peers: { connected: 0 } };
  const torrent = { status: () => status, waitFor: () => new Promise(() => undefined) };
  const add = async ({ magnet = '' }: AddOptions) => {
    if (refused(magnet)) throw new Error(`no ${magnet}`);
    return torrent as unknown as Torrent;
  };
  const host = new SimWorld({ seed: 1 }).createHost({ address: '10.0.0.1' });
  const node = { add } as unknown as Node;
  return new TorrentService(
    { host, holder: nodeHolder({ host, node }) },
    { dataDirectory: '/data', onEvent: () => undefined },
  );
}

const command = (index: number) => ({
  kind: 'hold-torrent' as const,
  infoHash: index.toString(16).padStart(40, '0'),
  magnet: `magnet-${index}`,
});

it('adds the other torrents if one fails, then rejects with its error', async () => {
  const held = holdings((magnet) => magnet === 'magnet-1');
  await expect(held.apply([1, 2, 3].map(command))).rejects.toThrow('no magnet-1');
  expect(held.report().torrents).toHaveLength(2);
});

it('reports at most 1,000 torrents', async () => {
  const held = holdings(() => false);
  await held.apply(Array.from({ length: 1_001 }, (_, index) => command(index)));
  expect(held.report().torrents).toHaveLength(1_000);
});

it('gives each torrent its own folder, because two torrents can have the same name', async () => {
  const folders = new Set<string>();
  const host = new SimWorld({ seed: 1 }).createHost({ address: '10.0.0.1' });
  const holder: Holder = async (_infoHash, { contentRoot }) => {
    folders.add(contentRoot);
    return {} as Holding;
  };
  await new TorrentService({ host, holder }, { dataDirectory: '/data', onEvent() {} }).apply(
    [1, 2].map(command),
  );
  expect(folders.size).toBe(2);
});
