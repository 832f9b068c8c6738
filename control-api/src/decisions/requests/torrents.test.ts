import { expect, it } from 'vitest';
import { apply, serving } from '../../testing/serving-cluster.ts';
import { decideAddTorrent } from './torrents.ts';

it('limits a seed to 64 MB of .torrent files', () => {
  const state = serving({});
  const metainfo = 'a'.repeat(13_000_000);
  const add = (name: string) =>
    decideAddTorrent(state, {
      infoHash: name.repeat(40),
      name,
      magnet: 'magnet:',
      lengthBytes: 1,
      metainfo,
      seeds: [{ slot: 'peer-1', contentRoot: '/' }],
      leeches: 'all',
    });
  for (const name of 'abcd') apply(state, add(name));
  expect(add('e')).toMatchObject({ refusal: { code: 'too-large' } });
});
