import { expect, it } from 'vitest';
import { createTracker } from './tracker.ts';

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
