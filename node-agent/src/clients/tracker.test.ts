import { parseAnnounceResponse } from '@skep/p2p-core/discovery/tracker';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { expect, it } from 'vitest';
import { createTracker } from './tracker.ts';

it('returns the other peers of the same torrent until they stop', async () => {
  const tracker = createTracker(createNodeHost());
  const announce = async (host: string, byte: string, rest = '') => {
    const url = `http://tracker/announce?info_hash=${byte.repeat(20)}&port=6882${rest}`;
    const response = await tracker(new Request(url), { host, port: 1 });
    return parseAnnounceResponse(new Uint8Array(await response.arrayBuffer())).peers;
  };
  await announce('10.0.0.1', 'a');
  await announce('10.0.0.2', '%ff');
  expect(await announce('10.0.0.3', '%fe')).toEqual([]);
  expect(await announce('10.0.0.3', '%61')).toEqual([{ host: '10.0.0.1', port: 6882 }]);
  await announce('10.0.0.1', 'a', '&event=stopped');
  expect(await announce('10.0.0.3', 'a')).toEqual([]);
  await expect(announce('10.0.0.3', 'aa')).rejects.toThrow('invalid info_hash');
});

it('keeps room for real torrents when one machine invents infohashes', async () => {
  let nowMs = 0;
  const host = { clock: { now: () => nowMs }, random: { float: () => 0 } };
  const tracker = createTracker(host as Parameters<typeof createTracker>[0]);
  const announce = async (from: string, torrent: number) => {
    const url = `http://tracker/announce?port=1&info_hash=${String(torrent).padStart(20, '0')}`;
    return (await tracker(new Request(url), { host: from, port: 1 })).text();
  };
  for (let torrent = 0; torrent < 1_000; torrent++) await announce('10.0.0.6', torrent);
  expect(await announce('10.0.0.6', 1_000)).toContain('too many torrents');
  expect(await announce('10.0.0.1', 1_001)).toContain('peers');
  nowMs += 700_000;
  expect(await announce('10.0.0.6', 1_000)).toContain('peers');
});
